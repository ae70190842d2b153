import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench backup`: the times of a backup and a restore, and what they cost a cluster that serves.
    struct Backups: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "backup", abstract: "Back up, purge and restore millions of customers.",
            discussion: """
                Three nodes get customers with a rate and a monthly quota. Then the leader makes a backup, and another \
                one behind 40 requests that nobody reads, and the nodes purge their logs. Meanwhile a probe at each node \
                makes a billed call every 5 ms. At last a new node starts from the backup.
                """)

        @Option(help: "The number of customers, in millions.")
        var millions: Double = 5

        func validate() throws {
            guard (0.001...10).contains(millions) else { throw ValidationError("--millions must be from 0.001 to 10") }
        }

        private static let memory: [String] = ["--key-memory", "8GiB"]

        func run() async throws {
            try await withExitCodes {
                try await BenchProcesses.with { processes in
                    let file: String = try await backUp(in: processes)
                    try restore(file, in: processes)
                }
            }
        }

        /// Returns the file of a backup.
        private func backUp(in processes: BenchProcesses) async throws -> String {
            let rules: URL = processes.folder.appending(path: "rules.yaml")
            try "rules: [{name: probe, quota: 1000000000/month}, {name: api, rate: 10/day, quota: 1000/month}]"
                .write(to: rules, atomically: false, encoding: .utf8)
            let nodes = try NodeProcesses(
                program("millrace"), in: processes, options: ["--rules", rules.path] + Self.memory)
            defer { for process in nodes.processes.values { process.kill() } }
            try await nodes.settled()
            let callers = PileCallers(respPorts: (1...3).map(nodes.respPort), httpPorts: (1...3).map(nodes.httpPort))
            try callers.wait("the rules") { try callers.acquire(1, at: 0) { _ in ["probe", "first"] } == 1 }
            Bench.progress.advance("adding customers")
            say("  \(try callers.acquire(Int(millions * 1e6)) { ["api", "key-\($0)"] }) customers")

            let leader: Int = try await nodes.settled().leader!
            let (port, file): (Int, String) = (nodes.httpPort(of: leader), processes.folder.path + "/backup")
            func measure(_ what: String, _ arguments: String...) throws {
                try self.measure(what, at: leader, of: nodes) {
                    try Self.run(arguments + ["--http", "127.0.0.1:\(port)"], in: processes)
                }
            }
            try measure("backup", "backup", file)
            try Self.withUnreadBackups(40, at: port) { try measure("behind 40 unread ones", "backup", file + "-2") }
            try measure("log purge", "log", "purge")
            return file
        }

        private static func withUnreadBackups(_ count: Int, at port: Int, _ body: () throws -> Void) throws {
            guard count > 0 else { return try body() }
            let reader = try LatencyProbe(port: port)
            try reader.write(Array("GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
            try withUnreadBackups(count - 1, at: port, body)
            _ = consume reader
        }

        private func measure(_ what: String, at node: Int, of nodes: NodeProcesses, _ work: () throws -> Void) throws {
            Bench.progress.advance(what)
            let process: Process = nodes.processes[node]!
            func term() -> UInt64 { (1...3).compactMap { nodes.status(of: $0)?.term }.max() ?? 0 }
            let (firstTerm, before): (UInt64, Double) = (term(), try process.memory().now)
            // This lets the peak begin again.
            try "5".write(toFile: "/proc/\(process.processIdentifier)/clear_refs", atomically: false, encoding: .utf8)
            let probes: [DelayWatch] = (1...3).map { .ofCalls(under: "probe", port: nodes.respPort(of: $0)) }
            let seconds: Double = try ContinuousClock().measure(work) / .seconds(1)
            let longest: Double = probes.map { $0.stop() }.max()!
            let figures = String(
                format: "%.1f s    longest wait %.0f ms    memory %.0f MB before, %.0f MB at the peak", seconds,
                longest, before / 1e6, try process.memory().peak / 1e6)
            say("  \(what): \(figures)    elections \(term() - firstTerm)")
        }

        private func restore(_ file: String, in processes: BenchProcesses) throws {
            Bench.progress.advance("restore")
            let (address, port): (String, Int) = try ("127.0.0.1:\(processes.freePort())", processes.freePort())
            let node: [String] = ["--node", "1", "--data", processes.folder.path + "/restored"]
            let start: ContinuousClock.Instant = .now
            try Self.run(["restore", file, "--address", address] + node, in: processes)
            let restored: ContinuousClock.Instant = .now
            let ports: [String] = ["--http", "127.0.0.1:\(port)", "--resp", "127.0.0.1:\(try processes.freePort())"]
            _ = try processes.start(
                program("millrace"), ["serve", "--cluster", "1=\(address)"] + node + ports + Self.memory)
            try PileCallers(respPorts: [], httpPorts: []).wait("the restored node") {
                (try? LatencyProbe(port: port).call("GET /readyz").status) == 200
            }
            let bytes: Int = try FileManager.default.attributesOfItem(atPath: file)[.size] as? Int ?? 0
            say(
                String(
                    format: "  restore of %.0f MB: %.1f s, and %.1f s until its node is ready", Double(bytes) / 1e6,
                    (restored - start) / .seconds(1), (.now - restored) / .seconds(1)))
        }

        private static func run(_ arguments: [String], in processes: BenchProcesses) throws {
            let command: Process = try processes.start(program("millrace"), arguments)
            command.waitUntilExit()
            guard command.terminationStatus != 0 else { return }
            throw StartFailure(.failed, "'millrace \(arguments[0])' has ended with code \(command.terminationStatus)")
        }
    }
}
