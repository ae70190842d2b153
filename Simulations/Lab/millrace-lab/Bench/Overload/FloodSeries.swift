import Foundation
import MillraceServer
import MillraceTerminalOutput
import NIOCore
import NIOPosix

/// Ever larger floods of one rule, sent in one way to the same servers.
struct FloodSeries {
    /// The figures of one flood.
    private struct Line {
        let factor: Int
        let flood: Flood.Result
        let quiet: Flood.Result
        /// The probe of the flooded rule, which begins when the flood ends.
        let after: Flood.Result
        let processorSeconds: Double
        let elections: UInt64?
        /// The most that a server has had since its start, in bytes.
        let memory: Double

        var seconds: Double { flood.lastAdmission / .seconds(1) }
        var goodput: Double { flood.tally.admitted == 0 ? 0 : Double(flood.tally.admitted) / seconds }
    }

    static let headings: [String] = [
        "way", "rule", "load", "connections", "calls a second", "admitted a second", "of the peak",
        "admitted for each processor second", "p99, ms", "the quiet rule's p99, ms", "its failures", "elections",
        "memory, MiB", "prompt again after, ms",
    ]
    /// How long it waits for the flooded rule to be prompt again.
    private static let longestRecovery: TimeAmount = .seconds(3)
    /// The connections of a probe, one for each node.
    private static let probes: Int = 3

    let way: FloodWay
    let limit: FloodLimit
    private let servers: FloodedServers
    private var lines: [Line] = []
    /// All calls of the flooded rule.
    private var told: FloodTally = FloodTally()

    init(_ way: FloodWay, _ limit: FloodLimit, at servers: FloodedServers) {
        (self.way, self.limit, self.servers) = (way, limit, servers)
    }

    private var title: String { "\(way.title), \(limit.title)" }

    /// Runs a warm-up, and then each flood for `seconds`.
    mutating func run(seconds: Double) async throws {
        _ = try await measure(factor: 2, seconds: seconds / 2)
        guard told.admitted > 0 else { throw StartFailure(.failed, "\(title): no call of the warm-up was admitted") }
        for factor in way.factors { lines.append(try await measure(factor: factor, seconds: seconds)) }
    }

    /// Compares a meter's usage with what its callers were told. Returns a sentence, or throws one.
    func audit() throws -> String {
        let usage: Int = try servers.usage(for: way)
        let text: String =
            "\(title): usage \(usage), admitted \(told.admitted), refused \(told.refused), unknown \(told.unknown)"
        guard (told.admitted...told.admitted + told.unknown).contains(usage) else {
            throw StartFailure(.failed, "the books are wrong for \(text)")
        }
        return text
    }

    /// The cells under ``headings``.
    var rows: [[String]] {
        let peak: Double = lines.map(\.goodput).max() ?? 0
        return lines.map { (line: Line) -> [String] in
            let (flood, quiet): (FloodTally, FloodTally) = (line.flood.tally, line.quiet.tally)
            let figures: [Double] = [
                Double(flood.calls) / line.seconds, line.goodput, line.goodput / peak,
                Double(flood.admitted) / line.processorSeconds, Latency(of: line.flood.times).p99,
                Latency(of: line.quiet.times).p99,
            ]
            let recovery: String =
                line.after.promptConnections == FloodSeries.probes
                ? ResultTable.rounded(line.after.lastAdmission / .milliseconds(1))
                : "over " + ResultTable.rounded(Duration(FloodSeries.longestRecovery) / .milliseconds(1))
            var cells: [String] = [way.title, limit.title, "\(line.factor)x", "\(line.factor * way.connections)"]
            cells += figures.map(ResultTable.rounded)
            cells += ["\(quiet.calls - quiet.admitted)", line.elections.map { "\($0)" } ?? ""]
            return cells + [ResultTable.rounded(line.memory / 1_048_576), recovery]
        }
    }

    private mutating func measure(factor: Int, seconds: Double) async throws -> Line {
        let connections: Int = factor * way.connections
        Bench.progress.advance("\(title), \(connections) connections")
        // The probes have a loop of their own, so that they do not wait for the flood's answers to be read.
        let group: MultiThreadedEventLoopGroup = .singleton
        let (busy, idle): (any EventLoop, any EventLoop) = (group.next(), group.next())
        let flood: Flood = try await connect(connections, .flooded, .atOnce, on: busy)
        let quiet: Flood = try await connect(FloodSeries.probes, .quiet, .slowly, on: idle)
        let after: Flood = try await connect(FloodSeries.probes, .flooded, .untilPrompt, on: idle)

        let (term, time): (UInt64?, Double) = (servers.term, try servers.processorTime())
        let start: NIODeadline = .now()
        let end: NIODeadline = start + TimeAmount(.seconds(seconds))
        let runs: [EventLoopFuture<Flood.Result>] = [
            flood.run(during: start..<end), quiet.run(during: start..<end),
            after.run(during: end..<end + FloodSeries.longestRecovery),
        ]
        let results: [Flood.Result] = try await EventLoopFuture.whenAllSucceed(runs, on: idle).get()
        let line = Line(
            factor: factor, flood: results[0], quiet: results[1], after: results[2],
            processorSeconds: try servers.processorTime() - time,
            elections: term.map { max($0, servers.term ?? 0) - $0 },
            memory: try servers.processes.map { try $0.memory().peak }.max() ?? 0)
        told += line.flood.tally
        told += line.after.tally
        if limit == .meter, way != .grpc { try servers.readJournal() }
        return line
    }

    private func connect(_ count: Int, _ rule: FloodLimit.Rule, _ pace: Flood.Pace, on loop: any EventLoop) async throws
        -> Flood
    {
        let depth: Int = pace == .atOnce ? way.depth : way.probeDepth
        let calls = try FloodCalls(way, limit, rule: rule, depth: depth, connections: count)
        return try await Flood(calls, pace, ports: servers.ports(for: way), on: loop)
    }
}
