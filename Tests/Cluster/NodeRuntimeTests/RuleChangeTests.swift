import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

@Suite struct RuleChangeTests {
    private func isApplied(_ result: Completion.Result?) -> Bool { if case .applied = result { true } else { false } }

    /// Nobody asks for a key while its rule changes again and again. Its used tokens stay used.
    @Test func aKeySleepsThroughChanges() throws {
        func rule(_ interval: Int64) throws -> Rule {
            try Rule(name: "r", limit: limit(1, per: interval * second, burst: 9))
        }
        let cluster = cluster(seed: 55, [try rule(600)])
        for _ in 0..<8 { #expect(cluster.decide(0, rule: "r", key: "k")?.outcome == .allowed) }
        for change in 1...40 {
            #expect(isApplied(cluster.change(1, [.put(try rule(600 + Int64(change)))])))
        }
        let now = (0..<30).count { cluster.decide($0 % 3, rule: "r", key: "k")?.outcome == .allowed }
        #expect(now == 1)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// Tokens that are missing in an old version's bucket are carried over only once.
    @Test func aRaisedLimitRefills() throws {
        let cluster = cluster(seed: 52, [try Rule(name: "r", limit: limit(50, per: 86_400 * second, burst: 50))])
        for i in 0..<60 { _ = cluster.decide(i % 3, rule: "r", key: "k") }
        #expect(cluster.ledger(rule: "r", key: "k").comparison().granted == 50)
        #expect(isApplied(cluster.change(0, [.put(try Rule(name: "r", limit: limit(100, burst: 100)))])))
        _ = cluster.decide(0, rule: "r", key: "k")
        for round in 0..<3 {
            cluster.run(for: 3 * second)
            var granted = 0
            for i in 0..<60 where cluster.decide(i % 3, rule: "r", key: "k")?.outcome == .allowed { granted += 1 }
            #expect(granted == 60, "round \(round)")
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test func deletingARuleAgainAndAgainRefillsNothing() throws {
        func rule(_ burst: Int64) throws -> Rule {
            try Rule(name: "r", limit: limit(1, per: 600 * second, burst: burst))
        }
        let cluster = cluster(seed: 57, [try rule(10)])
        for _ in 0..<9 { #expect(cluster.decide(0, rule: "r", key: "k")?.outcome == .allowed) }
        for burst in 11...15 as ClosedRange<Int64> {
            #expect(isApplied(cluster.change(1, [.delete("r")])))
            #expect(isApplied(cluster.change(2, [.put(try rule(burst))])))
        }
        // Nine of fifteen are used.
        #expect((0..<30).count { cluster.decide($0 % 3, rule: "r", key: "k")?.outcome == .allowed } == 6)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test func aDeletedRuleIsGoneEverywhere() throws {
        let cluster = cluster(seed: 53, [try Rule(name: "r", limit: limit(10, burst: 10))])
        #expect(cluster.decide(2, rule: "r", key: "k")?.outcome == .allowed)
        #expect(isApplied(cluster.change(2, [.delete("r")])))
        for i in 0..<3 { #expect(cluster.bucket(i, rule: "r", key: "k") == nil) }
        guard case .refused = cluster.change(1, [.delete("r")]) else {
            Issue.record("a rule that does not exist was deleted")
            return
        }
    }
}
