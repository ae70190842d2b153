import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// A node admits requests for its own quiet keys without a report.
@Suite struct OwnKeyTests {
    private let cluster: SimulatedCluster
    /// A key of the rule "user" that node 0 owns.
    private let key: String

    init() throws {
        let rules = [
            try Rule(name: "user", limit: limit(1, burst: 100)),
            try Rule(name: "fast", limit: limit(10_000, burst: 10_000)),
        ]
        cluster = NodeRuntimeTests.cluster(seed: 1, rules)
        key = cluster.key("k", rule: "user", ownedBy: 0)
        // An idle range has no horizon, so the first request of all waits for the log.
        _ = cluster.decide(0, rule: "user", key: key)
    }

    private var reports: UInt64 { cluster.nodes[0].process!.runtime.holderCounters.reports }

    @Test func anAdmissionNeedsNoReportAndAllNodesSeeIt() {
        let before = reports
        #expect(cluster.decide(0, rule: "user", key: key, cost: 2)?.remaining == 97)
        #expect(reports == before)
        #expect(cluster.decide(1, rule: "user", key: key)?.remaining == 96)
        #expect(cluster.problems().isEmpty)
    }

    @Test(.slow) func aReportRenewsTheBracketEveryTenSeconds() {
        let (before, quietKey) = (reports, cluster.key("k", rule: "fast", ownedBy: 0))
        for _ in 0..<250 {
            _ = cluster.decide(0, rule: "fast", key: quietKey)
            cluster.run(for: 100 * millisecond)
        }
        #expect((3...6).contains(reports - before))
    }

    @Test func aRequestBeyondTheSlackWaitsForTheLog() throws {
        cluster.keepsDecisions = true
        let number = try #require(cluster.request(0, rule: "user", key: key, cost: 50))
        #expect(cluster.decisions[number] == nil)
        #expect(cluster.run(atMost: second) { $0.decisions[number]?.remaining == 49 })
    }

    @Test func theFirstRequestAfterAChangeOfTheRuleFindsTheUsedTokens() throws {
        #expect(cluster.decide(0, rule: "user", key: key, cost: 79)?.remaining == 20)
        _ = cluster.change(0, [.put(try Rule(name: "user", limit: limit(1, per: 30 * second, burst: 200)))])
        // Eighty of two hundred are used.
        #expect(cluster.decide(0, rule: "user", key: key)?.remaining == 119)
    }

    @Test func aBusyKeyStillGetsAllowances() {
        let busy = cluster.key("k", rule: "fast", ownedBy: 0)
        cluster.load(0, rule: "fast", key: busy, perSecond: 1_000, until: cluster.time + second)
        cluster.run(for: second)
        #expect(cluster.nodes[0].process!.runtime.holderCounters.requests < 200)
    }

    /// A Redis client may send both in one pipeline.
    @Test func aRequestDoesNotOvertakeALookAtTheSameBucket() throws {
        let bucket = try #require(cluster.bucket(0, rule: "user", key: key))
        let requests = [0, 1].map {
            PendingRequest(bucket: bucket, key: Array(key.utf8), cost: Int64($0), number: UInt64($0))
        }
        let remaining = cluster.act(0) { runtime, now in
            runtime.submit(requests, sink: 0, now: now)
            return runtime.finish(now: now).decided.sorted { $0.number < $1.number }.map(\.decision.remaining)
        }
        #expect(remaining == [99, 98])
    }
}
