import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceClient

/// A client that shuts down leaves only those calls counted that it has admitted.
@Suite(.inRealTime) struct ShutdownBillTests {
    private func rules() throws -> [Rule] {
        [
            try rule("slow", quota: 50, rate: Limit(tokens: 1, per: 600 * second, burst: 1)),
            try rule("sold", quota: 100),
        ]
    }

    private func used(_ rule: String, key: String = "k", by client: MillraceClient) async throws -> Int? {
        try await client.keyState(rule, key: key).limits.last?.used
    }

    @Test func waitsEndAndComeBack() async throws {
        try await TestCluster.with(rules()) { cluster in
            let waiting = try await withClient(of: cluster) { (client) async throws in
                let tasks = (0..<4).map { _ in
                    Task { await code { _ = try await client.acquire("slow", key: "k", within: .seconds(3_600)) } }
                }
                try #require(await eventually { try await used("slow", by: client) == 4 })
                return tasks
            }
            var codes: [MillraceClientError.Code] = []
            for task in waiting { if let code = await task.value { codes.append(code) } }
            #expect(codes == [.stopped, .stopped, .stopped])
            #expect(try await withClient(of: cluster) { try await used("slow", by: $0) } == 1)
        }
    }

    @Test func callsUnderWayAreAnsweredOrNotCounted() async throws {
        try await TestCluster.with(rules()) { cluster in
            let calls = try await withClient(of: cluster) { (client) async throws in
                try await client.waitUntilReady()
                let tasks = (0..<40).map { i in Task { try await client.tryAcquire("sold", key: "k\(i)") } }
                _ = await tasks[0].result
                return tasks
            }
            try await withClient(of: cluster) { (client) async throws in
                for (i, call) in calls.enumerated() {
                    let isAllowed = (try? await call.value.isAllowed) == true
                    #expect(try await used("sold", key: "k\(i)", by: client) == (isAllowed ? 1 : 0))
                }
            }
        }
    }

    @Test func anOpenStreamIsBilledForItsProgress() async throws {
        try await TestCluster.with(rules()) { cluster in
            let open = try await withClient(of: cluster) { (client) async throws in
                let result = try await client.reserve(
                    "sold", key: "k", cost: 50, for: .seconds(600))
                guard case .reserved(let reservation) = result else { throw CancellationError() }
                try reservation.progress(12)
                return reservation
            }
            #expect(!open.isOpen)
            #expect(await code { try open.progress(13) } == .stopped)
            let billed: Int? = try await withClient(of: cluster) { try await used("sold", by: $0) }
            #expect(billed == 12)
        }
    }

    @Test func aCommitThatCannotCountThrows() async throws {
        try await TestCluster.with(rules()) { cluster in
            let open = try await withClient(of: cluster) { (client) async throws in
                func reserve(_ id: String) async throws -> MillraceClient.Reservation {
                    let result = try await client.reserve(
                        "sold", key: "k", cost: 50, for: .seconds(600), idempotencyKey: id)
                    guard case .reserved(let reservation) = result else { throw CancellationError() }
                    return reservation
                }
                try await reserve("a").commit(1)
                try #require(await eventually { try await used("sold", by: client) == 1 })
                #expect(await code { try await reserve("a").commit(5) } == .alreadySettled)
                return try await reserve("b")
            }
            #expect(await code { try open.commit(5) } == .stopped)
        }
    }
}
