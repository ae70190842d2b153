import ClusterState
import LimiterCore
import NodeRuntime
import Simulator
import Testing

@Suite struct RuleChangeTests {
    private func isApplied(_ result: Completion.Result?) -> Bool { if case .applied = result { true } else { false } }

    @Test func usedTokensAreCarriedOver() throws {
        let cluster = cluster(seed: 51, [try Rule(name: "r", limit: limit(1, per: 600 * second, burst: 10))])
        for _ in 0..<8 { #expect(cluster.decide(0, rule: "r", key: "k")?.outcome == .allowed) }
        #expect(
            isApplied(cluster.change(1, [.put(try Rule(name: "r", limit: limit(1, per: 300 * second, burst: 20)))])))
        // Eight of twenty are used.
        var granted = 0
        for i in 0..<30 where cluster.decide(i % 3, rule: "r", key: "k")?.outcome == .allowed { granted += 1 }
        #expect(granted == 12)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// The version between the two large ones has room for only a few tokens, but used tokens stay used.
    @Test func aBurstThatWasSmallForAMomentIsNotHandedOutAgain() throws {
        func rule(_ burst: Int64) throws -> Rule {
            try Rule(name: "r", limit: limit(burst, per: burst * 600 * second, burst: burst))
        }
        let cluster = cluster(seed: 54, [try rule(50)])
        func granted() -> Int { (0..<80).count { cluster.decide($0 % 3, rule: "r", key: "k")?.outcome == .allowed } }
        for _ in 0..<40 { #expect(cluster.decide(0, rule: "r", key: "k")?.outcome == .allowed) }
        #expect(isApplied(cluster.change(1, [.put(try rule(5))])))
        #expect(granted() == 0)
        #expect(isApplied(cluster.change(1, [.put(try rule(60))])))
        // Forty of sixty are used. Up to a sixteenth of the first burst was lent to a node that did not use it.
        #expect((16...20).contains(granted()))
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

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

    /// With the same limit or another one, at once or later. Eight tokens are used, and one comes back every five
    /// seconds.
    @Test(arguments: [10, 20] as [Int64], [0, 15] as [Int64])
    func deletingARuleAndAddingItAgainRefillsNothing(burst: Int64, seconds: Int64) throws {
        func rule(_ burst: Int64) throws -> Rule {
            try Rule(name: "r", limit: limit(1, per: 5 * second, burst: burst))
        }
        let cluster = cluster(seed: 56, [try rule(10)])
        for _ in 0..<8 { #expect(cluster.decide(0, rule: "r", key: "k")?.outcome == .allowed) }
        #expect(isApplied(cluster.change(1, [.delete("r")])))
        cluster.run(for: seconds * second)
        #expect(isApplied(cluster.change(2, [.put(try rule(burst))])))
        let granted = (0..<30).count { cluster.decide($0 % 3, rule: "r", key: "k")?.outcome == .allowed }
        let left = Int(burst) - 8 + Int(seconds) / 5
        // One more may have come back meanwhile.
        #expect((left...left + 1).contains(granted), "\(granted) of \(left)")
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
