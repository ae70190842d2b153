import ArgumentParser
import Foundation
import MillraceModelRuns
import MillraceMutants
import MillraceSimulator

/// Hunts one planted bug in a process of its own, because many of them end in a trap.
enum Hunt {
    struct Outcome: Sendable {
        var isFound: Bool
        var text: String
    }

    static func start(_ bug: String, seeds: UInt64, in build: MutantBuild) async throws -> Outcome {
        let planted: [String: String] = MutantBuild.environment(turningOn: bug)!
        func tries(from first: UInt64, through last: UInt64) -> [String] {
            ["--bug", bug, "--first", "\(first)", "--seeds", "\(last)"]
        }
        var (first, skipped): (UInt64, String) = (1, "")
        while let text = try await failure(of: tries(from: first, through: seeds), planted, in: build) {
            // Tests replay the saved schedules.
            guard let number = text.prefixMatch(of: #/(?:seed|script) (\d+)/#).flatMap({ UInt64($0.1) }),
                try await failure(of: tries(from: number, through: number), [:], in: build) != nil
            else { return Outcome(isFound: true, text: text + skipped) }
            (first, skipped) = (number + 1, skipped + "; FAILS WITHOUT THE BUG TOO: \(text)")
        }
        return Outcome(isFound: false, text: "NOT FOUND in \(seeds) seeds" + skipped)
    }

    /// Runs ``HuntCommand``, and returns which try has failed.
    private static func failure(
        of arguments: [String], _ environment: [String: String], in build: MutantBuild
    ) async throws -> String? {
        let process = Process()
        process.executableURL = build.executable
        process.arguments = ["hunt"] + arguments
        // The backtrace of a trap takes seconds and is useless here.
        process.environment = ProcessInfo.processInfo.environment.merging(["SWIFT_BACKTRACE": "enable=no"]) { $1 }
            .merging(environment) { $1 }
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        try process.run()
        let data = await Task.detached { output.fileHandleForReading.readDataToEndOfFile() }.value
        process.waitUntilExit()
        let lines = String(decoding: data, as: UTF8.self).split(separator: "\n")
        let last = lines.last.map(String.init) ?? ""
        if process.terminationReason == .uncaughtSignal { return "\(last): a trap" }
        return process.terminationStatus == 1 ? last : nil
    }

    /// The schedule of the n-th try. Profiles take turns, and the load is what the bug's group needs.
    static func schedule(try number: UInt64, of bug: String) -> Schedule {
        let group: Substring = bug.prefix { $0 != "." }
        let profiles: [Profile] =
            switch group {
            case "raft": [.raft, .elections, .disk, .elections, .raft, .elections, .all]
            case "quotas": [.clock, .all, .calm, .lossy, .clients, .split, .disk]
            case "slots": [.lossy, .all, .disk, .clients, .clock, .split]
            case "rates": [.all, .disk, .clients, .takeovers, .clock, .split]
            case "overload": [.overload]
            case "charges": [.all, .split, .disk, .raft, .clock]
            default: [.all, .takeovers, .split, .disk, .takeovers, .all, .clock, .takeovers, .lossy, .raft]
            }
        let profile: Profile = profiles[Int((number - 1) % UInt64(profiles.count))]
        // Quotas and slots need little other load, and few clients.
        let isQuiet: Bool = group == "quotas" || group == "slots"
        var schedule: Schedule = profile.schedule(
            seed: number, seconds: profile == .elections || profile == .takeovers ? 12 : 6,
            workload: isQuiet ? .quiet : nil)
        if isQuiet { schedule.conditions.clients = min(3, schedule.conditions.clients) }
        switch group {
        case "quotas": schedule.addQuotas()
        case "slots": schedule.conditions.slotsPerSecond = 10
        case "keys": schedule.conditions.isAudited = !schedule.hasWallJumps
        case "charges": (schedule.conditions.gatheringsPerSecond, schedule.conditions.isAudited) = (20, false)
        case "rates":
            (schedule.conditions.gatheringsPerSecond, schedule.conditions.tinyBatches) = (20, false)
            schedule.conditions.isAudited = !schedule.hasWallJumps
        case "raft": schedule.conditions.isAudited = false
        default: break
        }
        return schedule
    }
}

/// The command that ``Hunt`` starts in the build with the bugs. Users do not run it directly.
struct HuntCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "hunt", abstract: "One planted bug, until it is found.", shouldDisplay: false)

    @Option(name: [.long, .customLong("mutant")]) var bug: String
    @Option var seeds: UInt64
    @Option var first: UInt64 = 1

    func run() async throws {
        if first == 1, let file = Mutant.all.first(where: { $0.name == bug })?.regression {
            let path = try MutantBuild.repository().appending(path: "Simulations/Regressions/\(file)").path
            try attempt(ScheduleFile.read(path), named: file)
        }
        for number in stride(from: max(1, first), through: seeds, by: 1) {
            // Only scripts have turns that are long enough for a caller to act meanwhile.
            if bug.hasPrefix("model.") || bug.hasPrefix("rates.") {
                say("script \(number)")
                if ModelRun.report(seed: number, steps: 50, shrinks: false) != nil { throw ExitCode(1) }
            }
            guard !bug.hasPrefix("model.") else { continue }
            let schedule = Hunt.schedule(try: number, of: bug)
            try attempt(schedule, named: "seed \(number), profile \(schedule.profile)")
        }
    }

    /// Exits with code 1 if the run violates an invariant.
    private func attempt(_ schedule: Schedule, named name: String) throws {
        // Print this first, because after a trap it is too late.
        say(name)
        guard let first = try Run.run(schedule).violations.first else { return }
        say("\(name): \(first.invariant)")
        throw ExitCode(1)
    }
}
