import TestSupport
import Testing

extension SystemTests {
    /// A node must decide thousands of requests a second to become the sole owner. That depends on the
    /// machine's speed, so these tests need the long tier.
    @Suite(.timeLimit(.minutes(5)), .long)
    struct SoleOwnerTests {
        /// Keys that are asked for more than they have, so that a refilled bucket would show.
        private static let drained = (0..<6).map {
            Stream(name: "drained-\($0)", tokens: 2, period: 1_000_000_000, burst: 10, perSecond: 5)
        }

        /// Many users who each send one request.
        private static let quiet = Stream(
            name: "user", tokens: 30, period: 60_000_000_000, burst: 16, perSecond: 4_000, keys: 1_000_000)

        @Test(
            "The node that has the callers gets all ranges, and the promise holds when it ends",
            arguments: [false, true])
        func soleOwnerEnds(isKilled: Bool) throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let leader = try cluster.leader()
                let driven = try #require(cluster.nodes.first { $0.id != leader.id })
                let everywhere = LoadGenerator(Self.drained, at: cluster.nodes)
                let callers = LoadGenerator([Self.quiet], at: [driven])
                let ownsAll = try eventually(within: 20, every: 0.2) { try Set(leader.owners()) == [driven.id] }
                #expect(ownsAll)
                pause(seconds: 1)
                let moved = callers.stop()
                #expect(moved.count(.admitted) == moved.outcomes.count, "\(moved.errors)")

                if isKilled { cluster.kill(driven) } else { #expect(cluster.terminate(driven) == .exited(0)) }
                let ended = MachineClock.now()
                try cluster.waitUntilWhole()
                pause(seconds: 3)
                let record = everywhere.stop()
                #expect(try Set(leader.owners()).count == 2)
                #expect(Self.drained.indices.allSatisfy { record.firstAdmission(of: $0, after: ended) != nil })
                #expect(record.violations.isEmpty)
                try cluster.start(driven)
                #expect(try eventually(within: 20, every: 0.2) { try Set(leader.owners()) == [1, 2, 3] })
                #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
                #expect(cluster.fallen.isEmpty)
            }
        }
    }
}
