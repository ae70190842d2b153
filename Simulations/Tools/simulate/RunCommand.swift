import ArgumentParser
import Foundation
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles

/// The options that choose a run.
struct Choice: ParsableArguments {
    @Option(
        help: """
            The faults: calm, lossy, split, disk, clock, raft, elections, takeovers, clients, all, extremes, overload; \
            beyond: what is not promised. By default, the workload file's, or all.
            """)
    var profile: String?

    @Option(help: "The number of nodes, 3 or 5. By default, the seed chooses.")
    var nodes: Int?

    @Option(help: "How long faults happen, in simulated seconds, 1 to 3600. By default 6, or a workload file's 20.")
    var seconds: Int?

    @Option(
        help: """
            The load: \(MillraceSimulator.Workload.all.map(\.name).joined(separator: ", ")), or a file of your own \
            ('simulate help run' has its format). \
            By default, the seed chooses.
            """)
    var workload: String?

    var hasWorkloadFile: Bool { workload.map { MillraceSimulator.Workload.named($0) == nil } ?? false }

    func validate() throws {
        if let profile, Profile(rawValue: profile) == nil {
            throw ValidationError(
                "there is no profile '\(profile)': choose one of \(Profile.allCases.map(\.rawValue).joined(separator: ", "))"
            )
        }
        guard profile != Profile.overload.rawValue || workload == nil else {
            throw ValidationError("the profile 'overload' brings its own load: omit --workload")
        }
        if let nodes, nodes != 3, nodes != 5 { throw ValidationError("a cluster has 3 or 5 nodes, not \(nodes)") }
        if let seconds, !(1...3600).contains(seconds) {
            throw ValidationError("--seconds must be from 1 to 3600, not \(seconds)")
        }
        if let workload, hasWorkloadFile, !FileManager.default.fileExists(atPath: workload) {
            throw ValidationError(
                "there is no file or workload '\(workload)': name a file, or choose one of \(MillraceSimulator.Workload.all.map(\.name).joined(separator: ", "))"
            )
        }
    }

    /// A function that makes the schedule of a seed. Reads the workload file, if there is one.
    func maker() throws -> @Sendable (UInt64) -> Schedule {
        var (profile, nodes, seconds) = (profile, nodes, seconds)
        var load = workload.flatMap { MillraceSimulator.Workload.named($0) }
        let isUsers: Bool = hasWorkloadFile
        if let workload, isUsers {
            var file = try WorkloadFile.read(workload)
            file.nodes = nodes ?? file.nodes
            load = try MillraceSimulator.Workload(file, name: workload)
            profile = profile ?? file.profile
            nodes = file.nodes
            seconds = seconds ?? file.seconds
        }
        let chosen = profile.flatMap(Profile.init(rawValue:)) ?? .all
        return { [nodes, seconds, load] in
            let schedule = chosen.schedule(seed: $0, nodes: nodes, seconds: Int64(seconds ?? 6), workload: load)
            return isUsers ? schedule.forUsers : schedule
        }
    }
}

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
