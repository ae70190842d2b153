import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import TestSupport
import Testing

/// Hostile clients choose their buckets' limits, their weights, and what they ask for. Sums of these must not overflow.
struct ContentionFuzzTests {
    private static let greatest = Int64(Report.maximumWeight)

    /// A bucket of two tokens, which takes 36 years to fill.
    private static func slow(_ tolerance: Int64 = Limit.maximumTolerance) -> BucketTerms {
        BucketTerms(emissionInterval: tolerance / 2, tolerance: tolerance, unit: 1, isExact: false)
    }

    @Test("At all limits at once, half of the bucket is closed to a holder that is ahead of all others")
    func extremes() throws {
        let terms = Self.slow()
        try terms.validate()
        #expect(throws: InvalidValue.self) { try Self.slow(Limit.maximumTolerance + 1).validate() }
        var table = ContentionTable()
        let now = ClockTime(ns: 0)
        let place = table.addPlace(at: now)
        let holders = UInt64(ContentionTable.maximumHolders)
        for holder in 1...holders {
            _ = table.share(place, holder: holder, weight: Self.greatest, of: terms, at: now)
        }
        for holder in 1...holders {
            table.note(
                place, holder: holder, granted: holder == 1 ? .max : 0, isUnsatisfied: true, of: terms, at: now)
            table.charge(place, holder: holder, isRefused: true, at: now)
        }
        let share = table.share(place, holder: 1, weight: Self.greatest, of: terms, at: now)
        let total = Int64(holders) * Self.greatest
        #expect(
            share == ContentionTable.Share(weight: Self.greatest, total: total, closed: Limit.maximumTolerance / 2))
        #expect(share.portion(of: .max) == .max / Int64(holders))
        #expect(table.refusedWeight(place, at: now) == total)

        // One more counts as the last of the others.
        let last = table.share(place, holder: holders + 1, weight: 1, of: terms, at: now)
        #expect(last == ContentionTable.Share(weight: 1, total: total - Self.greatest + 1, closed: 0))
        #expect(table.holders(place, at: now) == Int(holders))
    }

    @Test("Whatever holders say, and whatever the time, shares stay within the bucket")
    func randomHolders() {
        var random = SplitMix64(seed: 1)
        let tolerances = [1, 1_000_000, 3_600_000_000_000, Limit.maximumTolerance]
        for _ in FuzzRun("contention tables", usually: 20) {
            var table = ContentionTable()
            // Some buckets get many holders, and others come and go.
            var places = (0..<random.pick([1, 3, ContentionTable.maximumBuckets])).map { _ in
                table.addPlace(at: ClockTime(ns: 0))
            }
            var now = ClockTime(ns: random.pick([0, 1 << 61]))
            for _ in 0..<1_000 {
                let tolerance = random.pick(tolerances)
                var terms = BucketTerms(
                    emissionInterval: max(1, tolerance / random.pick([1, 2, 1_000])), tolerance: tolerance, unit: 1,
                    isExact: false)
                if random.chance(percent: 30) {
                    terms.criticalReserve = random.pick([
                        0, (tolerance / terms.emissionInterval - 1) * terms.emissionInterval,
                    ])
                }
                now = now + (random.chance(oneIn: 200) ? 1 << 50 : Int64(random.below(5_000_000)))
                let holder = UInt64(random.below(ContentionTable.maximumHolders + 2))
                let weight = random.pick([1, 2, Self.greatest])
                if random.chance(percent: 2) { places[0] = table.addPlace(at: now) }
                let place = random.pick(places)

                let share = table.share(place, holder: holder, weight: weight, of: terms, at: now)
                let most = Int64(ContentionTable.maximumHolders) * Self.greatest
                #expect(share.weight == weight && (weight...most).contains(share.total))
                #expect((0...terms.room(for: .normal) / 2).contains(share.closed), "\(terms)")
                #expect((0...tolerance).contains(share.portion(of: tolerance)))
                table.note(
                    place, holder: holder, granted: random.pick([0, 0, 1, tolerance, .max]),
                    isUnsatisfied: random.chance(percent: 90), of: terms, at: now)
                table.charge(place, holder: holder, granted: random.pick([0, .max]), isRefused: true, at: now)
                #expect((0...most).contains(table.refusedWeight(place, at: now)))
            }
        }
    }
}
