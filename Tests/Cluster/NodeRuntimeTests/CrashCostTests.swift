import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// What a crash of its owner costs a bucket (design, section 3), as callers see it.
@Suite struct CrashCostTests {
    /// Buckets that refill in 0.2 s, 1 s, 2.5 s, 32 s, 200 s and a day.
    private static let limits: [(tokens: Int64, seconds: Int64, burst: Int64)] = [
        (200, 1, 40), (100, 1, 100), (20, 1, 50), (30, 60, 16), (1, 1, 200), (1_000, 86_400, 1_000),
    ]
    /// How much of its burst each key takes in the second before the crash, in per cent.
    private static let demands: [Int64] = [0, 7, 50, 95, 300]

    private struct Key {
        var rule: String
        var name: String
        var limit: Limit
    }

    @Test(arguments: Tier.sample([24, 25] as [UInt64]), Tier.sample([true, false]))
    func aCrashCostsTheSlackAndAHorizon(seed: UInt64, isLeader: Bool) throws {
        let rules = try Self.limits.enumerated().map { i, terms in
            let limit = try Limit(tokens: terms.tokens, per: terms.seconds * second, burst: terms.burst)
            return try Rule(name: "r\(i)", limit: limit)
        }
        let cluster = cluster(seed: seed, rules)
        cluster.keepsDecisions = true
        let victim = isLeader ? cluster.leader! : (cluster.leader! + 1) % 3
        let caller = (victim + 1) % 3
        var keys: [Key] = []
        for rule in rules {
            for demand in Self.demands {
                let name = cluster.key("k\(demand)-", rule: rule.name, ownedBy: victim)
                keys.append(Key(rule: rule.name, name: name, limit: rule.limit))
                guard demand > 0 else { continue }
                let cost = max(1, rule.limit.burst / 50)
                let perSecond = Double(rule.limit.burst * demand) / Double(100 * cost)
                cluster.load(
                    caller, rule: rule.name, key: name, perSecond: perSecond, cost: cost, until: cluster.time + second)
            }
        }
        cluster.run(for: second + 20 * millisecond)

        let before = try fullAt(keys, asking: caller, cluster)
        let crashedAt = cluster.time
        cluster.crash(victim, parts: 3)
        #expect(cluster.run(atMost: second) { $0.isServedOnce })
        let after = try fullAt(keys, asking: caller, cluster)

        let parameters = cluster.parameters
        var largestShare = 0.0
        for (i, key) in keys.enumerated() {
            // A slow bucket that is busy may also lose what it has spent.
            let spent = key.limit.tolerance > 50 * second ? before[i] - crashedAt : 0
            let slack = min(max(key.limit.tolerance / 10, 250 * millisecond), 5 * second) + spent
            let allowed = slack + parameters.horizon + parameters.margin
            let cost = after[i] - before[i]
            // The measurement may be off by a few milliseconds.
            #expect(cost <= allowed + 10 * millisecond, "\(key.name) of \(key.rule) has lost \(cost) ns")
            largestShare = max(largestShare, Double(cost) / Double(allowed))
        }
        #expect(largestShare > 0.9, "the design overstates the cost")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// When each bucket will be full again, in true time. A request with a cost of 0 always goes to the owner.
    private func fullAt(_ keys: [Key], asking node: Int, _ cluster: SimulatedCluster) throws -> [Int64] {
        let numbers = try keys.map { try #require(cluster.request(node, rule: $0.rule, key: $0.name, cost: 0)) }
        var times = [Int64?](repeating: nil, count: keys.count)
        for _ in 0..<1_000 where times.contains(nil) {
            cluster.run(for: millisecond)
            for i in keys.indices where times[i] == nil {
                guard let decision = cluster.decisions[numbers[i]] else { continue }
                #expect(decision.isAllowed)
                times[i] = cluster.time + decision.resetAfter
            }
        }
        return try times.map { try #require($0) }
    }
}
