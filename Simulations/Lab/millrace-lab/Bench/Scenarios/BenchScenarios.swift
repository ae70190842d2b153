import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceRunReports

extension Bench {
    /// `millrace bench scenarios`: the simulator's answers beside those of real nodes.
    struct Scenarios: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Scenarios in the simulator and on real nodes, side by side.",
            discussion: """
                It plays each scenario in the simulator. Then the Python client makes the same calls at the same \
                times, while 'millrace dev --faults' plays the faults. Each cell has the simulated figure, and then \
                the real one. Run it in a checkout, with what .ci/tools installs: PATH=$PWD/.build-tools/bin:$PATH.
                """)

        @Argument(help: "The scenarios, if not those of \(Scenarios.shipped). Their loads may only acquire, over HTTP.")
        var files: [String] = []

        @Option(help: "Rounds, of which the median counts. Each has its own seed.")
        var rounds: Int = 3

        @OptionGroup var checkout: Checkout

        private static let shipped: String = "docs/examples/scenarios"

        func validate() throws {
            guard (1...25).contains(rounds) else { throw ValidationError("--rounds must be from 1 to 25") }
        }

        func run() async throws {
            try await withExitCodes {
                let scenarios: [PlayedScenario] = try paths().map { try PlayedScenario(path: $0) }
                let service = try RealService(checkout)
                var rows: [[String]] = []
                for scenario in scenarios {
                    let answers: [PlayedScenario.Answers] = try (0..<rounds).map { round in
                        tell(scenario.name, round: round, of: rounds)
                        return try scenario.play(seed: UInt64(round + 1), with: service)
                    }
                    rows += Scenarios.rows(of: scenario, answers)
                }
                let head: [String] = [
                    "scenario", "load", "failed", "over the limit", "wrongly billed", "median, ms", "p99, ms",
                    "longest, ms",
                ]
                say(ResultTable.markdown(head: head, rows: rows))
            }
        }

        private func paths() throws -> [String] {
            guard files.isEmpty else { return files }
            let folder: URL = try checkout.file(Scenarios.shipped)
            return try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.hasSuffix(".yaml") }
                .sorted().map { folder.appending(path: $0).path }
        }

        /// A row for each load.
        private static func rows(of scenario: PlayedScenario, _ rounds: [PlayedScenario.Answers]) -> [[String]] {
            func cell(_ text: (Double) -> String, _ figure: (ServiceAnswer) -> Double) -> String {
                [rounds.map(\.simulated), rounds.map(\.real)].map { text(median($0.map(figure))) }
                    .joined(separator: " / ")
            }
            func count(_ figure: (ServiceAnswer) -> Int) -> String {
                cell({ "\(Int($0.rounded(.up)))" }) { Double(figure($0)) }
            }
            return rounds[0].simulated.rows.enumerated().map { load, row in
                let counts: [String] = [\CallFigures.failed, \.overLimit].map { figure in
                    count { $0.rows[load].figures[keyPath: figure] }
                }
                let rule: String = scenario.rules[load]
                let isBilled: Bool = rounds[0].simulated.bills.contains { $0.rule == rule }
                let bill: String = count { $0.bills.first { $0.rule == rule }.map { Int($0.wronglyBilled) } ?? 0 }
                let waits: [String] = [\CallFigures.medianWait, \.p99Wait, \.longestWait].map { figure in
                    cell(ResultTable.rounded) { Double($0.rows[load].figures[keyPath: figure]) / 1e6 }
                }
                return [scenario.name, row.name] + counts + [isBilled ? bill : ""] + waits
            }
        }
    }
}
