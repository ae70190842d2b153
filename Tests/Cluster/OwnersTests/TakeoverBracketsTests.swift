import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

struct TakeoverBracketsTests {
    private final class Node {
        var brackets = TakeoverBrackets()
        private let range = RangeID(3)

        private func clock(_ ms: Int64) -> ClockTime { ClockTime(ns: ms * 1_000_000) }

        @discardableResult
        func asks(epoch: UInt64 = 7, at ms: Int64) -> Bool { brackets.asks(about: range, epoch: epoch, now: clock(ms)) }

        func hear(_ axis: Int64, epoch: UInt64 = 7, asked: Int64, at ms: Int64) {
            let reading = Stamp(range: range, epoch: epoch, axis: AxisTime(ns: axis * 1_000_000))
            brackets.take([reading], askedAt: clock(asked), now: clock(ms))
        }

        func axisLag(from axis: Int64, at ms: Int64) -> Int64? {
            let (axis, drift) = (AxisTime(ns: axis * 1_000_000), ClusterParameters().drift)
            return brackets.axisLag(of: range, axis: axis, now: clock(ms), drift: drift).map { $0.time / 1_000_000 }
        }
    }

    @Test func anAxisLagIncludesTheWaitAndTheDrift() {
        let node = Node()
        node.asks(at: 0)
        node.hear(5_000, asked: 0, at: 300)
        node.hear(9_000, epoch: 6, asked: 0, at: 400)
        #expect(node.axisLag(from: 24_000, at: 20_000) == 1_010)
    }

    @Test func aBracketIsRenewedForANewEpochAndWithAge() {
        let node = Node()
        #expect(node.asks(at: 0))
        node.hear(5_000, asked: 0, at: 1)
        #expect(!node.asks(at: 29_000))
        #expect(node.asks(epoch: 8, at: 2) && node.asks(at: 30_000))
    }

    @Test(arguments: [(99, 101), (100, 1_101), (102, 101)] as [(Int64, Int64)])
    func anAnswerCountsOnlySoonAfterAQuestion(asked: Int64, heard: Int64) {
        let node = Node()
        node.asks(at: 100)
        node.hear(5_000, asked: asked, at: heard)
        #expect(node.axisLag(from: 0, at: 2_000) == nil)
    }
}
