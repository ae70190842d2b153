import ClusterState
import LimiterCore
import NodeRuntime
import Testing

@testable import Simulator

/// Which tenure's axis the next one continues after an outage.
@Suite struct AxisContinuityTests {
    private static let second: Int64 = 1_000_000_000

    /// An owner distrusts its clock, and gets its range back with an axis that has fallen to the last stamp. Then all
    /// nodes stop and restart. If the log has a cover of that tenure, the axis must stay behind. Otherwise the tenure
    /// has handed out nothing, and the axis before it goes on.
    @Test(arguments: [false, true])
    func aTenureThatFellBackCountsOnlyWithACover(isCovered: Bool) throws {
        let second = AxisContinuityTests.second
        let cluster = SimulatedCluster(seed: 1)
        cluster.judge(by: Invariant.all(rho: cluster.parameters.rho), until: 20 * second)
        cluster.form()
        cluster.run(for: 3 * second)
        let leader = try #require(cluster.leader)
        let node = (leader + 1) % cluster.nodes.count
        let range = try #require(RangeID.all.first { cluster.owner(of: $0) == node })
        let offset = try #require(cluster.axis(of: range)) - cluster.time
        func lag() throws -> Int64 { try cluster.time + offset - #require(cluster.axis(of: range)) }

        cluster.distrustClock(of: node)
        while cluster.owner(of: range) == nil, cluster.time < 5 * second { cluster.run(for: 50_000) }
        try #require(cluster.owner(of: range) == node)
        try #require(try lag() > 2 * second)
        // The tenure's first cover is on its way to the leader.
        if !isCovered { cluster.cut(from: node, to: leader) }
        cluster.run(for: 5_000_000)
        cluster.heal()

        cluster.stop(cluster.living) { cluster, i in cluster.after(second) { $0.start(i) } }
        try #require(cluster.run(atMost: 3 * second) { $0.living.isEmpty })
        try #require(cluster.run(atMost: 5 * second) { $0.isServedOnce })
        cluster.run(for: second / 10)
        let behind = try lag()
        #expect(isCovered ? behind > 2 * second : behind < second / 2, "the axis is \(behind) ns behind")
        let violations = cluster.verdict()
        #expect(violations.isEmpty, "\(violations)")
    }
}
