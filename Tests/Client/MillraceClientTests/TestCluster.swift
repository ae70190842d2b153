import Foundation
import Logging
import MillraceBasics
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillraceServer
import NIOCore
import NIOPosix
import ServiceLifecycle
import TestSupport

@testable import MillraceClient

let second: Int64 = 1_000_000_000

/// A cluster of real nodes in this process, with their logs in a temporary folder.
final class TestCluster {
    private(set) var nodes: [Node] = []
    let addresses: [String]
    private let members: [Member]
    private let folder: URL
    private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    /// What runs each node, in the order of `nodes`.
    private var running: [(services: ServiceGroup, task: Task<Void, any Error>)] = []

    /// In memory, if there is room. Each node begins with a segment of 16 MiB, and many clusters start together. Their
    /// syncs can then stall a shared disk for seconds, in which leases run out.
    private static let logs: URL = {
        let free = (try? FileManager.default.attributesOfFileSystem(forPath: "/dev/shm"))?[.systemFreeSize] as? NSNumber
        return free?.int64Value ?? 0 > 2 << 30
            ? URL(fileURLWithPath: "/dev/shm") : FileManager.default.temporaryDirectory
    }()

    /// Runs `body` with a cluster that has these rules, and always stops the cluster afterwards.
    static func with(
        nodes count: Int = 3, _ rules: [Rule] = [], options change: (inout NodeOptions) -> Void = { _ in },
        _ body: (TestCluster) async throws -> Void
    ) async throws {
        let cluster = try await TestCluster(nodes: count, rules, change)
        do {
            try await body(cluster)
        } catch {
            await cluster.stop()
            throw error
        }
        await cluster.stop()
    }

    private init(nodes count: Int, _ rules: [Rule], _ change: (inout NodeOptions) -> Void) async throws {
        folder = TestCluster.logs.appendingPathComponent("millrace-client-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let all = try FreePorts.take(2 * count)
        let (ports, clientPorts) = (all.prefix(count), all.suffix(count))
        members = ports.enumerated().map { Member(id: UInt32($0 + 1), address: Address(host: "127.0.0.1", port: $1)) }
        addresses = clientPorts.map { "127.0.0.1:\($0)" }
        for (member, clientPort) in zip(members, clientPorts) {
            var options = try NodeOptions(
                node: member.id, members: members, dataFolder: folder.appendingPathComponent("\(member.id)").path)
            // The machine may be busy, and a slow node should not count as dead.
            options.timescale = 300
            options.clients = Address(host: "127.0.0.1", port: clientPort)
            change(&options)
            let node = try Node(options, group: group, logger: quiet) { fatalError("\($0)") }
            let services = ServiceGroup(services: [node], logger: quiet)
            nodes.append(node)
            running.append((services, Task { try await services.run() }))
        }
        do {
            // If one node fails, the others wait for it for ever.
            try await withThrowingTaskGroup { tasks in
                for (node, (_, task)) in zip(nodes, running) {
                    tasks.addTask {
                        if await node.waitUntilReady() { return }
                        if !Task.isCancelled { try await task.value }
                        throw CancellationError()
                    }
                }
                for try await _ in tasks {}
            }
            if !rules.isEmpty { try await put(rules) }
        } catch {
            await stop()
            throw error
        }
    }

    /// Applies rules, and tries again if the leader has just changed.
    func put(_ rules: [Rule]) async throws {
        for _ in 0..<20 {
            if (try? await nodes[0].apply(rules, by: "test", force: true)) != nil { break }
            try await Task.sleep(for: .milliseconds(200))
        }
        for node in nodes {
            let isKnown = try await eventually {
                let known = await node.rules().map(\.rule)
                return rules.allSatisfy { known.contains($0) }
            }
            guard isKnown else { throw CancellationError() }
        }
    }

    /// Stops one node for good.
    func stopNode(_ i: Int) async {
        await running[i].services.triggerGracefulShutdown()
        _ = await running[i].task.result
    }

    private func stop() async {
        // One by one, the last node would wait in vain for a majority.
        for (services, _) in running { await services.triggerGracefulShutdown() }
        for (_, task) in running { _ = await task.result }
        try? await group.shutdownGracefully()
        try? FileManager.default.removeItem(at: folder)
    }
}

let quiet: Logger = {
    var logger = Logger(label: "test")
    logger.logLevel = .critical
    return logger
}()

/// Runs `body` with a running client, and shuts it down afterwards.
func withClient<Result>(
    of cluster: TestCluster, _ change: (inout MillraceClient.Configuration) -> Void = { _ in },
    _ body: (MillraceClient) async throws -> Result
) async throws -> Result {
    var configuration = MillraceClient.Configuration(nodes: .list(cluster.addresses))
    configuration.startTimeout = .seconds(20)
    // The machine may be busy. A client that left a slow node would repeat its requests.
    configuration.requestTimeout = .seconds(8)
    configuration.silence = .seconds(8)
    configuration.shutdownTimeout = .seconds(8)
    configuration.capacity = 4_096
    change(&configuration)
    let client = try MillraceClient(configuration, logger: quiet)
    let running = Task { try await client.run() }
    do {
        let result = try await body(client)
        running.cancel()
        _ = await running.result
        return result
    } catch {
        running.cancel()
        _ = await running.result
        throw error
    }
}

func rule(
    _ name: String, _ tokens: Int64, per period: Int64 = second, burst: Int64, onLimit: OnLimit = .reject,
    onIsolation: OnIsolation = .deny
) throws -> Rule {
    try Rule(
        name: name, limit: Limit(tokens: tokens, per: period, burst: burst), onLimit: onLimit, onIsolation: onIsolation)
}

/// Checks every 10 ms whether `condition` holds; false if it does not within a minute.
func eventually(_ condition: () async throws -> Bool) async throws -> Bool {
    let deadline = ContinuousClock.now + .seconds(60)
    while ContinuousClock.now < deadline {
        if try await condition() { return true }
        try await Task.sleep(for: .milliseconds(10))
    }
    return false
}
