import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench same-work`: billed calls at three nodes, beside other systems that do the same for each call.
    struct SameWork: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Billed calls against the same work in Redis 8.8 and in PostgreSQL.",
            discussion: """
                A billed call is a rate, a monthly quota, an idempotency key and a journal line, on two of three disks \
                before its answer. Each load gets 100,000 customers that have not called before. Redis waits for its \
                disks in three ways, of which the fastest counts. The ratio is to Millrace's speed with plain calls, \
                and the processor time is that of the callers. The run fails if a system's usage or journal differs \
                from the calls that it has admitted. Run it in a checkout, with what .ci/tools installs: \
                PATH=$PWD/.build-tools/bin:$PATH.
                """)

        @Option(parsing: .upToNextOption, help: "The ways of calling, with spaces between them. \(CallingWay.legend).")
        var rows: [CallingWay] = CallingWay.allCases

        @Option(help: "Seconds for each measurement; at most 10. PostgreSQL's are rounded up to whole seconds.")
        var seconds: Double = 3

        @Option(help: "Rounds, of which the median counts.")
        var rounds: Int = 3

        @OptionGroup var tools: SameWorkTools

        func validate() throws {
            guard (0.01...10).contains(seconds) else { throw ValidationError("--seconds must be from 0.01 to 10") }
            guard (1...25).contains(rounds) else { throw ValidationError("--rounds must be from 1 to 25") }
        }

        func run() async throws {
            try await withExitCodes {
                try tools.check(for: rows)
                var table = ResultTable(headings: ["the callers", "system"])
                for base in CallingWay.allCases {
                    let chosen: [CallingWay] = CallingWay.allCases.filter { $0.base == base && rows.contains($0) }
                    guard !chosen.isEmpty else { continue }
                    let race: Race = try await measure(chosen, base: base)
                    race.report(to: &table)
                }
                say("\n" + table.text)
            }
        }

        private func measure(_ chosen: [CallingWay], base: CallingWay) async throws -> Race {
            Bench.progress.advance("\(base.title), starting the servers")
            return try await BenchProcesses.with { (processes: BenchProcesses) async throws -> Race in
                var race: Race = try await Lineup(tools: tools, owner: processes).race(of: chosen, base: base)
                defer { for system in race.systems { system.stop() } }
                try race.run(rounds: rounds, seconds: seconds)
                say(race.speeds)
                say(try race.audit())
                return race
            }
        }
    }
}
