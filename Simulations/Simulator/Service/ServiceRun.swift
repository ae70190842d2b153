import MillraceLimiterCore
import MillraceNodeRuntime

/// Plays a user's scenario: the load and the faults, then a calm time in which all calls end, and then the export.
enum ServiceRun {
    /// How long the calls may take to end after the load, beyond their waits, in nanoseconds. A reservation of a
    /// process that has died expires within that time.
    private static let longestSettling: Int64 = 70_000_000_000
    /// How long the nodes get to withdraw the attempts that they have answered with an error.
    private static let lastWait: Int64 = 1_000_000_000

    /// The cluster must have been formed.
    static func play(_ schedule: Schedule, in cluster: SimulatedCluster) -> ServiceRecord {
        let service = Service(schedule.workload, cluster)
        _ = cluster.run(atMost: longestSettling) { $0.clients.allSatisfy { $0.process?.directory != nil } }
        let start: Int64 = cluster.time
        service.start(until: start + schedule.faultTime)
        Run.playFaults(of: schedule, in: cluster)
        cluster.trace.note("phase", at: cluster.time, [("what", .text("the load ends"))])
        let rules: [Rule] = cluster.options.rules
        let waits: [Int64] = rules.map(\.maximumWait) + schedule.workload.loads.compactMap(\.service?.slotWait)
        _ = cluster.run(atMost: longestSettling + waits.sorted().suffix(2).reduce(0, +)) { _ in service.isSettled }
        cluster.run(for: lastWait)
        // A node that was removed, or has lost its disk, takes a while to come back.
        if schedule.faults.contains(where: { $0.kind == .leave }) { cluster.run(for: Liveness.recovery) }
        _ = cluster.run(atMost: longestSettling) { cluster in
            cluster.living.allSatisfy { cluster.nodes[$0].process!.runtime.ruleNames.count >= rules.count }
        }
        var bills: [String: [String: Int64]] = [:]
        for rule in rules where rule.billedPeriod != nil {
            bills[rule.name] = BillReader(cluster: cluster).bill(of: rule)
        }
        return ServiceRecord(start: start, calls: service.calls, bills: bills)
    }

    /// Why the nodes would reject the calls of a load as errors; nil if they take all.
    static func refusal(of workload: Workload, by directory: RuleDirectory) -> String? {
        for (number, load) in workload.loads.enumerated() {
            let permits: [ClientCall.Permit] = load.parts.compactMap { part in
                directory.rules.first { $0.rule.name == part.rule }
                    .map { ClientCall.Permit(rule: $0.rule, key: part.key(0), plan: part.plan, cost: part.minimumCost) }
            }
            let kind: ClientCall.Kind = load.service?.reservation.map { .reserve(life: $0.work) } ?? .acquire
            for step in load.steps(asking: permits) {
                let call = ClientCall(kind: kind, permits: step, id: IdempotencyKey(automatic: 0))
                if let refusal = call.refusal(by: directory) { return "load[\(number)]: \(refusal)" }
            }
        }
        return nil
    }
}
