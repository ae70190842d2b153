import ArgumentParser
import Foundation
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
            The load: \(Workload.all.map(\.name).joined(separator: ", ")), or a file of your own \
            ('simulate help run' has its format). \
            By default, the seed chooses.
            """)
    var workload: String?

    var hasWorkloadFile: Bool { workload.map { Workload.named($0) == nil } ?? false }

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
                "there is no file or workload '\(workload)': name a file, or choose one of \(Workload.all.map(\.name).joined(separator: ", "))"
            )
        }
    }

    /// Reads the scenario that `--workload` names, and applies the other options to it. Nil if it names no file.
    func scenario() throws -> Scenario? {
        guard let workload, hasWorkloadFile else { return nil }
        var scenario: Scenario = try ScenarioFile.read(workload, nodes: nodes, seconds: seconds)
        guard let profile else { return scenario }
        guard scenario.faults == nil else {
            throw ValidationError("\(workload) has 'faults', so it gets no random ones: omit --profile")
        }
        scenario.profile = profile
        return scenario
    }

    /// A function that makes the schedule of a seed. Reads the scenario, if there is one.
    func maker() throws -> @Sendable (UInt64) -> Schedule { maker(of: try scenario()) }

    /// The same, for a caller who has read ``scenario()`` already.
    func maker(of scenario: Scenario?) -> @Sendable (UInt64) -> Schedule {
        if let scenario, let workload { return { scenario.schedule(seed: $0, named: workload) } }
        let chosen: Profile = profile.flatMap(Profile.init(rawValue:)) ?? .all
        let load: Workload? = workload.flatMap { Workload.named($0) }
        return { [nodes, seconds] in
            chosen.schedule(seed: $0, nodes: nodes, seconds: Int64(seconds ?? 6), workload: load)
        }
    }
}
