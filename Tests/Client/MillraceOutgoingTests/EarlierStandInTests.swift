import MillraceClient
import Testing

/// Stand-ins work whether they implement the methods with a priority or those without.
@Suite struct EarlierStandInTests {
    @available(*, deprecated)
    private struct WithoutPriority: RateLimiting {
        func tryAcquire(_ rule: String, key: String, cost: Int) async throws -> MillraceClient.Decision {
            .allowed(by: rule, limit: 10, remaining: cost)
        }

        func acquire(
            _ rule: String, key: String, cost: Int, within time: Duration
        ) async throws -> MillraceClient.Decision {
            .limited(by: rule, limit: 10, retryAfter: time)
        }
    }

    private struct WithPriority: RateLimiting {
        func tryAcquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision {
            .allowed(by: rule, limit: 10, remaining: cost)
        }

        func acquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
        ) async throws -> MillraceClient.Decision {
            .limited(by: rule, limit: 10, retryAfter: time)
        }
    }

    /// Swift Testing refuses deprecated tests, so the deprecated type is reached through a protocol.
    private protocol Source {
        static var limiters: [any RateLimiting] { get }
    }

    private enum Both: Source {
        @available(*, deprecated)
        static var limiters: [any RateLimiting] { [WithoutPriority(), WithPriority()] }
    }

    @Test func eachMethodReachesTheStandIn() async throws {
        let source: any Source.Type = Both.self
        for limiter in source.limiters {
            #expect(try await limiter.tryAcquire("api", key: "k", cost: 3).remaining == 3)
            #expect(try await limiter.tryAcquire("api", key: "k", cost: 4, priority: .critical).remaining == 4)
            #expect(try await limiter.acquire("api", key: "k", cost: 1, within: .seconds(2)).retryAfter == .seconds(2))
            let waited = try await limiter.acquire("api", key: "k", cost: 1, priority: .normal, within: .seconds(3))
            #expect(waited.retryAfter == .seconds(3))
        }
    }
}
