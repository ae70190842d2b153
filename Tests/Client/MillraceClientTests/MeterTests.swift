import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceServer
import Synchronization
import TestSupport
import Testing

@testable import MillraceClient

/// Calls under a meter, with default settings.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct MeterTests {
    private func ids(in cluster: TestCluster) async -> Substring? {
        await cluster.nodes[0].metricsText().split(separator: "\n").first {
            $0.hasPrefix("millrace_idempotency_keys ")
        }?
        .split(separator: " ").last
    }

    @Test func aDroppedDecisionReleasesItsIDAndAKeptOneCanBeUndone() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000)]) { cluster in
            try await withClient(of: cluster) { client in
                let kept = try await client.tryAcquire("api", key: "k", cost: 100)
                for _ in 0..<100 {
                    #expect(try await client.tryAcquire("api", key: "k").isAllowed)
                    #expect(try client.tryAcquireNow("api", key: "k") == nil)
                }
                _ = try await client.acquireAll([.init("api", key: "k"), .init("api", key: "team")])
                _ = try await client.charge("api", key: "k", cost: 2)
                #expect(try await eventually { await ids(in: cluster) == "1" })
                #expect(try await kept.undo() == .undone)
                #expect(try await client.keyState("api", key: "k").limits.last?.used == 103)
            }
        }
    }

    @Test(arguments: [OnIsolation.share, .allow]) func callsHaveIDsUnderAnyOnIsolation(onIsolation: OnIsolation)
        async throws
    {
        let meter: Rule = try rule("api", 1_000, burst: 1_000, onIsolation: onIsolation)
            .with(quotas: rule("api", quota: 1_000).quotas)
        try await TestCluster.with(nodes: 1, [meter]) { cluster in
            try await withClient(of: cluster) { client in
                let kept = try await client.tryAcquire("api", key: "k", cost: 100)
                let bucket: RequestedBucket = try #require(client.lookup.bucket(rule: "api", key: "k")).0
                #expect(client.mayMakeID(for: bucket))
                #expect(try await kept.undo() == .undone)
                #expect(try await client.keyState("api", key: "k").limits.last?.used == 0)
            }
        }
    }

    @Test func aChargeWhoseTaskIsCancelledIsBilledOnce() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000)]) { cluster in
            try await withClient(of: cluster) { client in
                try await client.waitUntilReady()
                for i in 0..<20 {
                    let call = Task { try await client.charge("api", key: "k", cost: 3) }
                    if i > 0 { try await Task.sleep(for: .microseconds(25 * i)) }
                    call.cancel()
                    _ = await call.result
                }
                #expect(try await eventually { try await client.keyState("api", key: "k").limits.last?.used == 60 })
                #expect(try await eventually { try await client.driver.withRuntime { $0.waitingCount } == 0 })
                #expect(try await client.keyState("api", key: "k").limits.last?.used == 60)
            }
        }
    }

    @Test func onlyAReservationWithoutATimeIsRenewed() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000)]) { cluster in
            try await withClient(of: cluster) { client in
                func reserve(_ key: String, _ life: ReservationLife) async throws -> MillraceClient.Reservation? {
                    try await client.reserve(
                        [.init("api", key: key, cost: 800)], isList: false, priority: .normal, life: life, once: nil
                    ).reservation
                }
                func used(_ key: String) async throws -> Int? {
                    try await client.keyState("api", key: key).limits.last?.used
                }
                var renewed: MillraceClient.Reservation? = try await reserve("renewed", .renewed(first: .seconds(14)))
                let first = try await client.reserve("api", key: "job", cost: 9, for: .seconds(14), idempotencyKey: "j")
                let rerun = try await client.reserve("api", key: "job", cost: 9, idempotencyKey: "j")
                let named: MillraceClient.Reservation? = try await reserve("named", .named(.seconds(15)))
                #expect(try await eventually { try await used("named") == 0 })
                #expect(try await used("renewed") == 800 && renewed?.isOpen == true && named != nil)
                #expect(try await used("job") == 9 && first.reservation != nil)
                try rerun.reservation?.cancel()
                renewed = nil
                #expect(try await eventually { try await used("renewed") == 0 })

                let usual = try await client.reserve("api", key: "usual", cost: 5).reservation
                func renewals(after seconds: Int64) -> Int {
                    client.driver.renewals.withLock { $0.takeDue(now: client.path.clock() + seconds * second).count }
                }
                #expect(renewals(after: 10) == 1)
                try usual?.commit(2)
                #expect(renewals(after: 30) == 0)
            }
        }
    }

    @Test func aRuleThatLendsIsDecidedInTheProcess() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000_000).lending()]) { cluster in
            try await withClient(of: cluster) { client in
                let isLent = try await eventually {
                    for _ in 0..<20 { _ = try await client.tryAcquire("api", key: "k") }
                    return try client.tryAcquireNow("api", key: "k")?.isAllowed == true
                }
                #expect(isLent)
                #expect(await ids(in: cluster) == "0")
            }
        }
    }
}
