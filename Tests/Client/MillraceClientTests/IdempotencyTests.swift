import MillraceLimiterCore
import Synchronization
import Testing

@testable import MillraceClient

extension SystemTests {
    @Test func aRepeatWithPermitsWaitsForTheTurnOfItsCall() async throws {
        try await TestCluster.with(nodes: 1, [try rule("api", 1, burst: 1, onLimit: .delay(900 * second))]) { cluster in
            try await withClient(of: cluster) { client in
                _ = try await client.charge("api", key: "k", cost: 600)
                // With a wait of its own, a call returns without waiting.
                let first = try await client.ask(
                    "api", key: "k", plan: nil, cost: 1, maximumWait: 900 * second, id: CallIdentity("a"))
                try #require(first.isAllowed)
                let repeated = Task { try await client.acquireAll([.init("api", key: "k")], idempotencyKey: "a") }
                try await Task.sleep(for: .milliseconds(500))
                repeated.cancel()
                await #expect(throws: CancellationError.self) { try await repeated.value }
            }
        }
    }

    @Test func aRepeatPassesAlthoughItsPlanIsGone() async throws {
        let plans = [try Plan(name: "pro", quotas: [Quota(tokens: 20, per: longWindow)])]
        try await TestCluster.with(nodes: 1, [try rule("api", quota: 10, plans: plans)]) { cluster in
            try await withClient(of: cluster) { client in
                // A reservation that is dropped is cancelled, and its repeat would be a new call.
                var open: [MillraceClient.ReserveResult] = []
                func codes(as id: String) async -> [MillraceClientError.Code?] {
                    [
                        await code {
                            _ = try await client.tryAcquire("api", key: "k", plan: "pro", idempotencyKey: id + "1")
                        },
                        await code {
                            _ = try await client.acquireAll(
                                [.init("api", key: "k", plan: "pro")], idempotencyKey: id + "2")
                        },
                        await code {
                            _ = try await client.charge("api", key: "k", plan: "pro", cost: 1, idempotencyKey: id + "3")
                        },
                        await code {
                            open.append(
                                try await client.reserve(
                                    "api", key: "r", plan: "pro", cost: 1, for: .seconds(9), idempotencyKey: id + "4"))
                        },
                    ]
                }
                #expect(await codes(as: "a") == [nil, nil, nil, nil])
                try await cluster.put([try rule("api", quota: 10)])
                #expect(
                    try await eventually {
                        await code { _ = try await client.peek("api", key: "k", plan: "pro") } != nil
                    })
                #expect(await codes(as: "a") == [nil, nil, nil, nil])
                #expect(await codes(as: "b") == Array(repeating: .unknownPlan, count: 4))
                #expect(try await client.keyState("api", key: "k").limits.map(\.used) == [3])
                #expect(open.count == 2)
            }
        }
    }

    @Test("Calls with an id count once, and credits pay for a cost above the quota")
    func idsAndCredits() async throws {
        try await TestCluster.with(nodes: 1, [try rule("api", quota: 10)]) { cluster in
            try await withClient(of: cluster) { client in
                #expect(
                    await code { _ = try await client.acquireAll([.init("api", key: "k", cost: 30)]) }
                        == .costAboveBurst)
                #expect(
                    await code { _ = try await client.reserve("api", key: "k", cost: 30, for: .seconds(9)) }
                        == .costAboveBurst)
                var held: [MillraceClient.Reservation] = []
                for isRepeat in [false, true] {
                    try await client.reset("api", key: "k", idempotencyKey: "a")
                    try await client.grant("api", key: "k", tokens: 100, lasting: true, idempotencyKey: "b")
                    let decision = try await client.tryAcquire("api", key: "k", cost: 30, idempotencyKey: "c")
                    #expect(decision.isAllowed && decision.isReplayed == isRepeat)
                    _ = try await client.charge("api", key: "k", cost: 5, idempotencyKey: "d")
                    _ = try await client.acquireAll([.init("api", key: "k")], idempotencyKey: "e")
                    let result = try await client.reserve(
                        "api", key: "k", cost: 20, for: .seconds(600), idempotencyKey: "f")
                    if case .reserved(let reservation) = result { held.append(reservation) }
                }
                try #require(held.count == 2)
                try held[1].commit(4)
                #expect(try await eventually { try await client.keyState("api", key: "k").credits == 70 })
                #expect(
                    try await client.keyState("api", key: "k").limits.map { [$0.used, $0.fromCredits] } == [[40, 30]])
                let state = try await client.keyState("api", key: "k").limits[0]
                #expect(state.limit == 110 && state.remaining == 70 && state.credits == 70)
                let look = try await client.peek("api", key: "k")
                #expect(look.limit == 110 && look.limits?.map(\.limit) == [110])
                #expect(held[0].cost == 20)
                for (id, expected): (String, MillraceClientError.Code) in [
                    ("c", .idempotencyKeyReused), ("", .invalidKey),
                ] {
                    #expect(
                        await code { _ = try await client.tryAcquire("api", key: "k", idempotencyKey: id) } == expected)
                    #expect(
                        await code { try await client.grant("api", key: "k", tokens: 1, idempotencyKey: id) }
                            == expected)
                }
            }
        }
    }

    @Test("The client repeats a call only with its id, and drops its own id only if no copy can count")
    func ownRepeats() async throws {
        let client = try MillraceClient(.init(nodes: .list(["127.0.0.1:1"])), logger: quiet)
        func ids(_ script: MillraceClient.Attempt<Int>..., moves: Bool = false) async throws -> [IdempotencyKey?] {
            var ids: [IdempotencyKey?] = []
            _ = try await client.once(by: nil, makesID: true) { id in
                ids.append(id?.key)
                if moves { client.driver.connections.withLock { $0 += 1 } }
                return script[min(ids.count, script.count) - 1]
            }
            return ids
        }
        #expect(try await ids(.unknown(0)) == [nil])
        client.driver.connections.withLock { $0 = 1 }
        let repeated: [IdempotencyKey?] = try await ids(.unknown(0), .notTaken(0), .answered(0))
        #expect(repeated.count == 3 && Set(repeated).count == 1 && repeated[0] != nil)
        #expect(try await ids(.notTaken(0), .unknown(0)).map { $0 != nil } == [true, false])
        #expect(try await ids(.notTaken(0), moves: true).map { $0 != nil } == [true])
    }
}
