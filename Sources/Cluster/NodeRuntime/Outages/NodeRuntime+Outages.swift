import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft

// An outage refills buckets. A node stores how far the axes have come, and its next process tells the log how far they
// have come since (docs/internals/owners.md, "Outages").

/// What a new process has measured, until the log has it and the other nodes have answered.
struct Outage {
    var stamps: [Stamp]
    var isCertain: Bool
    /// When the stamps were right.
    var measuredAt: ClockTime
    /// The ticks at which this process has had a leader.
    var ticksWithLeader: UInt64 = 0
    /// The tick at which the log had it.
    var loggedAt: UInt64?
}

extension NodeRuntime {
    /// How often the axes are stored again while the log moves, in nanoseconds. Older readings lose more to drift.
    private static var savingInterval: Int64 { 60_000_000_000 }
    /// How soon a write that has failed is tried again, in nanoseconds.
    private static var retryInterval: Int64 { 1_000_000_000 }

    /// How far the stored estimate of the clock of rates may be behind this process's, in nanoseconds. A node that has
    /// caught up with the log knows of more time than when it applied an old batch or a snapshot.
    private static var refillTolerance: Int64 { 100_000_000 }

    /// Takes what the last process on this disk has stored. Call it before the first event.
    public mutating func resume(from saved: SavedAxes, at now: MachineTime, refills: OutageRefill) {
        if now.boot != 0, now.boot == saved.time.boot { leapWatch.read(saved.time.wall, now: saved.time.clock) }
        guard saved.cluster == cluster else { return }
        leftovers = LeftoverBatches(saved.leftovers)
        guard let (time, isCertain) = saved.outage(until: now, refills: refills) else { return }
        outage = Outage(stamps: saved.stamps, isCertain: isCertain, measuredAt: now.clock + -time)
        guard var refill = saved.refill else { return }
        refill.isCertain = refill.isCertain && isCertain
        refillWatch.resume(from: refill, at: now.clock + -time)
    }

    /// What the next process on this disk needs to measure an outage; nil if the stored axes must stay.
    public func savedAxes(at now: MachineTime) -> SavedAxes? {
        guard outage == nil, !state.awaitsSwitch, let cluster else { return nil }
        let stamps: [Stamp] = owner.stamps(state: state, now: now.clock)
        var saved = SavedAxes(cluster: cluster, time: now, stamps: stamps, leftovers: leftovers.batches)
        saved.refill = refillWatch.estimate(
            of: state.accounts.clock.refill, drift: state.parameters.drift, now: now.clock)
        return saved
    }

    /// The same, with the tokens that this process has not returned. It must handle no event afterwards.
    package func savedAxes(atStop now: MachineTime) -> SavedAxes? {
        var saved: SavedAxes? = savedAxes(at: now)
        saved?.leftovers += accountBatcher.leftovers(applied: state.applied)
        return saved
    }

    /// The disk has refused ``savedAxes(at:)``. Those that it has may be of earlier epochs, and measure no outage.
    public mutating func couldNotSaveAxes() { axesSaved.hasFailed = true }

    /// Handles an applied `outage` entry. One wall clock moves no stamp, so processes that ran through the outage
    /// answer with what they know for certain.
    mutating func noteOutage(of request: RequestID, isCertain: Bool) {
        let isOwn = request.incarnation == configuration.incarnation
        guard let known = outage else {
            owesStamps = owesStamps || !isOwn && !isCertain
            return
        }
        if isCertain, isOwn || known.loggedAt != nil {
            outage = nil
        } else if isOwn {
            outage!.loggedAt = known.loggedAt ?? ticks
        }
    }

    /// Tells the log of an outage. After that, it says when the axes should be stored.
    mutating func followOutages(now: ClockTime) {
        askForAxes(now: now)
        guard outage == nil else { return reportOutage(now: now) }
        if owesStamps { propose(owner.stamps(state: state, now: now), isCertain: true) }
        owesStamps = false
        let (age, drift): (Int64, DriftBound) = (now - axesSaved.at, state.parameters.drift)
        let refill: RefillClock.Estimate? = refillWatch.estimate(
            of: state.accounts.clock.refill, drift: drift, now: now)
        let gain: Int64 = (refill?.time ?? 0) - (axesSaved.refill?.after(age, drift: drift).time ?? 0)
        let knowsMore: Bool =
            owner.anchorChanges != axesSaved.changes || refill?.run != axesSaved.refill?.run
            || gain > NodeRuntime.refillTolerance
        let isOld: Bool =
            axesSaved.hasFailed
            ? age > NodeRuntime.retryInterval : age > NodeRuntime.savingInterval && state.applied != axesSaved.applied
        guard !state.awaitsSwitch, isOld || knowsMore else { return }
        axesSaved = (owner.anchorChanges, state.applied, refill, now, false)
        outputs.savesAxes = true
    }

    /// Keeps a bracket of each axis, so that an outage counts even if it begins while this process takes a range over.
    private mutating func askForAxes(now: ClockTime) {
        guard ticks >= nextAxesQuestion, raft.leader != nil, !state.awaitsSwitch else { return }
        nextAxesQuestion = ticks + configuration.timing.ticks(configuration.timing.detection) / 2
        for node in owner.ownersToAsk(state: state, now: now) {
            if node == configuration.node {
                owner.take(owner.readings(now: now), askedAt: now, now: now)
            } else {
                send(.readAxes(incarnation: configuration.incarnation, askedAt: now), to: node)
            }
        }
    }

    private mutating func reportOutage(now: ClockTime) {
        guard raft.leader != nil, !state.awaitsSwitch, let known = outage else { return }
        let detection = configuration.timing.ticks(configuration.timing.detection)
        outage!.ticksWithLeader += 1
        // This node gets no ranges meanwhile, so it must not try for ever.
        guard known.ticksWithLeader < 5 * detection, ticks - (known.loggedAt ?? ticks) <= detection / 4 else {
            outage = nil
            return
        }
        guard known.loggedAt == nil, known.ticksWithLeader % max(1, detection / 2) == 0 else { return }
        let passed = state.parameters.drift.shortest(now - known.measuredAt)
        let stamps = known.stamps.map { Stamp(range: $0.range, epoch: $0.epoch, axis: $0.axis + passed) }
        propose(stamps, isCertain: known.isCertain)
    }

    private mutating func propose(_ stamps: [Stamp], isCertain: Bool) {
        let request = RequestID(incarnation: configuration.incarnation, number: 0)
        _ = propose(.outage(stamps.filter(\.axis.isReading), by: configuration.node, isCertain: isCertain, request))
    }
}
