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
    /// `millrace bench billing`: what idempotency keys, a customer's terms, a second permit, a journal and
    /// exports cost.
    struct Billing: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Calls of real customers and teams against plain ones, and a large export against a small one.",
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
    /// The customers of `billed` are as in the billing guide. Each also gets a stored plan and a start day.
    private static let rules: String = """
        rules:
          - {name: plain, rate: 1000/s, quota: 1000000/month}
          - {name: journaled, rate: 1000/s, quota: 1000000/month, journal: month}
          - name: billed
            rate: 10/s
            quota: 1000/month
            plans: {pro: {rate: 1000/s, quota: 1000000/month}}
            usageBy: day
            notifyAt: [80%, 100%]
        """
    /// No two requests have the same id, so none is a replay.
    private static let sent = Atomic<UInt64>(0)

    private func calls(at nodes: NodeProcesses) async throws {
        let count: Int = keys / 10
        try command(["rules", "apply"], file: Self.rules, at: nodes)
        let customers: String = (0..<count).map { "user:\($0),pro,\(1 + $0 % 28)\n" }.joined()
        try command(["key", "load", "billed"], file: "key,plan,startDay\n" + customers, at: nodes)
        func rate(
            of rule: String = "plain", hasIDs: Bool = true, hasAttempts: Bool = false, hasTeam: Bool = false,
            inOrder: Bool = false
        ) async throws -> Double {
            let labels: String = rule == "journaled" ? #","labels":{"model":"large","region":"eu"}"# : ""
            return try await LoadGenerator(
                port: nodes.httpPort(of: 1), connections: load.connections, pipeline: 1, framing: .http
            ) { _ in
                let number: UInt64 = Self.sent.add(1, ordering: .relaxed).newValue
                let user: UInt64 = (inOrder ? number : SplitMix64.mix(number)) % UInt64(count)
                let permit: String = #"{"rule":"\#(rule)","key":"user:\#(user)"\#(labels)}"#
                let body: String =
                    hasTeam ? #"{"permits":[\#(permit),{"rule":"\#(rule)","key":"team:\#(user / 10)"}]}"# : permit
                let id: String =
                    hasIDs ? "Idempotency-Key: 123e4567-e89b-12d3-a456-\(100_000_000_000 + number)\r\n" : ""
                let attempt: String = hasAttempts ? "Millrace-Attempt: \(1_000_000_000_000_000 + number)\r\n" : ""
                let head: String = "POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\n\(id)\(attempt)"
                return Array("\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
            }.rate(seconds: load.seconds, group: MultiThreadedEventLoopGroup.singleton.next())
        }
        // A key's first call in a window costs more. The plain keys serve four rows, and would have theirs soonest.
        Bench.progress.advance("calling each key once")
        for rule in ["plain", "journaled", "billed"] {
            let last: UInt64 = Self.sent.load(ordering: .relaxed) + UInt64(count)
            try await JournalReader.beside(port: nodes.httpPort(of: 2)) {
                while Self.sent.load(ordering: .relaxed) < last { _ = try await rate(of: rule, inOrder: true) }
            }
        }
        var (bare, plain, billed, teams): ([Double], [Double], [Double], [Double]) = ([], [], [], [])
        var (attempted, journaled): ([Double], [Double]) = ([], [])
        for round in 0..<load.rounds {
            Bench.tell("calls", round: round, of: load.rounds)
            bare.append(try await rate(hasIDs: false))
            plain.append(try await rate())
            attempted.append(try await rate(hasAttempts: true))
            journaled.append(
                try await JournalReader.beside(port: nodes.httpPort(of: 2)) {
                    try await rate(of: "journaled", hasAttempts: true)
                })
            billed.append(try await rate(of: "billed"))
            teams.append(try await rate(hasTeam: true))
        }
        func row(_ what: String, _ figures: [Double], beside name: String, _ others: [Double], target: String) {
            Bench.row(
                "\(what), \(count) keys", Bench.perSecond(median(figures)),
                "\(name) \(Bench.perSecond(median(others)))",
                ratio: median(zip(figures, others).map { $0 / $1 }), target: target)
        }
        row("calls with ids", plain, beside: "without", bare, target: "0.7x")
        row("with ids and attempts", attempted, beside: "ids alone", plain, target: "none")
        row("with a journal and labels", journaled, beside: "without", attempted, target: "0.8x")
        row("with a plan, days, notices", billed, beside: "plain", plain, target: "0.85x")
        row("for a user and a team", teams, beside: "for one", plain, target: "0.6x")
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
