import MillraceBasics
import MillraceLimiterCore
import Testing
import WriteAheadLog

@testable import MillraceServer

struct OverloadWatchTests {
    @Test func aRuleIsNamedOnceAndForSomeSecondsAfterItsLastRefusal() {
        var watch = OverloadWatch()
        let begun = [(0, ["b": 1]), (1, ["b": 5, "a": 2]), (2, ["b": 9, "a": 2]), (11, ["b": 9, "a": 2])].map {
            (second: Int64, totals: [String: UInt64]) in watch.read(totals, now: ClockTime(ns: second * 1_000_000_000))
        }
        #expect(begun == [["b"], ["a"], [], []] && watch.rules == ["b"])
    }

    @Test func otherNodesHearOfTheFirstFewRules() {
        var known = KnownNodes(node: .init(1), facts: NodeFacts(version: "0.7.0", respAddress: nil))
        known.folderChanged(to: .init(oldest: 1, snapshot: 0))
        known.overloadChanged(to: ["a", "b", "c", "d", "e"])
        #expect(NodeFacts(decoding: known.own.encoded[...])?.overloadedRules == ["a", "b", "c", "d"])
    }
}
