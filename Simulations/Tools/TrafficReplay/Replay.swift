import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime
package import MillraceRunReports
import MillraceSimulator

/// Why a recording cannot be replayed under some rules.
package struct ReplayError: Error, Equatable, CustomStringConvertible {
    package let description: String
}

/// Sends the requests of a recording through a simulated cluster, which runs the production code.
package struct Replay: Sendable {
    let recording: Recording
    let names: KeyNames
    /// The rules that apply to the recorded keys.
    package let rules: [Rule]
    package let incident: Incident?
    let seed: UInt64

    /// A replay under the recorded rules, some of which may be replaced by `changes` of the same name. A trial among
    /// the changes replaces the rule that it is tried beside.
    ///
    /// Throws if a change has overrides, and the names of the keys are missing.
    package init(
        _ recording: Recording, _ names: KeyNames, changes: [Rule] = [], incident: Incident? = nil, seed: UInt64 = 1
    ) throws(ReplayError) {
        self.recording = recording
        self.names = names
        self.incident = incident
        self.seed = seed
        for change in changes
        where recording.rules.contains(where: {
            $0.name == change.name && $0.concurrency?.slots != change.concurrency?.slots
        }) {
            throw ReplayError(
                description:
                    "rule '\(change.name)' has a different concurrency, but recordings have no requests for slots: "
                    + "leave that change out")
        }
        var rules: [Rule] = []
        let used = Set(recording.keys.compactMap(\.rule))
        for (place, recorded) in recording.rules.enumerated() where used.contains(place) {
            let trial = try changes.first { $0.tries == recorded.name }.map { trial throws(ReplayError) in
                try Replay.rule(trial, inPlaceOf: recorded)
            }
            guard let change = trial ?? changes.first(where: { $0.name == recorded.name }) else {
                rules.append(try Replay.restoringOverrides(of: recorded, place, recording, names))
                continue
            }
            guard change.overrides.isEmpty || names.areKnown else {
                throw ReplayError(
                    description:
                        "rule '\(change.name)' has overrides for single keys, and the recording has only numbers "
                        + "instead of keys: name the file with their names")
            }
            rules.append(change)
        }
        self.rules = rules
    }

    /// The trial as a rule in force, under the name of the rule that it replaces.
    private static func rule(_ trial: Rule, inPlaceOf recorded: Rule) throws(ReplayError) -> Rule {
        var rule = trial
        (rule.name, rule.shadow) = (recorded.name, false)
        do { return try rule.with(trial.overrides) } catch { throw ReplayError(description: "\(error)") }
    }

    /// The recorded rule, with the overrides that the recorded keys had.
    private static func restoringOverrides(
        of rule: Rule, _ place: Int, _ recording: Recording, _ names: KeyNames
    ) throws(ReplayError) -> Rule {
        var overrides: [Rule.Override] = []
        for (number, key) in recording.keys.enumerated()
        where key.rule == place && key.limit != rule.limit(ofPlan: key.account.plan) {
            overrides.append(Rule.Override(key: names[key: number], limit: key.limit))
        }
        do { return try rule.with(overrides) } catch {
            throw ReplayError(description: "the recording contradicts itself: \(error)")
        }
    }

    package struct Result: Sendable {
        /// What became of each request.
        package var outcomes: [Recording.Outcome]
        /// What the incident has done to each rule; nil unless that was asked for.
        package var report: (table: RuleOutcomes, story: FaultStory)?
    }

    /// Runs to the end. `told` receives the number of requests made so far.
    package func run(reports: Bool = false, told: @escaping (Int) -> Void = { _ in }) throws(ReplayError) -> Result {
        var options = SimulatedCluster.Options()
        (options.nodes, options.keepsRequests) = (recording.nodes, reports)
        options.conditions.tableCapacity = 262_144
        // Clock drift would only add noise to the comparison of two runs.
        options.conditions.drift = 0
        let driver = ReplayDriver(self, told)
        let usage = EarlierUsage(self, preparation: driver.preparation)
        if let usage { (options.conditions.wallStart, options.conditions.wallSkew) = (usage.wallStart, 0) }
        let cluster = SimulatedCluster(seed: seed, options: options)
        cluster.keepsDecisions = true
        cluster.form()
        try usage?.countQuotas(in: cluster, noting: &driver.otherUsage)
        if !rules.isEmpty { try cluster.apply(rules) }
        usage?.changeKeys(in: cluster, under: rules, noting: &driver.otherUsage)
        driver.spendWhatWasSpent(cluster)
        driver.start(cluster)
        for (number, fault) in (incident?.faults ?? []).enumerated() {
            cluster.after(fault.at) { $0.inject(fault, number: number) }
        }
        cluster.run(for: recording.duration)
        _ = cluster.run(atMost: ReplayDriver.timeout) { _ in driver.isSettled(cluster) }
        return Result(outcomes: driver.outcomes, report: reports ? report(on: cluster, driver) : nil)
    }

    private func report(on cluster: SimulatedCluster, _ driver: ReplayDriver) -> (RuleOutcomes, FaultStory) {
        var callers: Rule? = recording.keys.first { $0.rule == nil }.flatMap { try? Rule(name: "own", limit: $0.limit) }
        callers?.name = SeenRequest.callersLimit
        let conditions: Schedule.Conditions = cluster.options.conditions
        var table = RuleOutcomes(
            of: cluster.seen, under: rules + [callers].compactMap(\.self), conditions, beside: driver.otherUsage)
        table.removeRowsWithoutRequests()
        var schedule = Schedule(
            seed: seed, profile: "", nodes: recording.nodes, faultTime: recording.duration, conditions: conditions,
            workload: Workload(name: "", rules: [], loads: []))
        schedule.faults = incident?.faults ?? []
        return (table, FaultStory("the recorded requests begin", at: driver.start, cluster.trace, of: schedule, table))
    }
}

extension SimulatedCluster {
    func apply(_ rules: [Rule]) throws(ReplayError) {
        switch leader.flatMap({ change($0, rules.map { .put($0) }) }) {
        case .applied: break
        case .refused(let reason), .notProposed(let reason):
            throw ReplayError(description: "the cluster refuses the rules: \(reason)")
        case .unknown, nil: throw ReplayError(description: "the cluster does not take the rules: use fewer of them")
        }
    }
}
