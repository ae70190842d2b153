import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

@Suite struct ClusterHistoryTests {
    private func at(_ seconds: Int) -> ClockTime { ClockTime(ns: 1_000_000_000 * Int64(seconds)) }

    private func summary(allowed: Double) -> NodeSummary {
        var summary = NodeSummary()
        summary.traffic.allowed = allowed
        return summary
    }

    @Test("A dead node's requests stay in the past, and leave the present")
    func deadNode() {
        var history = ClusterHistory()
        history.hear(summary(allowed: 7), from: NodeID(2), now: at(0))
        for second in 1...3 {
            history.hear(summary(allowed: 10), from: NodeID(1), now: at(second))
            history.sample(now: at(second))
        }
        let samples = history.samples(now: at(4))
        #expect(samples.map(\.traffic.allowed) == [17, 17, 10])
        #expect(samples.map(\.nodes) == [2, 2, 1])
        #expect(samples.map(\.age) == [3_000_000_000, 2_000_000_000, 1_000_000_000])
        #expect(history.summary(of: NodeID(2), now: at(3)) == nil)
    }

    @Test("The oldest sample makes room, and the others keep their numbers")
    func full() {
        var history = ClusterHistory()
        for second in 0...ClusterHistory.maximumSamples { history.sample(now: at(second)) }
        #expect(history.samples(now: at(1_000)).map(\.number) == Array(2...ClusterHistory.maximumSamples + 1))
    }

    @Test("A new node displaces the one that has been silent longest")
    func manyNodes() {
        var history = ClusterHistory()
        let nodes: [NodeID] = (1...UInt32(Watch.maximumNodes + 1)).map { NodeID($0) }
        for node in nodes { history.hear(NodeSummary(), from: node, now: at(node == NodeID(5) ? 0 : 1)) }
        #expect(nodes.filter { history.summary(of: $0, now: at(1)) == nil } == [NodeID(5)])
    }

    @Test("Totals leave trials out, and count as allowed what a shadow rule would refuse")
    func totals() {
        var (rule, trial) = (RuleTraffic(rule: "api"), RuleTraffic(rule: "next"))
        (rule.allowed, rule.shadowed, rule.limited, rule.unavailable, trial.allowed) = (1, 2, 4, 8, 16)
        let totals = TrafficTotals([rule, trial], trials: ["next"])
        #expect([totals.allowed, totals.limited, totals.unavailable] == [3, 4, 8])
    }
}
