// Not an example of the release: it uses what a list of declarations cannot check, such as conformances and overloads.

import MillraceClient
import MillraceOutgoing
import MillraceThrottled

struct StandIn: RateLimiting {
    func tryAcquire(_ rule: String, key: String, cost: Int) async throws -> MillraceClient.Decision {
        .allowed(by: rule, limit: 10, remaining: 9)
    }

    func acquire(
        _ rule: String, key: String, cost: Int, within time: Duration
    ) async throws -> MillraceClient.Decision { try await tryAcquire(rule, key: key, cost: cost) }
}

protocol OwnLimiter {
    func tryAcquireNow(_ rule: String, key: String, cost: Int) throws -> MillraceClient.Decision?
    func tryAcquire(_ rule: String, key: String, cost: Int) async throws -> MillraceClient.Decision
}

extension MillraceClient: OwnLimiter {}

func use(_ client: MillraceClient, _ limiter: any RateLimiting) async throws {
    var configuration = MillraceClient.Configuration(nodes: .list([]))
    configuration.patience = .seconds(1)
    configuration.mostReservations = MillraceClient.mostPermits
    if case .list(let addresses) = configuration.nodes { print(addresses.joined()) }

    _ = try client.tryAcquireNow("api", key: "k")
    _ = try await client.tryAcquire("api", key: "k", cost: 2)
    _ = try await client.acquire("api", key: "k", within: .seconds(1))
    _ = try await limiter.tryAcquire("api", key: "k", cost: 1)
    _ = try await limiter.acquire("api", key: "k", cost: 1, within: .seconds(1))
    var bucket = client.bucket("api", key: "k")
    _ = try await bucket.tryAcquire()

    _ = OutgoingLimiter(StandIn(), rule: "api", key: .host)
    _ = OutgoingLimiter(StandIn(), rule: "api", key: .host, patience: OutgoingLimiter.longestPause)
    _ = [Backoff(), Backoff(base: .seconds(1)), Backoff(most: .seconds(1))].map(\.most)
    _ = Batcher<Int, Int>(most: 10, within: .seconds(1)) { $0 }
    _ = ReplayQueue<[UInt8]>.Spill(path: "spill", mostBytes: 1_024, encode: { $0 }, decode: { $0 })
}
