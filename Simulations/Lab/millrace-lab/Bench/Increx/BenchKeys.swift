import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench keys`: what millions of live keys cost.
    struct Keys: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Memory, speed and delays with millions of live keys, beside INCREX in Redis 8.8.",
            discussion: """
                It fills one Redis and three nodes with keys of 5 a day. One node gets the load, so it owns all keys. \
                At the end it measures how long other keys wait while the ranges spread again, and while a node with \
                an empty disk catches up. 20 million keys take a quarter of an hour and 6 GB. Below a million keys, \
                a node's buffers take more memory than its keys.
                """)

        @Option(parsing: .upToNextOption, help: "The numbers of keys at which it measures, in millions; at most 25.")
        var millions: [Double] = [2]

        @Flag(help: "Use INCREX on our side too, instead of CL.THROTTLE.")
        var increx: Bool = false

        @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
        var program: String?

        @Option(
            help: ArgumentHelp(
                "The redis-server, if not the one on the PATH. redis-cli and redis-benchmark must be beside it.",
                valueName: "path"))
        var redis: String?

        func validate() throws {
            guard millions.allSatisfy((0.01...25).contains), zip(millions, millions.dropFirst()).allSatisfy(<) else {
                throw ValidationError("--millions must be from 0.01 to 25, in ascending order")
            }
        }

        func run() async throws {
            try await withExitCodes {
                let folder: URL = try RedisPeer.folder(of: redis)
                let benchmark = InstalledProgram(at: folder.appending(path: "redis-benchmark"))
                let theirs: [Level] = try await BenchProcesses.with { processes in
                    let peer: RedisPeer = try await RedisPeer.start(from: folder, .none, in: processes)
                    return try fill(peer.processes, "Redis", port: peer.port, with: Keys.counter, by: benchmark)
                }
                try await BenchProcesses.with { processes in
                    let millrace: URL =
                        program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace")
                    try await measure(NodeProcesses(millrace, in: processes), beside: theirs, by: benchmark)
                }
            }
        }
    }
}

extension Bench.Keys {
    private static let counter: [String] = ["INCREX", "UBOUND", "5", "EX", "86400", "ENX"]
    private static let bucket: [String] = ["CL.THROTTLE", "4", "5", "86400"]
    /// The keys are added in runs of this size. The speed at a level is that of its last runs.
    private static let keysPerRun: Int = 250_000

    /// The figures at one number of keys. The memory is that of the largest server, less what it had when empty.
    private struct Level {
        let bytesPerKey: Double
        let peakBytesPerKey: Double
        let perSecond: Double
    }

    private func fill(
        _ servers: [Process], _ name: String, port: Int, with command: [String], by benchmark: InstalledProgram
    ) throws -> [Level] {
        let empty: [Double] = try servers.map { try $0.memory().now }
        var (keys, rates): (Int, [Double]) = (0, [])
        return try millions.map { level in
            while keys < Int(level * 1e6) {
                Bench.progress.advance("\(name), \(keys) keys")
                let count: Int = min(Bench.Keys.keysPerRun, Int(level * 1e6) - keys)
                // Among so many numbers, hardly any is drawn twice.
                let load: [String] = ["-p", "\(port)", "--csv", "-c", "48", "-P", "16", "-r", "2000000000"]
                let words: [String] = [command[0], "\(rates.count):__rand_int__"] + command.dropFirst()
                let output: String = try benchmark.output(load + ["-n", "\(count)"] + words, against: servers)
                rates.append(try Contender.figures(output).perSecond)
                keys += count
            }
            let least: [Double] = try Process.restingMemory(of: servers, seconds: 10)
            let peaks: [Double] = try servers.map { try $0.memory().peak }
            return Level(
                bytesPerKey: zip(least, empty).map(-).max()! / Double(keys),
                peakBytesPerKey: zip(peaks, empty).map(-).max()! / Double(keys), perSecond: median(rates.suffix(5)))
        }
    }

    private func measure(_ nodes: NodeProcesses, beside theirs: [Level], by benchmark: InstalledProgram) async throws {
        let first: ClusterStatus = try await nodes.settled()
        let driven: Int = first.leader!
        let (watched, lost): (Int, Int) = (driven % 3 + 1, (driven + 1) % 3 + 1)
        var term: UInt64 = first.term
        func watch(_ what: String, during body: () async throws -> Void) async throws {
            Bench.progress.advance(what)
            let keys: DelayWatch = .ofKeys(port: nodes.respPort(of: watched))
            let (syncs, start): (DelayWatch, Date) = (.ofSyncs(in: nodes.folder), Date())
            defer { _ = (keys.stop(), syncs.stop()) }
            try await body()
            let figures = String(
                format: "%5.0f s    longest wait of another key %5.0f ms, of a bare sync %5.0f ms",
                -start.timeIntervalSinceNow, keys.stop(), syncs.stop())
            let now: UInt64 = nodes.status(of: watched)?.term ?? term
            say("  \(what.padding(toLength: 32, withPad: " ", startingAt: 0))\(figures)    elections \(now - term)")
            term = now
        }
        var ours: [Level] = []
        try await watch("filling, with its snapshots") {
            ours = try fill(
                Array(nodes.processes.values), "Millrace", port: nodes.respPort(of: driven),
                with: increx ? Bench.Keys.counter : Bench.Keys.bucket, by: benchmark)
        }
        for (level, (our, their)) in zip(millions, zip(ours, theirs)) {
            say(
                String(
                    format:
                        "  %5.2f million keys: %.0f bytes each, %.2fx Redis's %.0f (peak %.0f and %.0f); %.1fk requests/s, %.2fx those at %g million",
                    level, our.bytesPerKey, our.bytesPerKey / their.bytesPerKey, their.bytesPerKey, our.peakBytesPerKey,
                    their.peakBytesPerKey, our.perSecond / 1e3, our.perSecond / ours[0].perSecond, millions[0]))
        }
        try await watch("handing ranges over") { try await nodes.settled() }
        try nodes.lose(lost)
        try await Task.sleep(for: .seconds(2))
        try await watch("an empty node catching up") {
            try nodes.start(lost)
            try await nodes.settled(seconds: 300)
        }
    }
}
