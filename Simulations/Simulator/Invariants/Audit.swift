import MillraceAccounts
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// The second promise: nobody within the limit is refused (docs/internals/proof.md).
///
/// The audit looks at keys as a caller does, with a request that costs nothing. It compares the time until a bucket is
/// full with that of an ideal bucket which has made the same admissions. The difference is the key's *loss*.
///
/// It has three parts, after the run has healed and its load has ended:
/// 1. The losses from the run's faults, however those overlapped, are within the sum of what each may cost.
/// 2. Without a fault, busy keys have lost nothing three seconds after their last request.
/// 3. One more fault, alone, costs new, quiet and busy keys no more than the promise says.
///
/// In the log, a fault costs a quiet key only its requests in flight, and a reboot of all machines up to a second.
///
/// A loss below zero means that usage was forgotten, which is always a violation.
final class Audit {
    /// What a fault may cost a quiet key, in nanoseconds of its refill.
    private static let faultCost: Double = 6e9
    private static let second: Int64 = 1_000_000_000

    private let schedule: Schedule
    private let cluster: SimulatedCluster
    private let probes: Probes
    private var violations: [Invariant.Violation] = []
    /// The fault that goes on during the audit, if the log crawls.
    private var slowLog: SlowLog?
    /// When the run's faults began, and the axes and the numbers of tenures at that time.
    private let start: (time: Int64, axes: [Int64?], takeovers: [Int])

    /// Starts the probes that are used during the run's faults. The cluster must be formed.
    init(_ schedule: Schedule, _ cluster: SimulatedCluster) {
        self.schedule = schedule
        self.cluster = cluster
        probes = Probes(cluster: cluster)
        start = (cluster.time, RangeID.all.map(cluster.axis), cluster.takeovers)
        // Slow keys stay, and would take the last places of a small budget from the workload.
        guard cluster.options.keyMemory == nil else { return }
        probes.use(probes.keys("early"), times: 2, during: schedule.faultTime)
        let tide = cluster.draws.within(0...max(0, schedule.faultTime - Audit.second), .probes)
        cluster.after(tide) { [probes] _ in probes.use(probes.keys("tide"), times: 40, during: Audit.second) }
        // The move finds allowances, or comes at any time.
        let isInTide: Bool = cluster.draws.chance(permille: 500, .moves)
        probes.move(after: cluster.draws.within(isInTide ? tide...tide + Audit.second : 0...schedule.faultTime, .moves))
        probes.useWithChangingLimits(Audit.changingKey, times: 20, during: schedule.faultTime)
    }

    private static let changingKey = "\(Probes.prefix)changing"
    private static let unequalKey = "\(Probes.prefix)unequal"

    /// Runs the cluster through the audit, and returns the violations.
    func run() -> [Invariant.Violation] {
        cluster.trace.note("phase", at: cluster.time, [("what", .text("audit"))])
        cluster.keepsDecisions = true
        judgeRun()
        let calm = cluster.time
        if schedule.conditions.crawls { slowLog = SlowLog(cluster) }
        let (quiet, busy) = (probes.keys("once") + probes.keys("rested"), probes.keys("busy"))
        probes.use(probes.keys("once"), times: 1, during: Audit.second)
        probes.use(probes.keys("rested"), times: cluster.draws.within(10...150, .probes), during: Audit.second)
        probes.useWithUnequalLimits(Audit.unequalKey, during: Audit.second)
        let snapshots = cluster.marks[.snapshotAdopted]
        cluster.run(for: 4 * Audit.second)
        // An owner that has fallen behind and gets a snapshot loses its notes.
        func costOfSnapshots(since count: Int) -> Double {
            cluster.marks[.snapshotAdopted] > count ? Double(Audit.second / 2) : 0
        }
        let (noted, snapshotsAtRest) = (costOfSnapshots(since: snapshots), cluster.marks[.snapshotAdopted])
        let rested = judge(quiet, "without a fault", since: calm) {
            Audit.expiring($1) + noted
        } inLog: { _, ledger in
            Audit.countedLate(ledger) + (noted > 0 ? Audit.lent(ledger, since: calm) : 0)
        }
        judgeUsage(of: Audit.unequalKey, under: Probes.unequalLimits[0]) { _, granted, undecided in granted + undecided
        }
        cluster.run(until: calm + 5 * Audit.second)
        let began = cluster.time
        probes.use(busy, times: cluster.draws.within(10...150, .probes), during: 3 * Audit.second / 2)
        probes.useWithChangingLimits(Audit.changingKey, times: 6, during: 3 * Audit.second / 2)
        cluster.run(for: 3 * Audit.second / 2)
        // An outage must last longer than a fault may cost, or nobody would notice if it earned nothing.
        let single = SingleFault(cluster, longestOutage: 30 * Audit.second, .probes)
        let (fault, struck, isClean) = (single.fault, cluster.time, single.isClean)
        let cost: Double = costOfSnapshots(since: snapshotsAtRest) + suffer(single)
        let lostTime: Double = single.reboots ? Double(RefillClock.wallTolerance) : 0
        judge(quiet + probes.keys("new"), "after \(fault.text)", since: calm) { key, _ in
            cost + rested[key, default: 0]
        } inLog: { key, _ in
            lostTime + rested[key, default: 0]
        }
        cluster.run(for: 3 * Audit.second)
        judge(busy, "after \(fault.text)", since: calm) { _, ledger in
            let traffic = isClean || ledger.terms.isExact ? 0 : ledger.busiest(2 * Audit.second, since: began)
            // The next owner admits a request in flight again, although the last one has logged its token.
            let inFlight =
                isClean ? 0 : ledger.offered.count { (struck - Audit.second / 5...struck).contains($0.time) }
            return cost + traffic + Double(inFlight) / ledger.terms.worth(of: 1) + Audit.expiring(ledger)
        } inLog: { _, ledger in
            let keepsLoans: Bool = isClean && cluster.marks[.snapshotAdopted] == snapshots
            return lostTime + Audit.countedLate(ledger) + (keepsLoans ? 0 : Audit.lent(ledger, since: began))
        }
        // Faults may cost it as much again, since it is busy.
        judgeUsage(of: Audit.changingKey, under: Probes.callersLimits[0]) { asked, _, _ in 2 * asked }
        cluster.marks.reach(.audited)
        return violations
    }

    // MARK: - The run's own faults

    private func judgeRun() {
        // Tokens that come back may have expired, and an ideal bucket does not know that.
        // Nor does it know what clients that lie have taken.
        let isKnown: Bool = schedule.conditions.gatheringsPerSecond == 0 && cluster.marks[.forgedReport] == 0
        let loads = isKnown ? schedule.workload.loads : []
        let keys = loads.flatMap { load in
            (0..<min(4, load.keys)).map { Probes.Key(rule: load.rule, name: load.key($0)) }
        }
        let isCalm = schedule.faults.isEmpty && schedule.profile == Profile.calm.rawValue
        judge(keys + probes.keys("early") + probes.keys("tide"), "in the run", since: start.time) { _, ledger in
            isCalm ? Audit.expiring(ledger) : costOfRun(to: ledger)
        } inLog: { key, ledger in
            let faults = Double(isCalm ? 0 : schedule.faults.count + cluster.marks[.snapshotAdopted])
            // If faults overlap, the clock of rates may stand still. The last part of the audit judges single ones.
            let stopped: Int64 = schedule.faults.reduce(0) { $0 + $1.duration + Audit.second }
            let lent: Double = Audit.lent(ledger, since: 0)
            let inLog: Double = Audit.countedLate(ledger) + faults * lent + Double(stopped)
            guard Probes.moving.contains(where: { $0.name == key.rule }) else { return inLog }
            // The move counts all allowances as used.
            return inLog + ledger.busiest(2 * Audit.second, since: 0) + (isCalm ? 0 : costOfRun(to: ledger))
        }
    }

    /// The most that the run's faults may cost a key at its owners.
    private func costOfRun(to ledger: Ledger) -> Double {
        guard let range = ledger.range else { return Audit.expiring(ledger) }
        let faults = schedule.faults.count + cluster.takeovers[range.index] - start.takeovers[range.index]
        // If faults overlap, the axis may stand still. The last part of the audit judges outages.
        let moved = (cluster.axis(of: range) ?? 0) - (start.axes[range.index] ?? 0)
        // A request in flight is refused by the next owner, if the last one has logged its tokens.
        let largest = ledger.offered.reduce(0) { max($0, $1.cost) }
        let refused = Double(min(faults, ledger.offered.count - ledger.grants.count)) * Double(largest)
        return refused / ledger.terms.worth(of: 1) + Double(faults) * costOfFault(to: ledger)
            + Double(max(0, cluster.time - start.time - moved)) + Audit.expiring(ledger)
    }

    // MARK: - One fault

    /// Runs until the fault is over and all ranges are served. Returns what it may cost a quiet key.
    private func suffer(_ single: SingleFault) -> Double {
        if !single.strike(cluster) {
            violated("ranges are not served after \(single.fault.text): \(cluster.servedCounts)")
        }
        // After a crash of all nodes, the drift counts from when they stored their axes, which may be before the audit.
        guard single.isClean else {
            return Audit.faultCost + (single.fault.kind == .crashEverybody ? drift(since: 0) : 0)
        }
        return single.fault.amount == 1 ? Double(SavedAxes.wallTolerance) : 0
    }

    // MARK: - Losses

    /// What may expire unused, because allowances that end soon are not returned.
    private static func expiring(_ ledger: Ledger) -> Double {
        ledger.terms.emissionInterval <= HeldSpan.longLife && ledger.admitted.count > 2 ? Double(HeldSpan.longLife) : 0
    }

    /// How much later than they were spent the log may count the tokens of a loan.
    private static func countedLate(_ ledger: Ledger) -> Double {
        ledger.admitted.count > 2 ? Double(AccountAnswer.maximumLife + AccountAnswer.returningTime) : 0
    }

    /// The most that the log has lent of a key at any time since `start`. A quiet key has no loans.
    private static func lent(_ ledger: Ledger, since start: Int64) -> Double {
        ledger.admitted.count > 2 ? ledger.busiest(2 * Audit.second, since: start) : 0
    }

    /// What clocks and delays may add to a loss since `time`: drift, the margin, and the age of a new owner's stamp.
    private func blur(since time: Int64) -> Double {
        drift(since: time)
            + Double(cluster.parameters.margin + Audit.second / 10 + 10 * cluster.options.timeToSync.upperBound)
    }

    private func drift(since time: Int64) -> Double {
        2 * Double(cluster.parameters.rho) / 1e9 * Double(cluster.time - time)
    }

    /// The most that any one fault may cost a key.
    private func costOfFault(to ledger: Ledger) -> Double {
        Audit.faultCost + Double(cluster.parameters.margin) + ledger.busiest(2 * Audit.second, since: 0)
    }

    /// Checks that each key has lost at most what its home allows, besides its requests in flight. Returns the losses.
    @discardableResult
    private func judge(
        _ keys: [Probes.Key], _ when: String, since time: Int64, atOwners: (Probes.Key, Ledger) -> Double,
        inLog: (Probes.Key, Ledger) -> Double
    ) -> [Probes.Key: Double] {
        var losses: [Probes.Key: Double] = [:]
        let looks = look(at: keys.count) { cluster.known($1, rule: keys[$0].rule, key: keys[$0].name) }
        for (key, look) in zip(keys, looks) {
            guard let look else {
                violated("nobody answers a look at \(key.name) \(when)")
                continue
            }
            let (booked, hasMoved) = (cluster.books.ledgers[look.ledger], cluster.books.hasMoved(look.ledger))
            let ledger: Ledger = hasMoved ? booked.asHeard(at: \.latest) : booked
            // ``CarriedTokens`` judges the keys whose rules have changed.
            guard cluster.books.versions(of: ledger).count == 1 else { continue }
            let loss = Double(look.lead - ledger.idealLead(at: look.asked))
            let largest = ledger.offered.reduce(0) { max($0, $1.cost) }
            let inFlight =
                Double(look.undecided + (hasMoved ? ledger.repeats : 0)) * Double(largest) / ledger.terms.worth(of: 1)
            let crawling = ledger.range.flatMap { slowLog?.cost(in: $0, ofEachFault: costOfFault(to: ledger)) } ?? 0
            // After an election, the clock of rates has allowed for drift twice.
            let allowed: Double = hasMoved ? inLog(key, ledger) + drift(since: time) : atOwners(key, ledger)
            let most = allowed + inFlight + blur(since: time) + crawling
            if loss > most { violated("\(key.name) has lost \(loss / 1e9) s \(when), and may lose \(most / 1e9) s") }
            let slack = Double(cluster.parameters.rho) / 1e9 * Double(cluster.time - start.time) + 1_000
            let least: Ledger = hasMoved ? booked.asHeard(at: \.earliest) : booked
            let gain = Double(least.idealLead(at: look.answered) - look.lead)
            if gain > slack { violated("\(gain / 1e9) s of the usage of \(key.name) are forgotten \(when)") }
            losses[key] = max(0, loss)
        }
        return losses
    }

    /// Whatever limits the callers of a key have brought, it has used what they were granted, and no more than `most`.
    private func judgeUsage(
        of key: String, under limit: Limit, most: (_ asked: Int64, _ granted: Int64, _ undecided: Int64) -> Int64
    ) {
        guard let look = look(at: 1, { cluster.known($1, limit: limit, key: key) })[0] else {
            return violated("nobody answers a look at \(key)")
        }
        let ledger = cluster.books.ledgers[look.ledger]
        let ledgers = cluster.books.places(ofRecord: ledger.record!).map { cluster.books.ledgers[$0] }
        let granted = ledgers.reduce(0) { $0 + $1.grants.reduce(0) { $0 + $1.cost } }
        let asked = ledgers.reduce(0) { $0 + $1.offered.reduce(0) { $0 + $1.cost } }
        let used = ledger.terms.worth(of: look.lead).rounded()
        let undecided = Int64(ledgers.reduce(0) { $0 + $1.undecided })
        guard used < Double(granted) || used > Double(most(asked, granted, undecided)) else { return }
        violated("\(key) has used \(used) tokens, after \(granted) of \(asked) were granted")
    }

    // MARK: - Looks

    private struct Look {
        var ledger: Int
        /// The key's requests that had no decision before the first look.
        var undecided: Int
        /// How long the bucket needs to fill, at some moment between the two times.
        var lead: Int64 = 0
        var asked: Int64
        var answered: Int64 = 0
    }

    /// Looks at `count` keys at random nodes, again and again for up to ten seconds. `find` returns a key at a node.
    private func look(at count: Int, _ find: (_ key: Int, _ node: Int) -> SimulatedCluster.KnownKey?) -> [Look?] {
        var looks = [Look?](repeating: nil, count: count)
        var pending: [Int: (number: UInt64, look: Look)] = [:]
        let end = cluster.time + 10 * Audit.second
        while cluster.time < end, looks.contains(where: { $0 == nil }) {
            for key in looks.indices where looks[key] == nil && pending[key] == nil {
                let node = cluster.draws.below(cluster.nodes.count, .probes)
                guard let known = find(key, node) else { continue }
                let undecided = cluster.books.ledgers[known.ledger].undecided - failedLooks[known.ledger, default: 0]
                let look = Look(ledger: known.ledger, undecided: undecided, asked: cluster.time)
                pending[key] = cluster.request(node, known, cost: 0).map { ($0, look) }
            }
            cluster.run(for: 10_000_000)
            let decisions = cluster.takeDecisions()
            for (key, var asking) in pending {
                guard let decision = decisions[asking.number] else { continue }
                pending[key] = nil
                guard decision.outcome != .unavailable, !decision.isIsolated else {
                    failedLooks[asking.look.ledger, default: 0] += 1
                    continue
                }
                (asking.look.lead, asking.look.answered) = (decision.resetAfter, cluster.time)
                looks[key] = asking.look
            }
        }
        return looks
    }

    /// The looks that got no decision, by ledger. They are not requests in flight.
    private var failedLooks: [Int: Int] = [:]

    private func violated(_ what: String) {
        violations.append(Invariant.Violation(time: cluster.time, invariant: "Audit", what: what))
    }
}
