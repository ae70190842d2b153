import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceOwners

/// Time that came back: stories with numbers, and random ones beside a table with one place for each instant.
@Suite struct ReturnedSpansTests {
    private static let id = BucketID(high: 1, low: 7)

    /// A bucket whose time is handed out up to `tat`, and what came back.
    private struct World {
        var returned = ReturnedSpans()
        var bucket: OwnedBucket
        var axis = AxisTime(ns: 0)

        init(tat: Int64) {
            bucket = OwnedBucket(
                id: ReturnedSpansTests.id,
                terms: BucketTerms(emissionInterval: 1, tolerance: 1_000, unit: 1, isExact: false),
                record: BucketRecord(tat: AxisTime(ns: tat)))
        }

        mutating func add(_ start: Int64, _ end: Int64, used: Int64 = 0) {
            returned.add(
                .init(start: AxisTime(ns: start), free: AxisTime(ns: start + used), end: AxisTime(ns: end)),
                to: &bucket,
                at: axis)
        }

        var parts: [[Int64]] {
            returned.parts(of: ReturnedSpansTests.id, at: axis).map { [$0.start.ns, $0.free.ns, $0.end.ns] }
        }

        func free(upTo limit: Int64 = .max) -> Int64 {
            returned.time(of: ReturnedSpansTests.id, upTo: AxisTime(ns: limit), at: axis)
        }

        mutating func spend(_ time: Int64) {
            returned.spend(time, of: ReturnedSpansTests.id, upTo: AxisTime(ns: .max), at: axis)
        }
    }

    @Test("The last span of a bucket simply makes its tat fall")
    func last() {
        var world = World(tat: 100)
        world.add(40, 100, used: 10)
        #expect(world.bucket.tat.ns == 50 && world.parts == [[40, 50, 50]])
        // When all before it has come back, too, only what was used is left.
        world.add(0, 40, used: 10)
        #expect(world.bucket.tat.ns == 20 && world.parts == [[0, 20, 20]])
    }

    @Test("Allowances that each leave a little join their free time")
    func joining() {
        var world = World(tat: 100)
        world.add(0, 30, used: 10)
        world.add(60, 90, used: 10)
        #expect(world.parts == [[0, 10, 30], [60, 70, 90]])
        // The span between them joins all three. What was used of the later ones moves down.
        world.add(30, 60, used: 10)
        #expect(world.parts == [[0, 30, 90]])
        world.spend(50)
        #expect(world.free() == 10)
    }

    @Test("Nothing moves to a time before now, since it may have been spent only now")
    func joiningLate() {
        var world = World(tat: 100)
        world.add(0, 30)
        world.axis = AxisTime(ns: 20)
        world.add(30, 60, used: 20)
        // Of the first 30 only 10 are left, and the 20 that were used come first.
        #expect(world.parts == [[0, 40, 60]])
        world.axis = AxisTime(ns: 55)
        #expect(world.free() == 5)
        world.axis = AxisTime(ns: 60)
        #expect(world.parts.isEmpty && world.free() == 0)
    }

    @Test("What was never handed out, or came back before, does not come back")
    func impossible() {
        var world = World(tat: 100)
        world.add(90, 110)
        world.add(10, 50)
        for span in [(10, 50), (40, 60), (0, 11), (20, 30)] as [(Int64, Int64)] { world.add(span.0, span.1) }
        #expect(world.parts == [[10, 10, 50]])
    }

    @Test("A limit closes what lies behind it")
    func limits() {
        var world = World(tat: 100)
        world.add(10, 50)
        #expect(world.free(upTo: 30) == 20 && world.free() == 40)
    }

    @Test("A bucket keeps 1,024 parts, and loses the smallest one beyond that")
    func manyParts() {
        var world = World(tat: 1_000_000)
        for i in 0..<Int64(ReturnedSpans.maximumParts) { world.add(100 * i, 100 * i + 20) }
        #expect(world.parts.count == 1_024 && world.free() == 20_480)
        world.add(50, 60)
        #expect(world.parts.count == 1_024 && world.free() == 20_480)
        world.add(150, 180)
        #expect(world.parts.count == 1_024 && world.free() == 20_490)
    }

    @Test("A bucket keeps 64 parts if they have no free time, or if its range is crowded", arguments: [false, true])
    func fewParts(isCrowded: Bool) {
        var world = World(tat: 1_000_000)
        if isCrowded { world.returned.crowdedCount = 10 }
        for i in 0...Int64(ReturnedSpans.fewParts) { world.add(100 * i, 100 * i + 20, used: isCrowded ? 0 : 20) }
        #expect(world.parts.count == 64)
    }

    @Test("A range keeps the returned time of 4,096 buckets, and room comes with the axis", .long)
    func manyBuckets() {
        var returned = ReturnedSpans()
        func add(_ i: Int, at axis: Int64) {
            var bucket = World(tat: 1_000).bucket
            bucket = OwnedBucket(id: BucketID(high: UInt64(i + 1), low: 7), terms: bucket.terms, record: bucket.record)
            let (start, end) = (AxisTime(ns: axis), AxisTime(ns: axis + 10))
            returned.add(.init(start: start, free: start, end: end), to: &bucket, at: AxisTime(ns: axis))
        }
        func has(_ i: Int, at axis: Int64) -> Bool {
            !returned.parts(of: BucketID(high: UInt64(i + 1), low: 7), at: AxisTime(ns: axis)).isEmpty
        }
        for i in 0...ReturnedSpans.maximumBuckets { add(i, at: 0) }
        #expect(has(ReturnedSpans.maximumBuckets - 1, at: 0) && !has(ReturnedSpans.maximumBuckets, at: 0))
        add(ReturnedSpans.maximumBuckets, at: 10)
        #expect(has(ReturnedSpans.maximumBuckets, at: 10))
    }

    /// Each instant from the axis on is free, spent, or held by somebody. Whatever happens, as much is free as the
    /// plain table says, and nothing that is held is handed out.
    @Test("Random returns and spends", arguments: 0..<40)
    func random(seed: Int) {
        var generator = SplitMix64(seed: UInt64(seed))
        var world = World(tat: 300)
        var held: [(start: Int64, end: Int64)] = (0..<30).map { ($0 * 10, $0 * 10 + 10) }
        var free: Int64 = 0
        for _ in 0..<200 {
            switch generator.below(4) {
            case 0 where !held.isEmpty, 1 where !held.isEmpty:
                let span = held.remove(at: generator.below(held.count))
                let used = Int64(generator.below(Int(span.end - span.start) + 1))
                let tat = world.bucket.tat.ns
                let before = world.free()
                world.add(span.start, span.end, used: used)
                // Whatever the axis has not passed of the rest is free now: in a part, or behind the new tat.
                let live = max(0, span.end - max(span.start + used, world.axis.ns))
                free = world.free()
                #expect(
                    free + (tat - max(world.bucket.tat.ns, world.axis.ns)) >= before + live
                        - max(0, world.axis.ns - tat))
            case 2 where free > 0:
                world.spend(1 + Int64(generator.below(Int(free))))
            default: world.axis = AxisTime(ns: world.axis.ns + Int64(generator.below(4)))
            }
            free = world.free()
            for part in world.returned.parts(of: Self.id, at: world.axis) {
                #expect(part.start <= part.free && part.free <= part.end && part.end <= world.bucket.tat)
                #expect(!held.contains { $0.start < part.end.ns && part.start.ns < $0.end })
            }
        }
    }
}
