import ArgumentParser
import Foundation
import MillraceRunReports
import MillraceSimulator
import MillraceTerminalOutput

struct SweepCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "sweep",
        abstract: "Run many seeds. Prints a line for each failing seed, and a summary, exit code 1 if any failed.")

    @Option(help: "The seeds, as in 1..1000.")
    var seeds: String

    @Option(help: "How many seeds run at the same time.")
    var jobs = ProcessInfo.processInfo.activeProcessorCount

    @Flag(help: "Run each seed twice and compare the hashes.")
    var twice = false

    @OptionGroup var choice: Choice

    /// What stands for the invariant if a scenario's answer is not as expected.
    fileprivate static let expectation: String = "not as expected"

    func validate() throws {
        guard let range = SweepCommand.range(seeds), range.count <= 10_000_000 else {
            throw ValidationError(
                "--seeds must be FIRST..LAST, as in 1..1000, of at most ten million, not '\(seeds)'")
        }
        guard (1...256).contains(jobs) else { throw ValidationError("--jobs must be from 1 to 256, not \(jobs)") }
    }

    static func range(_ text: String) -> ClosedRange<UInt64>? {
        let parts = text.components(separatedBy: "..")
        guard parts.count == 2, let first = UInt64(parts[0]), let last = UInt64(parts[1]), first <= last,
            last < .max
        else { return nil }
        return first...last
    }

    func run() async throws {
        let range = SweepCommand.range(seeds)!
        let began = Date()
        let (schedule, twice, jobs) = (try choice.maker(), twice, UInt64(jobs))
        // Each job takes every jobs-th seed, so the result does not depend on which job is faster.
        let (progress, isUsers) = (SweepProgress(total: range.count), choice.hasWorkloadFile)
        let summary = try await withThrowingTaskGroup(of: Sweep.Summary.self) { group in
            for job in 0..<min(jobs, UInt64(range.count)) {
                group.addTask {
                    var summary = Sweep.Summary()
                    for seed in stride(from: range.lowerBound + job, through: range.upperBound, by: Int(jobs)) {
                        var result = try Run.run(schedule(seed))
                        if let answer = try ServiceAnswer(result) {
                            result.violations += answer.misses.map {
                                .init(time: result.simulatedNanoseconds, invariant: SweepCommand.expectation, what: $0)
                            }
                            await progress.add(answer, of: seed)
                        }
                        if twice {
                            let again = try Run.run(schedule(seed)).hash
                            if again != result.hash {
                                result.violations.append(
                                    .init(time: 0, invariant: "Determinism", what: "hash \(result.hash), then \(again)")
                                )
                            }
                        }
                        summary.add(result)
                        await progress.add(result)
                    }
                    return summary
                }
            }
            return try await group.reduce(into: Sweep.Summary()) { $0.add($1) }
        }
        await progress.end()
        let profile: String = schedule(range.lowerBound).profile
        if let answer = await progress.answer {
            say(answer.text)
            say(
                "Counts are sums, and each wait is the worst seed's. The longest is in `run --seed \(await progress.worst.seed) --story`.\n"
            )
        }
        report(summary, profile: profile, took: Date().timeIntervalSince(began))
        // A user's workload need not reach all parts of the product.
        let missing: [Marks.Mark] = isUsers ? [] : missingMarks(summary, profile: profile)
        if !isUsers { reportMarks(summary, missing) }
        if !summary.failed.isEmpty || !missing.isEmpty { throw ExitCode(1) }
    }

    private func missingMarks(_ summary: Sweep.Summary, profile: String) -> [Marks.Mark] {
        guard summary.runs >= Sweep.enoughForMarks else { return [] }
        return Sweep.required(Profile(rawValue: profile)!).filter { summary.marks[$0] == 0 }
    }

    private func report(_ summary: Sweep.Summary, profile: String, took: Double) {
        say(
            "\(summary.runs) runs of profile \(profile), \(summary.failed.count) failed; "
                + String(
                    format:
                        "%.0f simulated seconds in %.0f s, %.0f per second of a core; %.0f seeds an hour; %d events",
                    summary.simulatedSeconds, took, summary.simulatedSeconds / processorSeconds(),
                    Double(summary.runs) / took * 3600, summary.events))
        say("hash of all runs: " + String(summary.hash, radix: 16))
    }

    private func reportMarks(_ summary: Sweep.Summary, _ missing: [Marks.Mark]) {
        say("reached: " + Marks.Mark.allCases.map { "\($0.rawValue) \(summary.marks[$0])" }.joined(separator: ", "))
        let never = Marks.Mark.allCases.filter { summary.marks[$0] == 0 }
        if !never.isEmpty { say("never reached: " + never.map(\.rawValue).joined(separator: ", ")) }
        if !missing.isEmpty {
            say("FAILED: required and never reached: " + missing.map(\.rawValue).joined(separator: ", "))
        }
    }
}

/// Reports the progress of a sweep. Failures are reported immediately.
private actor SweepProgress {
    private let progress: CommandProgress
    private var failed = 0
    /// The sum of all runs, for a scenario.
    private(set) var answer: ServiceAnswer?
    private(set) var worst: (wait: Int64, seed: UInt64) = (0, 0)

    init(total: Int) { progress = CommandProgress("sweep", total: total) }

    func add(_ result: Run.Result) {
        if let first = result.violations.first {
            failed += 1
            let when: String = first.invariant == SweepCommand.expectation ? "" : " at \(first.time / 1_000_000) ms"
            progress.say("seed \(result.schedule.seed) FAILED\(when): \(first.invariant): \(first.what)")
        }
        progress.advance("\(failed) failed")
    }

    func add(_ more: ServiceAnswer, of seed: UInt64) {
        if answer == nil { answer = more } else { answer!.add(more) }
        if (more.total.longestWait, seed) > worst { worst = (more.total.longestWait, seed) }
    }

    func end() { progress.end() }
}
