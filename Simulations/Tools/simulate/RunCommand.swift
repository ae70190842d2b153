import ArgumentParser
import Foundation
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles

struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "One seed, or a scenario of your own.",
        discussion: """
            A file for --workload is a scenario, with your own rules, load and faults:

              nodes: 5
              seconds: 60
              zones: {a: [1, 2], b: [3, 4], c: [5]}
              rules:
                - {name: api, rate: 10/s, quota: 10000/month}
              load:
                - {rule: api, keys: 200, perSecond: 200}
              faults:
                - {at: 5s, for: 20s, powerLoss: a}
              expect: {failed: 0, wronglyBilled: 0, longestWait: 5s}

            The answer is what your service would see. If it is not as expected, the exit code is 1. \
            docs/reference/scenarios.md has all fields.
            """)

    @Option(help: "The seed. It decides everything in the run. By default, the scenario's, or 1.")
    var seed: UInt64?

    @OptionGroup var choice: Choice
    @OptionGroup var reports: ReportOptions

    func run() async throws {
        try reports.plantBug()
        let scenario: Scenario? = try choice.scenario()
        try reports.tell(choice.maker(of: scenario)(seed ?? scenario?.seed ?? 1))
    }
}

struct ReplayCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "replay", abstract: "A saved schedule.")

    @Argument(help: "A schedule, as `shrink --save` and `run --save` write it.")
    var file: String

    @OptionGroup var reports: ReportOptions

    func run() async throws {
        try reports.plantBug()
        try reports.tell(try ScheduleFile.read(file))
    }
}

/// How a run is reported.
struct ReportOptions: ParsableArguments {
    @Option(help: "Write every event to this file, one JSON object a line.")
    var trace: String?

    @Option(help: "Write the schedule to this file, for `replay`.")
    var save: String?

    @Option(help: "Draw the run as a page, in this one file.")
    var html: String?

    @Option(help: "Write the answer of a scenario to this file, as JSON.")
    var json: String?

    @Flag(help: "Tell each fault, and what it has done to the cluster and its callers.")
    var story = false

    @Option(
        help: "Plant this bug first (`simulate mutants --list`). The first time, this builds a copy of the sources.")
    var bug: String?

    /// Call this before anything runs. A planted bug needs another build, which then runs the whole command.
    func plantBug() throws {
        if let bug { try MutantBuild.restart(with: bug) }
    }

    func tell(_ schedule: Schedule, tellsAlways: Bool = false) throws {
        guard json == nil || schedule.workload.isService else {
            throw ValidationError("--json writes the answer of a scenario: name one with --workload")
        }
        say(ReportOptions.heading(of: schedule) + (schedule.label.map { "; outside the promise: \($0)" } ?? ""))
        if let save { try ScheduleFile.write(schedule, to: save) }
        let began = processorSeconds()
        let result = try Run.run(
            schedule, keepsTrace: trace != nil || html != nil || story || tellsAlways, keepsRequests: true)
        let answer: ServiceAnswer? = try ServiceAnswer(result)
        let took = processorSeconds() - began
        if let trace { try TraceFile.write(result, to: trace) }
        if let html { try TextFile.write(timelineHTML(Story(result, answer: answer)), to: html) }
        if let json, let answer { try TextFile.write(answer.json, to: json) }
        let outcomes: RuleOutcomes = try answer?.outcomes ?? RuleOutcomes(of: result.requests, in: schedule)
        if story || tellsAlways {
            say("\n" + FaultStory(result, outcomes).text)
            if !result.isFine { say("\n" + narrative(Story(result), maximumCount: 60)) }
        }
        say("\n" + ([answer?.text ?? outcomes.text] + (answer?.verdict ?? [])).joined(separator: "\n") + "\n")
        for violation in result.violations.prefix(20) {
            say("  \(violation.time / 1_000_000) ms: \(violation.invariant): \(violation.what)")
        }
        let simulated = Double(result.simulatedNanoseconds) / 1e9
        let isFine: Bool = result.isFine && answer?.misses.isEmpty != false
        say(
            "\(isFine ? "ok" : "FAILED"): hash \(String(result.hash, radix: 16)), \(result.events) events, "
                + String(
                    format: "%.1f simulated seconds in %.2f s of a core (%.0f per second)", simulated, took,
                    simulated / took))
        if !isFine { throw ExitCode(1) }
    }

    private static func heading(of schedule: Schedule) -> String {
        let faults: String = Figures.count(schedule.faults.count, "fault")
        guard schedule.workload.isService else {
            return "seed \(schedule.seed), profile \(schedule.profile), \(schedule.nodes) nodes, "
                + "workload \(schedule.workload.name), \(faults) planned"
        }
        return "\(schedule.workload.name), seed \(schedule.seed): \(schedule.nodes) nodes, "
            + "\(Figures.span(schedule.faultTime)), \(faults)"
            + (schedule.profile == Scenario.exactProfile ? "" : " of profile \(schedule.profile)")
    }
}
