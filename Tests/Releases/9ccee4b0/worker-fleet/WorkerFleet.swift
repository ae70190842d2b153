// Workers that share two services. However many you start, together they make ten calls a second to a partner, and use
// a renderer that can do twenty things at once.
//
//     swift run -c release millrace dev --rules docs/examples/worker-fleet/rules.yaml
//     swift run -c release worker-fleet 40          # forty jobs
//     swift run -c release worker-fleet 40          # in another terminal, at the same time

import Foundation
import HTTPTypes
import Logging
import MillraceClient
import MillraceOutgoing
import MillraceThrottled
import ServiceLifecycle

@main
struct WorkerFleet {
    static func main() async {
        do { try await run() } catch {
            // The cluster is away, or there is no such rule: the error says what to do.
            print("worker-fleet: \(error)")
            exit(1)
        }
    }

    static func run() async throws {
        var logger = Logger(label: "worker-fleet")
        logger.logLevel = .notice
        let jobs = CommandLine.arguments.dropFirst().first.flatMap { Int($0) } ?? 20
        let nodes =
            ProcessInfo.processInfo.environment["MILLRACE_NODES"] ?? "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203"
        let client = try MillraceClient(
            .init(nodes: .list(nodes.split(separator: ",").map(String.init))), logger: logger)
        let workers = Workers(client: client, jobs: jobs)
        try await ServiceGroup(
            configuration: .init(
                services: [
                    .init(service: client),
                    .init(service: workers, successTerminationBehavior: .gracefullyShutdownGroup),
                ], logger: logger)
        ).run()
    }
}

struct Workers: Service {
    let client: MillraceClient
    let jobs: Int

    func run() async throws {
        // A call waits for its turn for up to a second. If that is too short, the job is put off.
        let partner = OutgoingLimiter(client, rule: "partner", key: .shared("api-key-1"), maximumWait: .seconds(1))
        let later = ReplayQueue<Int>(capacity: 1_000, whenFull: .refuse)
        let clock = ContinuousClock()
        let start = clock.now

        try await withThrowingTaskGroup(of: Void.self) { group in
            for job in 1...max(1, jobs) {
                group.addTask {
                    do {
                        try await Workers.call(partner, job)
                    } catch is OutgoingLimiter.Refused {
                        // The quota is used up for now.
                        try later.put(job)
                    }
                }
            }
            try await group.waitForAll()
        }
        print("\(jobs - later.count) calls in the first \(start.duration(to: clock.now)), \(later.count) put off")

        later.finish()
        let budget = RetryBudget(ratio: 1, reserve: 1_000)
        for await job in later {
            try await retrying(limits: .init(attempts: 100, time: .seconds(300)), budget: budget) { _ in
                do {
                    try await Workers.call(partner, job)
                    return .done(())
                } catch let refused as OutgoingLimiter.Refused {
                    return .again(after: refused.retryAfter)
                }
            }
        }
        print("all \(jobs) calls after \(start.duration(to: clock.now))")

        // A task has one of the twenty slots while it renders, and waits for one before.
        let slots = try await withThrowingTaskGroup { [client] group in
            for _ in 1...max(1, jobs) {
                group.addTask {
                    try await client.withSlot("renderer", key: "gpu") { slot in
                        try await Task.sleep(for: .milliseconds(200))
                        return slot.number
                    }
                }
            }
            return try await group.reduce(into: Set<Int>()) { $0.insert($1) }
        }
        print("\(jobs) pictures, rendered in \(slots.count) of the twenty slots")
    }

    /// Calls the third party. In this example the call only takes a moment.
    static func call(_ partner: OutgoingLimiter, _ job: Int) async throws {
        let request = HTTPRequest(method: .get, scheme: "https", authority: "partner.example", path: "/jobs/\(job)")
        _ = try await partner.send(request) { _ in
            try await Task.sleep(for: .milliseconds(20))
            return (HTTPResponse(status: .ok), ())
        }
    }
}
