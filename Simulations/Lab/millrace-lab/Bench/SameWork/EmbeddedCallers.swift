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
        let times: [Duration] = try await withThrowingTaskGroup(of: [Duration].self) { group in
            for _ in 0..<load.callers {
                group.addTask { try await keepCalling(client, until: start + .seconds(seconds)) }
            }
            var all: [Duration] = []
            for try await own in group { all += own }
            return all
        }
        return Entrant.Round(times: times, depth: 1, since: start, ticks: startTicks)
    }

    private func keepCalling(_ client: MillraceClient, until end: ContinuousClock.Instant) async throws -> [Duration] {
        let (caller, count): (String, Int) = (UUID().uuidString, CallerLoad.customers)
        var times: [Duration] = []
        repeat {
            let key: String = customers + String(Int.random(in: count..<2 * count)).dropFirst()
            let sent: ContinuousClock.Instant = .now
            let decision = try await client.tryAcquire("billed", key: key, idempotencyKey: "\(caller)-\(times.count)")
            guard decision.isAllowed else {
                throw StartFailure(.failed, "Millrace has not admitted a call: \(decision)")
            }
            times.append(sent.duration(to: .now))
        } while ContinuousClock.now < end
        return times
    }
}
