import MillraceBasics
import TestSupport
import Testing

@testable import MillraceLimiterCore

/// Spans that are taken out of a table, put back and spent. No instant is ever in two places.
struct HeldSpanTests {
    private static let id = BucketID(high: 1, low: 7)
    private static let unit: Int64 = 10

    /// A table that macros can look into.
    private final class Box {
        private var table = AllowanceTable(capacity: 8)

        func install(_ start: Int64, _ end: Int64, tat: AxisTime = .never, tag: UInt16 = 1, scaled: Int64 = 0) {
            _ = table.install(
                HeldSpanTests.id, span: (AxisTime(ns: start), AxisTime(ns: end)), tat: tat, base: 0, tag: tag,
                scaled: scaled)
        }

        func take(_ least: Int64, _ most: Int64, tag: UInt16? = nil, scaled: Int64 = 0) -> HeldSpan? {
            table.take(HeldSpanTests.id, from: least, to: most, unit: HeldSpanTests.unit, tag: tag, scaled: scaled)
        }

        func putBack(_ span: HeldSpan, scaled: Int64 = 0) -> Bool {
            table.putBack(span, of: HeldSpanTests.id, scaled: scaled)
        }

        func decide(_ time: Int64, scaled: Int64) -> Bool {
            if case .allowed = table.decide(HeldSpanTests.id, time: time, tokens: 1, tolerance: 1_000, scaled: scaled) {
                return true
            }
            return false
        }

        func held(scaled: Int64 = 0) -> Int64 { table.held(HeldSpanTests.id, scaled: scaled) }
        func discardAll() { table.discardAll() }
        func checkInvariants() { table.checkInvariants() }

        /// The spans that the table can still spend, without their expired parts.
        func spans(scaled: Int64) -> [(Int64, Int64)] {
            (table.contents(of: HeldSpanTests.id)?.spans ?? []).map { (max($0.start, $0.base + scaled), $0.end) }
                .filter { $0.0 < $0.1 }
        }
    }

    @Test func takenFromTheFrontAndPutBack() {
        let box = Box()
        #expect(box.take(10, 10) == nil)
        box.install(100, 200, tat: AxisTime(ns: 200), tag: 3)
        let span = box.take(20, 55)!
        #expect((span.start.ns, span.end.ns, span.tag) == (100, 150, 3))
        #expect(box.held() == 50)
        #expect(box.take(60, 60) == nil)
        #expect(box.take(10, 10, tag: 4) == nil)
        #expect(box.putBack(span))
        #expect(box.held() == 100)
        #expect(box.spans(scaled: 0).count == 1)
        // The part that the axis has passed has expired.
        #expect(box.take(10, 100, scaled: 170)?.time == 30)
        box.checkInvariants()
    }

    @Test func nothingIsTakenBackAfterEverythingWasDiscarded() {
        let box = Box()
        box.install(100, 200)
        let span = box.take(50, 50)!
        box.discardAll()
        #expect(!box.putBack(span))
        #expect(box.held() == 0)
    }

    /// Compares the table with a simple twin, which is a set of instants.
    @Test(arguments: Tier.sample(0..<16 as Range<UInt64>, first: 4))
    func noInstantIsInTwoPlaces(seed: UInt64) {
        var generator = SplitMix64(seed: seed)
        func below(_ bound: Int64) -> Int64 { Int64(truncatingIfNeeded: generator.next() % UInt64(bound)) }
        let box = Box()
        var spans: [HeldSpan] = []
        var spent: Set<Int64> = []
        var next: Int64 = 0
        var scaled: Int64 = 0
        func cells(_ start: Int64, _ end: Int64) -> [Int64] { Array(start..<end) }
        for _ in 0..<400 {
            switch below(6) {
            case 0:
                next = max(next, scaled) + below(3) * 5
                let end = next + Self.unit * (1 + below(12))
                box.install(next, end, tat: AxisTime(ns: end), scaled: scaled)
                next = end
            case 1, 2:
                let least = Self.unit * (1 + below(4))
                if let span = box.take(least, least + Self.unit * below(3), scaled: scaled) {
                    #expect(span.time >= least && span.time % Self.unit == 0 && span.start.ns >= scaled)
                    spans.append(span)
                }
            case 3:
                guard !spans.isEmpty else { continue }
                var span = spans.remove(at: Int(below(Int64(spans.count))))
                // A part of it is used.
                let used = below(span.time / Self.unit + 1) * Self.unit
                for cell in cells(span.start.ns, span.start.ns + used) {
                    #expect(spent.insert(cell).inserted, "spent twice")
                }
                span.start = span.start + used
                _ = box.putBack(span, scaled: scaled)
            case 4:
                let before = box.spans(scaled: scaled)
                let time = Self.unit * (1 + below(3))
                if box.decide(time, scaled: scaled) {
                    let after = Set(box.spans(scaled: scaled).flatMap { cells($0.0, $0.1) })
                    let gone = before.flatMap { cells($0.0, $0.1) }.filter { !after.contains($0) }
                    #expect(gone.count == Int(time))
                    for cell in gone { #expect(spent.insert(cell).inserted, "spent twice") }
                }
            default: scaled += below(25)
            }
            // Everything that can still be spent is either in the table or in one span that was taken out, and was
            // never spent before.
            var seen = spent
            for (start, end) in box.spans(scaled: scaled) {
                for cell in cells(start, end) { #expect(seen.insert(cell).inserted, "in two places") }
            }
            for span in spans {
                for cell in cells(span.start.ns, span.end.ns) { #expect(seen.insert(cell).inserted, "in two places") }
            }
            box.checkInvariants()
        }
    }

    @Test func aRequestOfWholeUnitsIsForAsManyTokensAsItsTimeTakes() throws {
        for (tokens, period, burst) in [
            (Int64(100), Int64(1_000_000_000), Int64(7)), (3, 1_000, 1), (50_000_000, 1_000_000_000, 60_000_000),
        ] {
            let terms = BucketTerms(try Limit(tokens: tokens, per: period, burst: burst))
            for cost in [Int64(0), 1, 2, 5, burst] {
                guard let time = terms.time(of: cost, for: .critical) else { continue }
                #expect(terms.time(of: terms.tokens(in: time), for: .critical) == time)
            }
        }
    }

    @Test("Two spans that are put back do not make the bucket look fuller than it is")
    func twoSpansOfOneRequest() {
        var table = AllowanceTable(capacity: 8)
        for start: Int64 in [0, 10] {
            let span = HeldSpan(
                start: AxisTime(ns: start), end: AxisTime(ns: start + 10), base: 0, tag: 1, generation: 0)
            _ = table.putBack(span, of: Self.id, scaled: 0)
        }
        let finding = table.decide(Self.id, time: 10, tokens: 1, tolerance: 20, scaled: 0)
        #expect(finding == .allowed(tat: AxisTime(ns: 10), axis: AxisTime(ns: 0)))
    }

    @Test("A span that was taken out never counts as spent, since somebody may hold it")
    func spentSpans() {
        var table = AllowanceTable(capacity: 8)
        var known: [HeldSpan] = []
        let id = BucketID(high: 1, low: 7)
        _ = table.install(id, span: (AxisTime(ns: 100), AxisTime(ns: 200)), tat: .never, base: 0, tag: 1, scaled: 0)
        var spent = table.spentSpans(of: id, since: &known)
        for takes in [false, true, false] {
            _ = table.decide(id, time: 10, tokens: 1, tolerance: 1_000, scaled: 0)
            if takes { _ = table.take(id, from: 10, to: 10, unit: 10, scaled: 0) }
            spent += table.spentSpans(of: id, since: &known)
        }
        #expect(spent.map(\.start.ns) == [100, 130] && spent.map(\.time) == [10, 10])
    }
}
