import CAllocationCount
import MillraceLimiterCore
import Testing

@testable import MillraceClient

/// Decisions within the client's process do not allocate memory.
struct AllocationTests {
    private func client() throws -> MillraceClient {
        let client = try MillraceClient(.init(nodes: .list(["127.0.0.1:1"])), logger: quiet)
        let plain: Rule = try rule("a-rule-with-a-long-name", 1_000, burst: 1_000)
        let both: Rule = try rule("both", quota: 10_000, rate: plain.limit, plans: plans(pro: 50_000))
        let moved: Rule = try rule("a-rule-that-has-moved", 1_000, burst: 1_000).counted(by: .log)
        let rules: [VersionedRule] = [plain, moved, both, try rule("quota", quota: 10_000)].map { rule in
            var versioned = VersionedRule(rule: rule, version: 1)
            versioned.isInLog = rule.needsLog
            return versioned
        }
        client.preload(
            RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: DriftBound(partsPerBillion: 500_000)))
        return client
    }

    /// The number of blocks that `body` allocates on this thread when it runs for the second time.
    private func allocations(_ body: () throws -> Void) rethrows -> UInt64 {
        try body()
        let before = allocation_count()
        try body()
        return allocation_count() - before
    }

    @Test func theCounterNoticesAllocations() {
        #expect(allocations { _ = [UInt8](repeating: 1, count: 100_000).reversed() as [UInt8] } > 0)
    }

    @Test(arguments: ["a-rule-with-a-long-name", "a-rule-that-has-moved"])
    func aDecisionAllocatesNothing(name: String) throws {
        let client = try client()
        let key: String = "a key that is too long for a small string"
        #expect(client.preload(name, key: key))
        var allowed = 0
        let count = try allocations {
            for _ in 0..<1_000 where try client.tryAcquireNow(name, key: key)?.isAllowed == true { allowed += 1 }
        }
        #expect(allowed == 2_000 && count == 0)
        let bucket = client.bucket(name, key: key)
        let prehashed = try allocations {
            for _ in 0..<1_000 where try bucket.tryAcquireNow()?.isAllowed == true { allowed += 1 }
        }
        #expect(allowed == 4_000 && prehashed == 0)
    }

    @Test(
        arguments: [("quota", nil, 10_000), ("both", nil, 10_000), ("both", "pro", 50_000)] as [(String, String?, Int)])
    func anAdmissionFromAQuotaAllocatesNothing(name: String, plan: String?, quota: Int) throws {
        let client: MillraceClient = try client()
        #expect(client.preload(name, key: "k", plan: plan))
        let bucket: MillraceClient.Bucket = client.bucket(name, key: "k", plan: plan)
        var last: MillraceClient.Decision?
        let count: UInt64 = try allocations {
            for _ in 0..<100 {
                last = try client.tryAcquireNow(name, key: "k", plan: plan)
                last = try bucket.tryAcquireNow()
            }
        }
        #expect(count == 0)
        // The decision knows its plan and its limits all the same.
        #expect(last?.isAllowed == true && last?.plan == plan && last?.limits?.count == (name == "both" ? 2 : 1))
        #expect(last?.limits?.last?.limit == quota && last?.limits?.last?.used == 400)
    }

    @Test func aRefusalAllocatesNothing() throws {
        let client = try client()
        let (name, key) = ("a-rule-with-a-long-name", "k")
        guard let (bucket, drift) = client.lookup.bucket(rule: name, key: key) else { return }
        let scaled = drift.longest(client.path.clock().ns)
        // The bucket stays empty for an hour.
        let hour: Int64 = 3_600 * second
        let isInstalled = client.path.withTable(for: bucket.id) {
            $0.install(
                bucket.id, span: nil, tat: AxisTime(ns: scaled + bucket.terms.tolerance + hour), base: 0, tag: 1,
                scaled: scaled)
        }
        var limited = 0
        let count = try allocations {
            for _ in 0..<1_000 where try client.tryAcquireNow(name, key: key)?.outcome == .limited { limited += 1 }
        }
        #expect(isInstalled && limited == 2_000 && count == 0)
    }
}
