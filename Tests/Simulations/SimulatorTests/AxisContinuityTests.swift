import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// Which tenure's axis the next one continues after an outage.
@Suite struct AxisContinuityTests {
    private static let second: Int64 = 1_000_000_000

    /// An owner distrusts its clock, and gets its range back with an axis that has fallen to the last stamp. Then all
    /// nodes stop and restart. If the log has a cover of that tenure, the axis must stay behind. Otherwise the tenure
    /// has handed out nothing, and the axis before it goes on.
    @Test func aTenureThatFellBackCountsOnlyWithACover() throws {
        #expect(try restart(seed: 1, losesCover: false))
        // The owner repeats a lost cover, which may still come before its release.
        #expect(try (1...20).contains { try !restart(seed: $0, losesCover: true) })
    }

    /// Returns whether the log has taken a cover.
    private func restart(seed: UInt64, losesCover: Bool) throws -> Bool {
        let second = AxisContinuityTests.second
        let cluster = SimulatedCluster(seed: seed)
        cluster.judge(by: Invariant.all(rho: cluster.parameters.rho), until: 20 * second)
        cluster.form()
        cluster.run(for: 3 * second)
        let leader = try #require(cluster.leader)
        let node = (leader + 1) % cluster.nodes.count
        let range = try #require(RangeID.all.first { cluster.owner(of: $0) == node })
        let offset = try #require(cluster.axis(of: range)) - cluster.time
        func lag() throws -> Int64 { try cluster.time + offset - #require(cluster.axis(of: range)) }

        // Twice in a row, so that it has no reading left to trust.
        cluster.act(node) { runtime, now in runtime.distrustClock(now: now) }
        cluster.distrustClock(of: node)
        while cluster.owner(of: range) == nil, cluster.time < 5 * second { cluster.run(for: 50_000) }
        try #require(cluster.owner(of: range) == node)
        try #require(try lag() > 2 * second)
        let epoch = cluster.nodes[node].process!.runtime.epoch(of: range)
        // The tenure's first cover is on its way to the leader.
        if losesCover { cluster.cut(from: node, to: leader) }
        cluster.run(for: 5_000_000)
        cluster.heal()

        cluster.stop(cluster.living) { cluster, i in cluster.after(second) { $0.start(i) } }
        var isCovered = false
        let hasStopped = cluster.run(atMost: 3 * second) {
            if let process = $0.nodes[leader].process {
                isCovered = process.runtime.replica.state[range].coveredEpoch == epoch
            }
            return $0.living.isEmpty
        }
        try #require(hasStopped)
        try #require(cluster.run(atMost: 5 * second) { $0.isServedOnce })
        cluster.run(for: second / 10)
        let behind = try lag()
        #expect(isCovered ? behind > 2 * second : behind < second / 2, "the axis is \(behind) ns behind")
        let violations = cluster.verdict()
        #expect(violations.isEmpty, "\(violations)")
        return isCovered
    }
}
