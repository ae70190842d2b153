import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// One run of a schedule, and the violations that it found.
package struct Run: Sendable {
    package struct Result: Sendable {
        package var schedule: Schedule
        package var violations: [Invariant.Violation]
        package var hash: UInt64
        /// The number of events in the trace.
        package var events: Int
        package var simulatedNanoseconds: Int64
        package var marks: Marks
        package var trace: Trace
        package var admitted = 0
        /// What callers have seen, in the order in which they asked; empty unless the run keeps it.
        package var requests: [SeenRequest] = []
        /// Nil unless the workload is a user's service.
        package var service: ServiceRecord?

        package var isFine: Bool { violations.isEmpty }
    }

    /// Runs a schedule to its end. With `keepsTrace`, the result has every event.
    package static func run(_ schedule: Schedule, keepsTrace: Bool = false, keepsRequests: Bool = false) throws
        -> Result
    {
        if let flood = schedule.conditions.flood {
            var run = try FloodRun(schedule, flood, keepsTrace: keepsTrace)
            return try run.run()
        }
        let cluster = try Run.cluster(schedule, keepsTrace: keepsTrace, keepsRequests: keepsRequests)
        let drift = max(
            schedule.conditions.drift,
            schedule.faults.filter { $0.kind == .drift }.map { abs($0.amount) }.max() ?? 0)
        let jumps = schedule.faults.contains { $0.kind == .step }
        let hasLies = schedule.faults.contains { $0.kind == .lie }
        if hasLies {
            // A node that cannot trust its disk can promise nothing. But it must not trap, and its queues must stay
            // within their limits.
            cluster.invariants = [QueueLimits()]
        } else if !jumps {
            cluster.invariants = Invariant.all(
                rho: schedule.conditions.rho, beyond: max(0, drift - schedule.conditions.rho / 2),
                lag: schedule.longestDelay)
        } else {
            // A clock that jumps unnoticed breaks every promise that depends on clocks. Raft does not.
            let goesBack: Bool = schedule.faults.contains { $0.kind == .step && $0.amount < 0 }
            cluster.invariants = (goesBack ? [] : Invariant.whileClocksAdvance()) + Invariant.independentOfClocks()
        }
        for i in cluster.nodes.indices { for invariant in cluster.invariants { invariant.started(i, cluster) } }
        try cluster.formOrThrow()
        guard !schedule.workload.isService else {
            let record: ServiceRecord = ServiceRun.play(schedule, in: cluster)
            var result: Result = result(of: schedule, cluster, violations: [])
            result.service = record
            return result
        }
        let formed = cluster.time
        let end = formed + schedule.faultTime
        let load = LoadDriver(schedule.workload)
        load.start(cluster)
        load.start(clients: schedule.conditions.clients, cluster)
        GatheringDriver(schedule.workload, perSecond: schedule.conditions.gatheringsPerSecond, until: end).start(
            cluster)
        if schedule.conditions.slotsPerSecond > 0, let rule = cluster.options.slotRule {
            SlotDriver(rule, perSecond: schedule.conditions.slotsPerSecond, until: end).start(cluster)
        }
        cluster.read(perSecond: schedule.conditions.readsPerSecond, until: end)
        if schedule.conditions.hasQuotas { QuotaDriver(cluster: cluster).start(for: schedule.faultTime) }
        if schedule.conditions.hasQuotas, schedule.conditions.hasJournal {
            cluster.journalDriver = JournalDriver(cluster, for: schedule.faultTime)
        }
        let audit = schedule.hasAudit ? Audit(schedule, cluster) : nil
        playFaults(of: schedule, in: cluster)
        cluster.trace.note("phase", at: cluster.time, [("what", .text("liveness"))])
        var violations =
            hasLies ? [] : Liveness.judge(cluster, schedule.workload, isPromised: schedule.label == nil)
        load.stop()
        cluster.run(for: 4_000_000_000)
        Run.noteMarks(cluster)
        if let audit, violations.isEmpty { violations = audit.run() }
        if schedule.conditions.hasQuotas, schedule.label == nil, violations.isEmpty {
            violations = QuotaAudit(schedule, cluster).run()
        }
        return result(of: schedule, cluster, violations: violations)
    }

    /// Runs the cluster through the time of its faults, and then repairs what is still broken.
    static func playFaults(of schedule: Schedule, in cluster: SimulatedCluster) {
        look(cluster)
        for (number, fault) in schedule.faults.enumerated() {
            cluster.after(fault.at) { Injector.inject(fault, number, $0, schedule) }
        }
        cluster.run(for: schedule.faultTime)
        Injector.heal(cluster, lost: schedule.conditions.lost)
    }

    private static func result(of schedule: Schedule, _ cluster: SimulatedCluster, violations: [Invariant.Violation])
        -> Result
    {
        var violations: [Invariant.Violation] = violations + cluster.verdict()
        violations.sort { $0.time < $1.time }
        for violation in violations {
            cluster.trace.note(
                "violation", at: violation.time, [("what", .text("\(violation.invariant): \(violation.what)"))])
        }
        return Result(
            schedule: schedule, violations: violations, hash: cluster.trace.hash, events: cluster.trace.count,
            simulatedNanoseconds: cluster.time, marks: cluster.marks, trace: cluster.trace, requests: cluster.seen)
    }

    private static func cluster(_ schedule: Schedule, keepsTrace: Bool, keepsRequests: Bool) throws -> SimulatedCluster
    {
        var options = SimulatedCluster.Options()
        options.nodes = schedule.nodes
        options.rules = try schedule.workload.rules.map { try $0.rule() }
        if schedule.conditions.slotsPerSecond > 0 { options.rules.append(try SlotDriver.rule()) }
        if schedule.hasAudit { options.rules += try Probes.rules(under: schedule.conditions) }
        if schedule.conditions.hasQuotas {
            options.rules += try Tariff.rules(withJournals: schedule.conditions.hasJournal)
        }
        // Otherwise the promise for buckets would rely on these wall clocks.
        if schedule.hasWallJumps { options.outageRefill = .sameBoot }
        options.conditions = schedule.conditions
        if schedule.conditions.bucketsPerRange < Schedule.Conditions().bucketsPerRange {
            // The budget differs from the one of the first entry, so that the leader has to log it.
            let keys = (schedule.conditions.bucketsPerRange + 2) * RangeID.count
            options.keyMemory = keys * KeyBudget.busyBytes
        }
        (options.keepsTrace, options.keepsRequests) = (keepsTrace, keepsRequests)
        if schedule.workload.isService {
            // In an outage, each of a service's waiting calls is an event.
            (options.keepsRequests, options.checksStates, options.maximumEvents) = (true, false, 50_000_000)
        }
        return SimulatedCluster(seed: schedule.seed, options: options)
    }

    private static func look(_ cluster: SimulatedCluster) {
        cluster.after(20_000_000) { cluster in
            for invariant in cluster.invariants { invariant.looked(cluster) }
            var union: UInt64 = 0
            for i in cluster.living {
                let served = cluster.nodes[i].process!.vitals.served
                if union & served != 0 { cluster.marks.reach(.zombie) }
                union |= served
            }
            if cluster.living.isEmpty { cluster.marks.reach(.everybodyDown) }
            look(cluster)
        }
    }

    private static func noteMarks(_ cluster: SimulatedCluster) {
        // The cluster has healed long ago, so nothing else can have brought all ranges together.
        if cluster.living.count > 1, cluster.servedCounts.contains(RangeID.count) { cluster.marks.reach(.soleOwner) }
        for i in cluster.living {
            let runtime = cluster.nodes[i].process!
            let (owner, holder) = (runtime.runtime.ownerCounters, runtime.runtime.holderCounters)
            cluster.marks.reach(.keyRefused, times: Int(owner.refusedKeys))
            cluster.marks.reach(.repeatedReport, times: Int(owner.repeatedReports))
            cluster.marks.reach(.allowanceLost, times: Int(holder.lostAllowances))
        }
    }
}
