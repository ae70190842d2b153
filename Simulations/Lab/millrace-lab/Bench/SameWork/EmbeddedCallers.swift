import Foundation
import Logging
import MillraceClient
import MillraceServer
import NIOCore
import NIOPosix

/// Tasks of this process that make billed calls through one embedded client.
struct EmbeddedCallers: Sendable {
    let addresses: [String]
    /// The beginning of the customers' names.
    let customers: String
    let load: CallerLoad

    func run(seconds: Double) throws -> Entrant.Round {
        try MultiThreadedEventLoopGroup.singleton.next().makeFutureWithTask { try await measure(seconds) }.wait()
    }

    private func measure(_ seconds: Double) async throws -> Entrant.Round {
        var logger = Logger(label: "same-work")
        logger.logLevel = .critical
        let client = try MillraceClient(MillraceClient.Configuration(nodes: .list(addresses)), logger: logger)
        let running = Task { try await client.run() }
        defer { running.cancel() }
        try await client.waitUntilReady()
        let (start, startTicks): (ContinuousClock.Instant, Int) = (.now, Int(clock()))
        let calls: Int = try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<load.callers {
                group.addTask { try await keepCalling(client, until: start + .seconds(seconds)) }
            }
            return try await group.reduce(0, +)
        }
        return Entrant.Round(calls: calls, since: start, ticks: startTicks)
    }

    private func keepCalling(_ client: MillraceClient, until end: ContinuousClock.Instant) async throws -> Int {
        let (caller, count): (String, Int) = (UUID().uuidString, CallerLoad.customers)
        var calls: Int = 0
        repeat {
            let key: String = customers + String(Int.random(in: count..<2 * count)).dropFirst()
            let decision = try await client.tryAcquire("billed", key: key, idempotencyKey: "\(caller)-\(calls)")
            guard decision.isAllowed else {
                throw StartFailure(.failed, "Millrace has not admitted a call: \(decision)")
            }
            calls += 1
        } while ContinuousClock.now < end
        return calls
    }
}
