import Crypto
import Foundation
import Logging
import MillraceBasics
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import NIOPosix
import ServiceLifecycle

/// Three nodes in this process, for a measurement.
struct BenchCluster {
    let nodes: [Node]
    let group: MultiThreadedEventLoopGroup
    private let folder: URL
    private let running: Task<Void, any Error>
    let respPorts: [Int]
    let httpPorts: [Int]
    let grpcPorts: [Int]

    /// - Parameter configure: changes the options of each node before it starts.
    static func start(
        nodes count: Int = 3, rules: String? = nil, configure: (inout NodeOptions) -> Void = { _ in }
    ) async throws -> BenchCluster {
        let folder: URL = try Leftovers.folder()
        var rulesFile: String?
        if let rules {
            rulesFile = folder.appendingPathComponent("rules.yaml").path
            try rules.write(toFile: rulesFile!, atomically: true, encoding: .utf8)
        }
        let members = (1...count).map { Member(id: UInt32($0), address: Address(host: "127.0.0.1", port: 17_100 + $0)) }
        let group = MultiThreadedEventLoopGroup(numberOfThreads: Node.frontEndThreads)
        var logger = Logger(label: "millrace")
        // A measurement ends its nodes abruptly. The resulting errors are expected.
        logger.logLevel = .critical
        var nodes: [Node] = []
        for member in members {
            var options = try NodeOptions(
                node: member.id, members: members, dataFolder: folder.appendingPathComponent("\(member.id)").path)
            options.resp = Address(host: "127.0.0.1", port: 16_380 + Int(member.id))
            options.http = Address(host: "127.0.0.1", port: 18_080 + Int(member.id))
            options.grpc = Address(host: "127.0.0.1", port: 19_080 + Int(member.id))
            options.rulesPaths = rulesFile.map { [$0] } ?? []
            options.keyMemory = KeyMemory.standard(nodes: count)
            configure(&options)
            nodes.append(
                try Node(options, group: group, logger: logger) { failure in
                    _ = fail(failure)
                    _exit(failure.code.exitCode)
                })
        }
        let services = ServiceGroup(services: nodes, logger: logger)
        let running = Task { try await services.run() }
        for node in nodes { _ = await node.waitUntilReady() }
        // The rules have to reach every node.
        try await Task.sleep(for: .milliseconds(500))
        return BenchCluster(
            nodes: nodes, group: group, folder: folder, running: running,
            respPorts: members.map { 16_380 + Int($0.id) },
            httpPorts: members.map { 18_080 + Int($0.id) }, grpcPorts: members.map { 19_080 + Int($0.id) })
    }

    func stop() async {
        // Stop without handing the ranges over, because nobody is left to take them.
        running.cancel()
        _ = await running.result
        try? await group.shutdownGracefully()
        try? FileManager.default.removeItem(at: folder)
    }
}

/// A redis-server of our own, without persistence, if one is installed.
final class BenchRedis {
    let port: Int
    private let process: Process

    /// GCRA as a Lua script: the reference for `CL.THROTTLE`, with the same five integers.
    static let script = """
        local burst, count, period, quantity = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[4])
        local t = redis.call('TIME')
        local now = t[1] * 1000000 + t[2]
        local interval = period * 1000000 / count
        local tolerance = interval * (burst + 1)
        local tat = tonumber(redis.call('GET', KEYS[1]) or now)
        if tat < now then tat = now end
        local new = tat + interval * quantity
        if new - tolerance > now then
          return {1, burst + 1, math.floor((tolerance - (tat - now)) / interval), math.ceil((new - tolerance - now) / 1000000), \
        math.ceil((tat - now) / 1000000)}
        end
        redis.call('SET', KEYS[1], string.format('%.0f', new), 'PX', math.ceil((new - now) / 1000) + 1)
        return {0, burst + 1, math.floor((tolerance - (new - now)) / interval), -1, math.ceil((new - now) / 1000000)}
        """

    /// The name by which `EVALSHA` calls the script.
    static let hash = Insecure.SHA1.hash(data: Array(script.utf8)).map {
        String($0 >> 4, radix: 16) + String($0 & 15, radix: 16)
    }
    .joined()

    init?(port: Int) {
        guard let program = InstalledProgram("redis-server") else { return nil }
        self.port = port
        process = Process()
        process.executableURL = program.url
        process.arguments = [
            "--port", String(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--daemonize", "no",
        ]
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        do { try Leftovers.start(process) } catch { return nil }
    }

    /// Redis keeps a script that it has seen, so that callers can send its hash.
    func loadScript(_ group: any EventLoopGroup) async throws {
        _ = try await LoadGenerator(port: port, connections: 1, pipeline: 1, framing: .lines(2)) { _ in
            respCommand(["SCRIPT", "LOAD", BenchRedis.script])
        }.rate(seconds: 0.1, group: group)
    }

    func stop() {
        process.kill()
    }
}

/// The bytes of a RESP command.
func respCommand(_ words: [String]) -> [UInt8] {
    Array(("*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()).utf8)
}

/// The median of the values.
func median(_ values: [Double]) -> Double {
    let sorted = values.sorted()
    return sorted.isEmpty ? .nan : sorted[sorted.count / 2]
}
