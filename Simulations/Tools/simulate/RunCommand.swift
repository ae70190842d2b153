import ArgumentParser
import Foundation
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles

struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "One seed.",
        discussion: """
            A file for --workload has your own rules and traffic:

              nodes: 3        # or 5
              seconds: 4      # of faults; by default 20
              profile: split  # or calm, lossy, disk, clock; by default all
              rules:          # any that a node takes
                - {name: api, quota: 50/day, plans: {pro: {rate: 20/s}}}
              load:
                - {rule: api, keys: 2, perSecond: 10}
                - {rule: api, plan: pro, perSecond: 15}

            A load can have these fields:

              perSecond  requests over all nodes and keys, at random times: 300 or 0.5
              keys       the number of keys, by default 1
              key        the only key, for an override or an address
              plan       the plan that the requests name
              cost       by default 1; or {from: 1, to: 5}
              pattern    steady (the default), hot (a key stays at one node), or
                         {bursts: {every: 1s, of: 50}}: 50 at once over all nodes,
                         about once a second, beside any perSecond
              at         all nodes, or one
              critical   such as 10%, if the rule has reserveForCritical
              work       how long a request keeps its slot, such as 200ms, if the
                         rule has concurrency
            """)

    @Option(help: "The seed. It decides everything in the run.")
    var seed: UInt64

    @OptionGroup var choice: Choice
    @OptionGroup var reports: ReportOptions

    func run() async throws {
        try reports.plantBug()
        try reports.tell(choice.maker()(seed))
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
        say(
            "seed \(schedule.seed), profile \(schedule.profile), \(schedule.nodes) nodes, workload \(schedule.workload.name), "
                + "\(schedule.faults.count) faults planned"
                + (schedule.label.map { "; outside the promise: \($0)" } ?? ""))
        if let save { try ScheduleFile.write(schedule, to: save) }
        let began = processorSeconds()
        let result = try Run.run(
            schedule, keepsTrace: trace != nil || html != nil || story || tellsAlways, keepsRequests: true)
        let took = processorSeconds() - began
        if let trace { try TraceFile.write(result, to: trace) }
        if let html { try TextFile.write(timelineHTML(Story(result)), to: html) }
        let outcomes = try RuleOutcomes(of: result.requests, in: schedule)
        if story || tellsAlways {
            say("\n" + FaultStory(result, outcomes).text)
            if !result.isFine { say("\n" + narrative(Story(result), maximumCount: 60)) }
        }
        say("\n" + outcomes.text + "\n")
        for violation in result.violations.prefix(20) {
            say("  \(violation.time / 1_000_000) ms: \(violation.invariant): \(violation.what)")
        }
        let simulated = Double(result.simulatedNanoseconds) / 1e9
        say(
            "\(result.isFine ? "ok" : "FAILED"): hash \(String(result.hash, radix: 16)), \(result.events) events, "
                + String(
                    format: "%.1f simulated seconds in %.2f s of a core (%.0f per second)", simulated, took,
                    simulated / took))
        if !result.isFine { throw ExitCode(1) }
    }
}
