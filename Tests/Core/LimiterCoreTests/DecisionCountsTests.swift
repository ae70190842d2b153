import MillraceLimiterCore
import Testing

@Suite("Decision counts")
struct DecisionCountsTests {
    private static let second: Int64 = 1_000_000_000

    private func directory(_ rules: [(name: String, version: UInt64)]) throws -> RuleDirectory {
        let limit = try Limit(tokens: 10, per: Self.second, burst: 10)
        return RuleDirectory(
            rules: try rules.map { VersionedRule(rule: try Rule(name: $0.name, limit: limit), version: $0.version) },
            hash: KeyedHash(secret: (1, 2)), drift: .standard)
    }

    private func bucket(_ rule: String, in directory: RuleDirectory) throws -> RequestedBucket {
        let found = directory.bucket(rule: Array(rule.utf8).span.bytes, key: Array("k".utf8).span.bytes)
        return try #require(found)
    }

    @Test("Counts follow a rule when others come and go, and end with it")
    func follow() throws {
        let old = try directory([("b", 1), ("c", 1)])
        var counts = DecisionCounts()
        // The rules are not known yet.
        counts.add(RuleDecisions(allowed: 99), for: try bucket("b", in: old))
        counts.follow(DecisionCounts.Renumbering(from: nil, to: old))
        counts.add(RuleDecisions(allowed: 1), for: try bucket("b", in: old))
        counts.add(RuleDecisions(limited: 2), for: try bucket("c", in: old))
        let key = Array("k".utf8)
        let limit = try Limit(tokens: 1, per: Self.second, burst: 1)
        counts.add(RuleDecisions(unavailable: 3), for: old.bucket(limit: limit, key: key.span.bytes))

        let new = try directory([("a", 5), ("c", 6)])
        counts.follow(DecisionCounts.Renumbering(from: old, to: new))
        // Decided by the old rules, a moment too late.
        counts.add(RuleDecisions(limited: 1), for: try bucket("c", in: old))
        #expect(counts.byRule(of: new).map(\.rule) == [RuleDirectory.adHocName, "c", RuleDirectory.earlierVersionName])
        #expect(counts.byRule(of: new).map(\.decisions.requests) == [3, 3, 99])
        counts.add(RuleDecisions(limited: 1), for: try bucket("c", in: new))
        #expect(counts.byRule(of: new)[1].decisions == RuleDecisions(limited: 4))
    }

    @Test("A request in flight stays with its rule when another rule of the same version takes its place")
    func inFlight() throws {
        let old = try directory([("b", 1), ("c", 1), ("d", 1)])
        let new = try directory([("c", 1), ("d", 1)])
        var counts = DecisionCounts()
        counts.follow(DecisionCounts.Renumbering(from: nil, to: new))
        let (deleted, moved) = (try bucket("b", in: old), try bucket("c", in: old))
        counts.add(RuleDecisions(allowed: 1), for: deleted)
        counts.add(RuleDecisions(allowed: 2), for: moved)
        let counted = counts.byRule(of: new)
        #expect(counted.map(\.rule) == ["c", RuleDirectory.earlierVersionName])
        #expect(counted.map(\.decisions.allowed) == [2, 1])
        #expect(new.ruleName(of: moved) == "c" && new.ruleName(of: deleted) == nil)
    }

    @Test("A client's request under an earlier version counts for its rule")
    func earlierVersion() throws {
        let old = try bucket("b", in: directory([("b", 1)]))
        let new = try directory([("b", 2)])
        let reported = RequestedBucket(id: old.id, range: old.range, terms: old.terms)
        let known = try #require(new.bucket(reported, ofRule: Array("b".utf8), version: 1, key: Array("k".utf8)))
        var counts = DecisionCounts()
        counts.follow(DecisionCounts.Renumbering(from: nil, to: new))
        counts.add(RuleDecisions(allowed: 1), for: known)
        let rules = counts.byRule(of: new).map(\.rule)
        #expect(rules == ["b"] && new.ruleName(of: known) == nil)
    }

    @Test("The table's decisions are counted by rule and outcome, those of the owner are not")
    func path() throws {
        let path = SharedAllowances(capacity: 64, shards: 4, clock: { ClockTime(ns: 0) })
        #expect(path.decisionsByRule.isEmpty)
        let directory = try directory([("a", 1), ("b", 2)])
        path.setDirectory(directory)
        let bucket = try bucket("b", in: directory)
        let now = ClockTime(ns: 5)
        #expect(path.decide(bucket, cost: 1, drift: .standard, now: now) == nil)
        let isInstalled = path.withTable(for: bucket.id) {
            $0.install(
                bucket.id, span: (AxisTime(ns: 10), AxisTime(ns: 10 + 2 * bucket.terms.emissionInterval)),
                tat: AxisTime(ns: 100 * Self.second), base: 0, tag: 1, scaled: 0)
        }
        #expect(isInstalled)
        for _ in 0..<5 { _ = path.decide(bucket, cost: 1, drift: .standard, now: now) }
        #expect(path.decisionsByRule.map(\.rule) == ["b"])
        #expect(path.decisionsByRule.first?.decisions == RuleDecisions(allowed: 2, limited: 3))
    }
}
