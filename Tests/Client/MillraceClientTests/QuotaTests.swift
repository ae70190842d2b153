import MillraceLimiterCore
import Testing

@testable import MillraceClient
@testable import MillraceServer

/// Longer than any test, and not tied to the calendar, so that no window ends by chance.
let longWindow: Period = .duration(86_400 * second)

/// A rule with one quota, and with a rate if `rate` is given.
func rule(
    _ name: String, quota tokens: Int64, per period: Period = longWindow, rate: Limit = .unlimited,
    plans: [Plan] = [], blockFor: Int64? = nil
) throws -> Rule {
    try Rule(name: name, limit: rate).with(
        quotas: [Quota(tokens: tokens, per: period)], plans: plans, blockFor: blockFor)
}

/// The plans `pro`, with this quota, and `staff`, without limits.
func plans(pro tokens: Int64) throws -> [Plan] {
    [
        try Plan(name: "pro", quotas: [Quota(tokens: tokens, per: longWindow)]),
        try Plan(name: "staff", isUnlimited: true),
    ]
}

/// The kind of error that `body` throws; nil if it throws no error of the client.
func code(of body: () async throws -> Void) async -> MillraceClientError.Code? {
    do { try await body() } catch { return (error as? MillraceClientError)?.code }
    return nil
}

/// Makes enough requests at once for their key to be busy, however slow the log is. Returns how many have passed.
func admissions(of request: @escaping @Sendable () async throws -> Bool) async throws -> Int {
    try await withThrowingTaskGroup(of: Bool.self) { group in
        for _ in 0..<64 { group.addTask { try await request() } }
        var count: Int = 0
        while let isAllowed: Bool = try await group.next() { count += isAllowed ? 1 : 0 }
        return count
    }
}

extension Node {
    /// Takes a token, as its front ends do.
    fileprivate func decide(_ rule: String, key: String) async throws -> MillraceLimiterCore.Decision {
        let bytes: [UInt8] = Array(key.utf8)
        let directory: RuleDirectory = try #require(path.directory)
        let found: RequestedBucket? = directory.bucket(rule: Array(rule.utf8).span.bytes, key: bytes.span.bytes)
        let bucket: RequestedBucket = try #require(found)
        if let decision = path.decide(bucket, cost: 1, drift: directory.drift, now: path.clock()) {
            return decision
        }
        return await withCheckedContinuation { continuation in
            driver.submit([PendingRequest(bucket: bucket, key: bytes, cost: 1, number: 1)], to: Sink(continuation))
        }
    }

    private final class Sink: DecisionSink {
        private let continuation: CheckedContinuation<MillraceLimiterCore.Decision, Never>

        init(_ continuation: CheckedContinuation<MillraceLimiterCore.Decision, Never>) {
            self.continuation = continuation
        }

        func deliver(_ decisions: [(number: UInt64, decision: MillraceLimiterCore.Decision)]) {
            continuation.resume(returning: decisions[0].decision)
        }
    }
}

extension SystemTests {
    @Test("Two clients and a node's own callers together get exactly a busy key's quota")
    func aQuotaIsExact() async throws {
        let fast = try Limit(tokens: 1_000_000, per: second, burst: 1_000_000)
        let rules: [Rule] = try [rule("quota", quota: 6_000), rule("both", quota: 6_000, rate: fast)].map {
            try $0.lending()
        }
        try await TestCluster.with(rules) { cluster in
            try await withClient(of: cluster) { first in
                try await withClient(of: cluster) { other in
                    for name in ["quota", "both"] {
                        var (admitted, local): (Int, Int) = (0, 0)
                        // It ends with a refusal until the window's end: no holder has tokens that may come back.
                        let isUsedUp: Bool = try await eventually {
                            for client in [first, other] {
                                admitted += try await admissions {
                                    try await client.tryAcquire(name, key: "k").isAllowed
                                }
                                for _ in 0..<20 where try client.tryAcquireNow(name, key: "k")?.isAllowed == true {
                                    local += 1
                                }
                            }
                            let node: Node = cluster.nodes[1]
                            admitted += try await admissions { try await node.decide(name, key: "k").isAllowed }
                            let last: MillraceLimiterCore.Decision = try await node.decide(name, key: "k")
                            if last.isAllowed { admitted += 1 }
                            return last.retryAfter > 3_600 * second
                        }
                        #expect(isUsedUp && admitted + local == 6_000, "\(name): \(admitted) + \(local)")
                        #expect(local > 0, "\(name): no client has had an allowance")
                        #expect(try await first.keyState(name, key: "k").limits.last?.used == 6_000)
                    }
                }
            }
        }
    }

    @Test("Each call works with quotas and plans")
    func callsWithQuotas() async throws {
        let slow = try Limit(tokens: 1, per: 3_600 * second, burst: 1_000)
        let rules: [Rule] = [
            try rule("api", quota: 10, rate: slow, plans: plans(pro: 100)), try rule("one", quota: 1),
            try rule("brief", quota: 1, per: .duration(second / 2)),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                try await namesPlans(client)
                try await givesBack(client)
                // The second call has to wait for the next window, unless the machine is very slow.
                for _ in 0..<2 { #expect(try await client.acquire("brief", key: "k", within: .seconds(60)).isAllowed) }
                #expect(try await client.acquire("one", key: "w", within: .seconds(60)).isAllowed)
                let refusal: MillraceClient.Decision = try await client.acquire("one", key: "w", within: .seconds(600))
                #expect(refusal.outcome == .limited && refusal.retryAfter ?? .zero > .seconds(80_000))
            }
        }
    }

    private func namesPlans(_ client: MillraceClient) async throws {
        let own: MillraceClient.Decision = try await client.tryAcquire("api", key: "a", cost: 10)
        #expect(own.isAllowed && own.plan == nil && own.limit == 10 && own.remaining == 0)
        #expect(own.limits?.map(\.kind) == [.rate, .quota] && own.limits?.map(\.remaining) == [990, 0])
        #expect(try await client.tryAcquire("api", key: "a").outcome == .limited)
        // Another plan keeps the usage.
        let pro: MillraceClient.Decision = try await client.bucket("api", key: "a", plan: "pro").tryAcquire()
        #expect(pro.isAllowed && pro.plan == "pro" && pro.limit == 100 && pro.remaining == 89)
        #expect(try await client.peek("api", key: "a", plan: "pro").limit == 100)
        let staff: MillraceClient.Decision = try await client.tryAcquire("api", key: "a", plan: "staff", cost: 5_000)
        #expect(staff.isAllowed && staff.limits == [])
        let tooDear: MillraceClient.Decision = try await client.tryAcquire("api", key: "b", cost: 11)
        #expect(tooDear.outcome == .limited && tooDear.retryAfter == nil)
        #expect(await code { _ = try await client.tryAcquire("api", key: "a", plan: "gold") } == .unknownPlan)
        #expect(await code { _ = try await client.bucket("one", key: "a", plan: "pro").peek() } == .unknownPlan)
        #expect(await code { _ = try await client.tryAcquire("one", key: "a", cost: 2) } == .costAboveBurst)
    }

    private func givesBack(_ client: MillraceClient) async throws {
        func comesTo(_ used: Int, key: String) async throws -> Bool {
            try await eventually { try await client.keyState("api", key: key, plan: "pro").limits.last?.used == used }
        }
        let result = try await client.reserve("api", key: "r", plan: "pro", cost: 80, for: .seconds(600))
        guard case .reserved(let reservation) = result else { throw CancellationError() }
        #expect(try await client.tryAcquire("api", key: "r", plan: "pro", cost: 30).outcome == .limited)
        try reservation.commit(25)
        #expect(try await comesTo(25, key: "r"))
        // A charge may exceed the quota.
        guard case .charged(let debt) = try await client.charge("api", key: "r", plan: "pro", cost: 90) else {
            throw CancellationError()
        }
        #expect(try await comesTo(115, key: "r") && debt > .seconds(80_000))
        #expect(try await client.tryAcquire("api", key: "r", plan: "pro").outcome == .limited)
        // Of several permits, a refused request takes none.
        let permits: [MillraceClient.Permit] = [.init("api", key: "p", plan: "pro", cost: 20), .init("one", key: "p")]
        #expect(try await client.acquireAll(permits).isAllowed)
        let refusal: MillraceClient.Decision = try await client.acquireAll(permits)
        #expect(refusal.outcome == .limited && refusal.rule == "one")
        #expect(try await comesTo(20, key: "p"))
    }
}
