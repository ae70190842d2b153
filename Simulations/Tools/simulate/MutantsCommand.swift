import ArgumentParser
import Foundation
import MillraceMutants
import MillraceTerminalOutput

struct MutantsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mutants", abstract: "Plants a bug for each safety rule, and says which seed finds it.",
        discussion: """
            The bugs are text replacements in Simulations/Tools/Mutants. This command applies all of them to a copy of the sources in
            .build-mutants, builds the copy once, and then turns on one bug at a time. Building takes some minutes the first
            time; hunting all bugs takes over an hour on two cores.
            """)

    @Option(help: "The maximum number of seeds to try for each bug.")
    var seeds: UInt64 = 2_000

    @Option(help: "Hunt only bugs whose name contains this.")
    var only: String?

    @Option(help: "How many bugs are hunted at the same time.")
    var jobs = ProcessInfo.processInfo.activeProcessorCount

    @Flag(help: "List the bugs and what they do, without building anything.")
    var list = false

    func validate() throws {
        guard (1...1_000_000).contains(seeds) else { throw ValidationError("--seeds must be from 1 to 1000000") }
        guard (1...256).contains(jobs) else { throw ValidationError("--jobs must be from 1 to 256") }
    }

    func run() async throws {
        let mutants = Mutant.all.filter { only == nil || $0.name.contains(only!) }
        guard !mutants.isEmpty else { throw stop("no planted bug's name contains '\(only ?? "")'", code: 64) }
        if list {
            for mutant in mutants { say("\(mutant.name)\n    \(mutant.summary)") }
            return
        }
        let build = try MutantBuild.make()
        let seeds = seeds
        var found = 0
        let progress = CommandProgress("mutants", total: mutants.count)
        progress.begin("hunting")
        defer { progress.end() }
        try await withThrowingTaskGroup(of: (String, Hunt.Outcome).self) { group in
            var waiting = mutants.map(\.name)[...]
            for _ in 0..<min(jobs, mutants.count) {
                let name = waiting.removeFirst()
                group.addTask { (name, try await Hunt.start(name, seeds: seeds, in: build)) }
            }
            while let (name, outcome) = try await group.next() {
                if outcome.isFound { found += 1 }
                progress.say(name.padding(toLength: 46, withPad: " ", startingAt: 0) + outcome.text)
                progress.advance("\(found) found")
                if let next = waiting.popFirst() {
                    group.addTask { (next, try await Hunt.start(next, seeds: seeds, in: build)) }
                }
            }
        }
        progress.say("\(found) of \(mutants.count) found")
        if found < mutants.count { throw ExitCode(1) }
    }
}
