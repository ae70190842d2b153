import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceBasics
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput
import NIOPosix
import Synchronization

extension Bench {
    /// `millrace bench billing`: what idempotency keys, a second permit and exports cost.
    struct Billing: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Calls with ids or two permits against plain ones, and a large export against a small one.",
            discussion: "Each part starts three nodes. The calls go over HTTP, to a tenth of the keys.")

        @OptionGroup var load: Load

        @Option(help: "The keys of the large export. The small one has a tenth.")
        var keys: Int = 1_000_000

        func validate() throws {
            guard (100...10_000_000).contains(keys) else {
                throw ValidationError("--keys must be from 100 to 10000000")
            }
        }

        func run() async throws {
            try await withExitCodes {
                for part in [calls, exports] {
                    try await BenchProcesses.with { processes in
                        let nodes = try NodeProcesses(program("millrace"), in: processes)
                        try await nodes.settled()
                        try command(["rules", "apply"], file: "rules: [{name: bench, quota: 1000000/720h}]", at: nodes)
                        try store(0..<keys / 10, at: nodes)
                        try await part(nodes)
                    }
                }
            }
        }
    }
}

extension Bench.Billing {
    /// No two requests have the same id, so none is a replay.
    private static let sent = Atomic<UInt64>(0)

    private func calls(at nodes: NodeProcesses) async throws {
        let count = UInt64(keys / 10)
        func rate(hasIDs: Bool = false, hasTeam: Bool = false) async throws -> Double {
            try await LoadGenerator(
                port: nodes.httpPort(of: 1), connections: load.connections, pipeline: 1, framing: .http
            ) { _ in
                let number: UInt64 = Self.sent.add(1, ordering: .relaxed).newValue
                let user: UInt64 = SplitMix64.mix(number) % count
                let permit: String = #"{"rule":"bench","key":"user:\#(user)"}"#
                let body: String =
                    hasTeam ? #"{"permits":[\#(permit),{"rule":"bench","key":"team:\#(user / 10)"}]}"# : permit
                let id: String =
                    hasIDs ? "Idempotency-Key: 123e4567-e89b-12d3-a456-\(100_000_000_000 + number)\r\n" : ""
                let head: String = "POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\n\(id)"
                return Array("\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
            }.rate(seconds: load.seconds, group: MultiThreadedEventLoopGroup.singleton.next())
        }
        var (plain, withIDs, withTeams): ([Double], [Double], [Double]) = ([], [], [])
        for round in 0..<load.rounds {
            Bench.tell("calls", round: round, of: load.rounds)
            plain.append(try await rate())
            withIDs.append(try await rate(hasIDs: true))
            withTeams.append(try await rate(hasTeam: true))
        }
        Bench.row(
            "calls with ids, \(count) keys", Bench.perSecond(median(withIDs)),
            "without \(Bench.perSecond(median(plain)))", ratio: median(zip(withIDs, plain).map { $0 / $1 }),
            target: "0.7x")
        Bench.row(
            "calls for two permits, \(count) keys", Bench.perSecond(median(withTeams)),
            "for one \(Bench.perSecond(median(plain)))", ratio: median(zip(withTeams, plain).map { $0 / $1 }),
            target: "0.5x")
    }

    private func exports(at nodes: NodeProcesses) async throws {
        var elections: UInt64 = 0
        func term() -> UInt64 { (1...3).compactMap { nodes.status(of: $0)?.term }.max() ?? 0 }
        func seconds(for count: Int) throws -> Double {
            let before: UInt64 = term()
            defer { elections += max(before, term()) - before }
            return median(
                try (0..<load.rounds).map { round in
                    Bench.tell("export of \(count) keys", round: round, of: load.rounds)
                    // The leader has the most to lose.
                    let (leader, start): (Int, ContinuousClock.Instant) = (nodes.status(of: 1)?.leader ?? 1, .now)
                    let table: String = try command(["usage", "bench"], at: nodes, node: leader)
                    let time: Duration = .now - start
                    let rows: Int = table.utf8.split(separator: 0x0A).count { $0.starts(with: "user:".utf8) }
                    guard rows == count else { throw StartFailure(.failed, "the export has \(rows) of \(count) keys") }
                    return time / .seconds(1)
                })
        }
        let small: Double = try seconds(for: keys / 10)
        try store(keys / 10..<keys, at: nodes)
        let large: Double = try seconds(for: keys)
        Bench.row(
            "export of \(keys) keys", String(format: "%.2f s", large), String(format: "a tenth %.2f s", small),
            ratio: large / small, target: "at most 12x")
        say("  elections during the exports: \(elections) (target 0)")
    }

    private func store(_ numbers: Range<Int>, at nodes: NodeProcesses) throws {
        Bench.progress.advance("loading \(numbers.count) keys")
        try command(
            ["key", "load", "bench"], file: "key,used\n" + numbers.map { "user:\($0),7\n" }.joined(), at: nodes)
    }

    /// Runs `millrace`, and returns its output. `file` is the text of its last argument.
    @discardableResult
    private func command(_ words: [String], file: String? = nil, at nodes: NodeProcesses, node: Int = 1) throws
        -> String
    {
        let path: URL = nodes.folder.appending(path: "input")
        try file?.write(to: path, atomically: false, encoding: .utf8)
        let output: String = try InstalledProgram(at: program("millrace")).output(
            words + (file == nil ? [] : [path.path]) + ["--http", "127.0.0.1:\(nodes.httpPort(of: node))"],
            against: Array(nodes.processes.values))
        guard !output.suffix(2_000).contains("millrace: ") else {
            throw StartFailure(.failed, String(output.suffix(2_000)))
        }
        return output
    }
}
