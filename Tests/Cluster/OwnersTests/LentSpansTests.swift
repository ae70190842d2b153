import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceOwners

@Suite struct LentSpansTests {
    private static let id = BucketID(high: 1, low: 7)

    private func span(_ start: Int64, _ end: Int64) -> AxisSpan {
        AxisSpan(start: AxisTime(ns: start), end: AxisTime(ns: end))
    }

    @Test("A client can give back what it has, in parts, and once")
    func parts() {
        var lent = LentSpans()
        lent.add(span(0, 50), of: Self.id, at: AxisTime(ns: 0))
        lent.add(span(50, 100), of: Self.id, at: AxisTime(ns: 0))
        lent.add(span(200, 300), of: Self.id, at: AxisTime(ns: 0))
        // Each line depends on those before it.
        let answers = [
            lent.takeBack(span(90, 110), of: Self.id), lent.takeBack(span(100, 200), of: Self.id),
            lent.takeBack(span(0, 10), of: BucketID(high: 2, low: 7)), lent.takeBack(span(40, 60), of: Self.id),
            lent.takeBack(span(40, 60), of: Self.id), lent.takeBack(span(59, 61), of: Self.id),
            lent.takeBack(span(0, 40), of: Self.id), lent.takeBack(span(60, 100), of: Self.id),
            lent.takeBack(span(200, 300), of: Self.id), lent.takeBack(span(200, 300), of: Self.id),
        ]
        #expect(answers == [false, false, false, true, false, false, true, true, true, false])
    }

    @Test(
        "Adjacent spans can come back as one, in whatever order they were lent",
        arguments: [[0, 9, 1, 2], [2, 1, 0, 9], [0, 2, 9, 1]] as [[Int64]])
    func adjacent(starts: [Int64]) {
        var lent = LentSpans()
        for start in starts { lent.add(span(start, start + 1), of: Self.id, at: AxisTime(ns: 0)) }
        let answers = [span(0, 4), span(0, 3), span(1, 2)].map { lent.takeBack($0, of: Self.id) }
        #expect(answers == [false, true, false] && lent.time(of: Self.id) == 1)
    }

    @Test("A settlement removes only what it has in common with the lent spans")
    func overlaps() {
        var lent = LentSpans(capacity: 2)
        lent.add(span(100, 200), of: Self.id, at: AxisTime(ns: 0))
        lent.add(span(300, 400), of: Self.id, at: AxisTime(ns: 0))
        var left: [Int64] = []
        for settled in [span(0, 100), span(200, 300), span(50, 110), span(190, 320), span(350, 360), span(0, 350)] {
            lent.remove(settled, of: Self.id)
            left.append(lent.time(of: Self.id))
        }
        #expect(left == [200, 200, 190, 160, 150, 40] && lent.hasRoom)
    }

    @Test("A node remembers 4,096 spans of a client, and forgets those that the axis has passed", .long)
    func limit() {
        var lent = LentSpans()
        let most = Int64(LentSpans.maximumCount)
        for i in 0...most { lent.add(span(10 * i, 10 * i + 5), of: Self.id, at: AxisTime(ns: 0)) }
        let (last, next) = (span(10 * (most - 1), 10 * most - 5), span(10 * most, 10 * most + 5))
        let answers = [lent.takeBack(last, of: Self.id), lent.takeBack(next, of: Self.id)]
        #expect(answers == [true, false])
        lent.add(span(10 * most, 10 * most + 5), of: Self.id, at: AxisTime(ns: 1_000))
        lent.add(span(20 * most, 20 * most + 5), of: Self.id, at: AxisTime(ns: 1_000))
        let later = [
            lent.takeBack(span(20 * most, 20 * most + 5), of: Self.id), lent.takeBack(span(0, 5), of: Self.id),
        ]
        #expect(later == [true, false])
    }
}
