import MillraceLimiterCore
import Testing

@testable import MillraceSimulator

/// The invariant about charges. The bucket holds ten tokens, and one comes back every second.
@Suite struct DebtsTests {
    @Test("A charge that was confirmed and lost is noticed, until it would be paid", arguments: [2, 4] as [Int64])
    func lostCharge(seconds: Int64) throws {
        let second: Int64 = 1_000_000_000
        var options = SimulatedCluster.Options()
        options.rules = [try Rule(name: "llm", limit: Limit(tokens: 1, per: second, burst: 10))]
        let cluster = SimulatedCluster(seed: 1, options: options)
        let debts = Debts(rho: 500_000)
        cluster.invariants = [debts]
        cluster.form()
        let bucket = try #require(cluster.bucket(0, rule: "llm", key: "k"))
        debts.callerCharged(12 * second, to: bucket, asked: cluster.time, cluster)
        cluster.run(for: seconds * second)
        cluster.request(0, rule: "llm", key: "k")
        cluster.run(for: second / 2)
        #expect(cluster.verdict().count == (seconds < 3 ? 1 : 0))
    }
}
