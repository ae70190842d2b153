import TestSupport
import Testing

/// The one real cluster of the quick tier.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct KilledLeaderTests {
    @Test("After kill -9 of the leader, spent keys stay spent, and the other nodes serve all keys")
    func killedLeader() throws {
        try ClusterHarness.run(nodes: 3) { cluster in
            let keys = (0..<24).map { "user:\($0)" }
            let leader = try cluster.leader()
            let survivor = try #require(cluster.nodes.first { $0.id != leader.id })
            // Five tokens, of which one comes back each day.
            func isAdmitted(_ key: String, cost: Int, at node: ClusterHarness.Node) throws -> Bool {
                var reply: Reply?
                _ = try eventually(within: 30) {
                    reply = try node.client().ask("CL.THROTTLE", key, "4", "1", "86400", "\(cost)")
                    return reply?.integers != nil
                }
                return try #require(reply?.integers, "\(reply as Any)")[0] == 0
            }
            for key in keys { #expect(try isAdmitted(key, cost: 5, at: leader)) }

            cluster.kill(leader)
            try cluster.waitUntilWhole()
            for key in keys {
                #expect(try !isAdmitted(key, cost: 1, at: survivor))
                #expect(try isAdmitted("new-" + key, cost: 1, at: survivor))
            }
            try cluster.start(leader)
            try cluster.waitUntilWhole()
            for key in keys { #expect(try !isAdmitted(key, cost: 1, at: leader)) }
            #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
        }
    }
}
