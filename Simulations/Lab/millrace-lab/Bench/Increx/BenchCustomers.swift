import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench customers`: what a customer costs, as their number grows.
    struct Customers: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Memory, processor time, waits and elections while the number of customers grows.",
            discussion: """
                Three nodes get one call for each new customer of a rule with a rate and a monthly quota, spread over \
                them and 16 deep. A name has 15 bytes. Memory is a node's resident size, less that at its start. The \
                other figures are those of the customers that were added since the line before.
                """)

        @Option(
            parsing: .upToNextOption,
            help: "Up to nine numbers of customers at which it measures, in millions; at most 14.")
        var millions: [Double] = [0.2, 1.8, 2]

        @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
        var program: String?

        @Option(
            help: ArgumentHelp(
                "The redis-server beside which redis-benchmark is, if not the one on the PATH.", valueName: "path"))
        var redis: String?

        func validate() throws {
            guard millions.count <= 9, millions.allSatisfy((0.01...14).contains),
                zip(millions, millions.dropFirst()).allSatisfy({ $1 - $0 > 0.009 })
            else {
                throw ValidationError("--millions takes up to nine numbers from 0.01 to 14, ascending by 0.01 or more")
            }
        }

        func run() async throws {
            try await withExitCodes {
                let benchmark = InstalledProgram(at: try RedisPeer.folder(of: redis).appending(path: "redis-benchmark"))
                try await BenchProcesses.with { processes in
                    let millrace: URL =
                        program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace")
                    let options: [String] = try IncrexLoad.both.nodeOptions(in: processes.folder)
                    try await measure(NodeProcesses(millrace, in: processes, options: options), by: benchmark)
                }
            }
        }
    }
}

extension Bench.Customers {
    private func measure(_ nodes: NodeProcesses, by benchmark: InstalledProgram) async throws {
        var term: UInt64 = try await nodes.settled().term
        let servers: [Process] = (1...3).compactMap { nodes.processes[$0] }
        let empty: [Double] = try servers.map { try $0.memory().now }
        var load = Contender(
            "Millrace", load: IncrexLoad.both.title, servers: servers, ports: (1...3).map(nodes.respPort),
            command: IncrexLoad.both.throttle)
        var (customers, firstCost): (Int, Double?) = (0, nil)
        for level in millions.map({ Int(($0 * 1e6).rounded()) }) {
            Bench.progress.advance("up to \(level) customers")
            let syncs: DelayWatch = .ofSyncs(in: nodes.folder)
            defer { _ = syncs.stop() }
            // Among so many numbers, hardly any is drawn twice.
            let added: Contender.Sample = try await load.send(
                level - customers, by: benchmark, keys: 2_000_000_000, depth: 16)
            let longestSync: Double = syncs.stop()
            let resident: [Double] = try Process.restingMemory(of: servers, seconds: 4)
            let peaks: [Double] = try servers.map { try $0.memory().peak }
            let newTerm: UInt64 = (1...3).compactMap { nodes.status(of: $0)?.term }.reduce(term, max)
            func each(_ bytes: [Double]) -> String {
                zip(bytes, empty).map { String(format: "%.0f", ($0 - $1) / Double(level)) }.joined(separator: ", ")
            }
            say("  \(level) customers: bytes for each at the nodes \(each(resident)) (peak \(each(peaks)))")
            say(
                String(
                    format: "    %.1fk/s    processor %.1f us, %.2fx the first line's    ", added.perSecond / 1e3,
                    added.processorTime, added.processorTime / (firstCost ?? added.processorTime))
                    + String(format: "longest wait %.0f ms, of a bare sync %.0f ms", added.longest, longestSync)
                    + "    elections \(newTerm - term)")
            (customers, term, firstCost) = (level, newTerm, firstCost ?? added.processorTime)
        }
    }
}
