import MillraceClient
import MillraceThrottled
import Synchronization
import Testing

/// Bandwidth as a rate: bytes are tokens.
struct BandwidthTests {
    /// Writes down what was paid, and admits up to a total.
    private final class Meter: RateLimiting {
        private let state: Mutex<(paid: [Int], left: Int)>

        init(_ total: Int) { state = Mutex(([], total)) }

        var paid: [Int] { state.withLock { $0.paid } }

        func tryAcquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision { .limited(by: rule, limit: 1, retryAfter: .zero) }

        func acquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
        ) async throws -> MillraceClient.Decision {
            state.withLock { state in
                guard cost <= state.left else { return .unavailable(rule, limit: 1) }
                state.left -= cost
                state.paid.append(cost)
                return .allowed(by: rule, limit: 1, remaining: state.left)
            }
        }
    }

    @Test func eachByteCostsAToken() async throws {
        let meter = Meter(100)
        for size in [3, 0, 25, 10] { try await meter.pace("bandwidth", key: "a", bytes: size, part: 10) }
        #expect(meter.paid == [3, 10, 10, 5, 10])
    }

    @Test func withoutTheClusterItThrows() async throws {
        let meter = Meter(5)
        try await meter.pace("bandwidth", key: "a", bytes: 3)
        let error = await #expect(throws: MillraceClientError.self) {
            try await meter.pace("bandwidth", key: "a", bytes: 4)
        }
        #expect(error?.code == .notAvailable && meter.paid == [3])
    }
}
