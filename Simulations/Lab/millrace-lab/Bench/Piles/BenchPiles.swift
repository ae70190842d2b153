import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench piles`: whether what one user piles up makes the others wait.
    struct Piles: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Elections and waits while callers pile up reservations, waiting calls, notices and the like.",
            discussion: """
                Each kind gets three new nodes, and about ten times what a large user has of it. Meanwhile a probe at \
                each node makes a billed call under another rule every 5 ms. No probe should wait for a second, and \
                there should be no election.
                """)

        @Argument(help: "The kinds to pile up; all by default.")
        var kinds: [Pile] = []

        @Option(help: "The part of the full sizes to use, from 0.001 to 1.")
        var scale: Double = 1

        @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
        var program: String?

        func validate() throws {
            guard (0.001...1).contains(scale) else { throw ValidationError("--scale must be from 0.001 to 1") }
        }

        func run() async throws {
            try await withExitCodes {
                for pile in kinds.isEmpty ? Pile.allCases : kinds {
                    try await BenchProcesses.with { try await measure(pile, in: $0) }
                }
            }
        }

        private func measure(_ pile: Pile, in processes: BenchProcesses) async throws {
            let size: Int = Int(Double(pile.fullSize) * scale)
            Bench.progress.advance("\(size) \(pile.things)")
            let file: URL = processes.folder.appending(path: "rules.yaml")
            try "rules: [{name: probe, quota: 1000000000/month}, \(pile.rules(size: size))]"
                .write(to: file, atomically: false, encoding: .utf8)
            let clock: WrongClock? = pile == .clock ? try WrongClock(in: processes.folder) : nil
            let nodes = try NodeProcesses(
                program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace"), in: processes,
                options: ["--rules", file.path, "--key-memory", "4GiB"], environment: clock?.environment ?? [:])
            let term: UInt64 = try await nodes.settled().term
            let callers = PileCallers(
                respPorts: (1...3).map(nodes.respPort), httpPorts: (1...3).map(nodes.httpPort), clock: clock)
            try callers.wait("the rules") { try callers.acquire(1, at: 0) { _ in ["probe", "first"] } == 1 }

            let probes: [DelayWatch] = callers.respPorts.map { .ofCalls(under: "probe", port: $0) }
            let syncs: DelayWatch = .ofSyncs(in: nodes.folder)
            let outcome: String
            do { outcome = try pile.run(size: size, by: callers) } catch { outcome = "failed: \(error)" }
            // A node may still be at work, and a probe counts a wait only when that has ended.
            try await Task.sleep(for: .seconds(6))
            let (longest, longestSync): (Double, Double) = (probes.map { $0.stop() }.max()!, syncs.stop())
            let newTerm: UInt64 = max(term, nodes.term)
            let wait: String = longest.isFinite ? String(format: "longest wait %.0f ms", longest) : "a probe has failed"
            say("  \(size) \(pile.things): \(outcome)")
            say(
                "    elections \(newTerm - term)    \(wait)" + String(format: "    of a bare sync %.0f ms", longestSync)
            )
        }
    }
}
