import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

@Suite struct IsolationTests {
    @Test func aNodeThatIsCutOffFollowsTheRule() throws {
        let cluster = cluster(
            seed: 61,
            try [OnIsolation.deny, .share, .allow].map {
                try Rule(name: $0.name, limit: limit(1, per: 60 * second, burst: 9), onIsolation: $0)
            })
        let keys = Dictionary(
            uniqueKeysWithValues: OnIsolation.allCases.map { ($0.name, cluster.key("k", rule: $0.name, ownedBy: 1)) })
        cluster.partition([[0], [1, 2]])
        // One request for each rule, which times out: so the node notices that it is cut off.
        for kind in OnIsolation.allCases { _ = cluster.decide(0, rule: kind.name, key: keys[kind.name]!) }
        cluster.run(for: 2 * second)
        let deny = try #require(cluster.decide(0, rule: "deny", key: keys["deny"]!))
        #expect(deny.outcome == .unavailable && deny.cause == .isolated)
        let allow = try #require(cluster.decide(0, rule: "allow", key: keys["allow"]!))
        #expect(allow.outcome == .allowed && allow.isIsolated)
        // The node may admit a third of nine. The first request took one of them.
        let shares = (0..<5).map { _ in cluster.decide(0, rule: "share", key: keys["share"]!)! }
        #expect(shares.count { $0.isAllowed } == 2)
        #expect(shares.allSatisfy { $0.isIsolated })
        cluster.heal()
        cluster.run(for: 2 * second)
        for kind in OnIsolation.allCases {
            let decision = try #require(cluster.decide(0, rule: kind.name, key: keys[kind.name]!))
            #expect(decision.outcome == .allowed && !decision.isIsolated, "\(kind)")
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test func aShareFollowsStoredPlansAndBlocks() throws {
        let plans: [Plan] = [
            try Plan(name: "big", limit: limit(1, per: 60 * second, burst: 15)),
            try Plan(name: "vip", isUnlimited: true),
        ]
        let plain = try Rule(name: "plain", limit: limit(1, per: 60 * second, burst: 6), onIsolation: .share)
        let planned = try Rule(name: "r", limit: plain.limit, onIsolation: .share).with(quotas: [], plans: plans)
        let cluster = cluster(seed: 64, [plain, planned])
        let cases: [(rule: String, action: KeyRequest.Action, passes: Int)] = [
            ("r", .plan(nil), 2), ("r", .plan("big"), 5), ("r", .plan("vip"), 8), ("r", .block(3_600 * second), 0),
            ("plain", .block(3_600 * second), 0),
        ]
        let keys: [String] = cases.enumerated().map { cluster.key("k\($0)-", rule: $1.rule, ownedBy: 1) }
        cluster.scriptAnswers = ScriptAnswers()
        for (key, one) in zip(keys, cases) {
            _ = cluster.answer(to: KeyRequest(rule: one.rule, key: Array(key.utf8), action: one.action), at: 0)
        }
        cluster.scriptAnswers = nil
        cluster.partition([[0], [1, 2]])
        cluster.run(for: 3 * second)
        for (key, one) in zip(keys, cases) {
            let decisions: [Decision] = (0..<8).compactMap { _ in cluster.decide(0, rule: one.rule, key: key) }
            #expect(decisions.count(where: \.isAllowed) == one.passes, "\(one)")
            #expect(decisions.count { $0.outcome == .limited } == 8 - one.passes, "\(one)")
        }
    }

    /// After its clock has jumped, a node drops all allowances. It asks the owners for new brackets even if it has
    /// nothing to report.
    @Test func aNodeThatDistrustsItsClockRecovers() throws {
        let cluster = cluster(seed: 62, [try Rule(name: "r", limit: limit(100, burst: 50))])
        let key = cluster.key("k", rule: "r", ownedBy: 1)
        cluster.partition([[0], [1, 2]])
        _ = cluster.decide(0, rule: "r", key: key)
        cluster.run(for: 2 * second)
        cluster.act(0) { runtime, now in runtime.distrustClock(now: now) }
        cluster.heal()
        cluster.run(for: 2 * second)
        #expect(cluster.isServedOnce)
        #expect(cluster.decide(0, rule: "r", key: key)?.outcome == .allowed)
        #expect(cluster.problems().isEmpty)
    }

    /// If a verdict is lost, the holder gets it again long before the request times out.
    @Test func lostVerdictsAreFetched() throws {
        let cluster = cluster(seed: 63, [try Rule(name: "r", limit: limit(1_000, burst: 1_000), exact: true)]) {
            $0.conditions.lossPermille = 100
        }
        for i in 0..<200 { cluster.request(i % 3, rule: "r", key: "k\(i)") }
        cluster.run(for: 900 * millisecond)
        #expect(cluster.unsettled <= 10, "\(cluster.unsettled) of 200 still wait")
        cluster.run(for: second)
        #expect(cluster.unsettled == 0)
    }
}
