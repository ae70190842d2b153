import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

/// A reservation of one second behind a permit's short span of one second.
struct UndecidedSpanTests {
    private var (spans, reserved) = (UndecidedSpans(), ReservedTokens())
    private let key = BucketID(high: 1, low: 2)
    private let second: Int64 = 1_000_000_000
    private let axis = AxisTime(ns: 0)

    init() {
        spans.add(
            AxisSpan(start: axis, end: axis + second), each: second, of: key, waited: 0, axis: axis, aheadOf: &reserved)
        reserved.add(1, time: second, of: key, usage: second + spans.shortTime(of: key, axis: axis), axis: axis)
    }

    @Test(arguments: [(0, 1), (1, 2)])
    mutating func itDrainsSoonerIfTheSpanComesBack(used: Int64, end: Int64) {
        spans.settle([SettledSpan(start: axis, end: axis + second, used: used * second)], of: key, aheadOf: &reserved)
        #expect(reserved.all.map(\.end) == [axis + end * second])
    }

    @Test mutating func aSpanThatTheOwnerForgetsCountsAsIfItCameBack() {
        for i in 1...Int64(256) {
            let span = AxisSpan(start: axis + 2 * second + i, end: axis + 2 * second + i + 1)
            spans.add(span, each: 1, of: key, waited: 0, axis: axis + 1, aheadOf: &reserved)
        }
        #expect(reserved.all.map(\.end) == [axis + second])
    }
}
