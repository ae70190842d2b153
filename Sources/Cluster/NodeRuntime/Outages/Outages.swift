import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft

/// Lets an outage refill buckets. A node stores how far the axes have come, and its next process tells the log how far
/// they have come since (docs/internals/owners.md, "Outages").
struct Outages: ~Copyable {
    /// What a new process has measured, until the log has it and the other nodes have answered.
    private struct Outage {
        let stamps: [Stamp]
        let isCertain: Bool
        /// When the stamps were right.
        let measuredAt: ClockTime
        /// The ticks at which this process has had a leader.
        var ticksWithLeader: UInt64 = 0
        /// The tick at which the log had it.
        var loggedAt: UInt64?
    }

    private var outage: Outage?
    /// The first tick at which owners may be asked for their axes again.
    private var nextQuestion: UInt64 = 0
    /// Whether another node has measured an outage by its wall clock, and this process should say what it knows.
    private var owesStamps: Bool = false
    /// The state of things when the driver was last told to store the axes.
    private var saved: (changes: UInt64, applied: LogIndex, refill: RefillClock.Estimate?, at: ClockTime)
    /// Whether the disk has refused them.
    private var hasFailedToSave: Bool = false

    /// How often the axes are stored again while the log moves, in nanoseconds. Older readings lose more to drift.
    private static let savingInterval: Int64 = 60_000_000_000
    /// How soon a write that has failed is tried again, in nanoseconds.
    private static let retryInterval: Int64 = 1_000_000_000
    /// How far the stored estimate of the clock of rates may be behind this process's, in nanoseconds. A node that has
    /// caught up with the log knows of more time than when it applied an old batch or a snapshot.
    private static let refillTolerance: Int64 = 100_000_000

    init(now: ClockTime) { saved = (0, 0, nil, now) }

    /// Whether this process has yet to tell the log of an outage, or to hear the other nodes' answers.
    var isMeasuring: Bool { outage != nil }

    /// Measures the outage since the last process of this cluster stored its axes.
    mutating func measure(since axes: SavedAxes, at now: MachineTime, refills: OutageRefill, in replica: inout Replica)
    {
        guard let (time, isCertain) = axes.outage(until: now, refills: refills) else { return }
        outage = Outage(stamps: axes.stamps, isCertain: isCertain, measuredAt: now.clock + -time)
        guard var refill = axes.refill else { return }
        refill.isCertain = refill.isCertain && isCertain
        replica.resumeRefill(from: refill, at: now.clock + -time)
    }

    /// What the next process on this disk needs to measure an outage; nil if the stored axes must stay.
    func axesToSave(of replica: borrowing Replica, owner: borrowing Owner, at now: MachineTime) -> SavedAxes? {
        guard outage == nil, !replica.state.awaitsSwitch, let cluster = replica.cluster else { return nil }
        return SavedAxes(
            cluster: cluster, time: now, stamps: owner.stamps(state: replica.state, now: now.clock),
            refill: replica.clock.refill(after: replica.state, now: now.clock))
    }

    mutating func couldNotSaveAxes() { hasFailedToSave = true }

    /// The clock may have stopped or jumped, so what it has measured does not count.
    mutating func distrustClock() { outage = nil }

    /// Handles an applied `outage` entry. One wall clock moves no stamp, so processes that ran through the outage
    /// answer with what they know for certain.
    mutating func applied(isOwn: Bool, isCertain: Bool, at tick: UInt64) {
        guard let known = outage else {
            owesStamps = owesStamps || !isOwn && !isCertain
            return
        }
        if isCertain, isOwn || known.loggedAt != nil {
            outage = nil
        } else if isOwn {
            outage?.loggedAt = known.loggedAt ?? tick
        }
    }

    /// Tells the log of an outage. After that, it says when the axes should be stored.
    mutating func tick(_ replica: inout Replica, owner: inout Owner, into outputs: inout Outputs, now: ClockTime) {
        askForAxes(replica, owner: &owner, into: &outputs, now: now)
        if let outage { return report(outage, to: &replica, now: now) }
        if owesStamps { Self.propose(owner.stamps(state: replica.state, now: now), isCertain: true, to: &replica) }
        owesStamps = false
        let (age, drift): (Int64, DriftBound) = (now - saved.at, replica.state.parameters.drift)
        let refill: RefillClock.Estimate? = replica.clock.refill(after: replica.state, now: now)
        let gain: Int64 = (refill?.time ?? 0) - (saved.refill?.after(age, drift: drift).time ?? 0)
        let knowsMore: Bool =
            owner.anchorChanges != saved.changes || refill?.run != saved.refill?.run || gain > Self.refillTolerance
        let isOld: Bool =
            hasFailedToSave
            ? age > Self.retryInterval : age > Self.savingInterval && replica.state.applied != saved.applied
        guard !replica.state.awaitsSwitch, isOld || knowsMore else { return }
        saved = (owner.anchorChanges, replica.state.applied, refill, now)
        hasFailedToSave = false
        outputs.savesAxes = true
    }

    /// Keeps a bracket of each axis, so that an outage counts even if it begins while this process takes a range over.
    private mutating func askForAxes(
        _ replica: borrowing Replica, owner: inout Owner, into outputs: inout Outputs, now: ClockTime
    ) {
        guard replica.ticks >= nextQuestion, replica.raft.leader != nil, !replica.state.awaitsSwitch else { return }
        let timing: NodeConfiguration.Timing = replica.configuration.timing
        nextQuestion = replica.ticks + timing.ticks(timing.detection) / 2
        for node in owner.ownersToAsk(state: replica.state, now: now) {
            if node == replica.configuration.node {
                owner.take(owner.readings(now: now), askedAt: now, now: now)
            } else {
                outputs.send(.readAxes(incarnation: replica.configuration.incarnation, askedAt: now), to: node)
            }
        }
    }

    private mutating func report(_ known: Outage, to replica: inout Replica, now: ClockTime) {
        guard replica.raft.leader != nil, !replica.state.awaitsSwitch else { return }
        let detection: UInt64 = replica.configuration.timing.ticks(replica.configuration.timing.detection)
        outage?.ticksWithLeader += 1
        // This node gets no ranges meanwhile, so it must not try for ever.
        guard known.ticksWithLeader < 5 * detection, replica.ticks - (known.loggedAt ?? replica.ticks) <= detection / 4
        else {
            outage = nil
            return
        }
        guard known.loggedAt == nil, known.ticksWithLeader % max(1, detection / 2) == 0 else { return }
        let passed: Int64 = replica.state.parameters.drift.shortest(now - known.measuredAt)
        let stamps: [Stamp] = known.stamps.map { Stamp(range: $0.range, epoch: $0.epoch, axis: $0.axis + passed) }
        Self.propose(stamps, isCertain: known.isCertain, to: &replica)
    }

    private static func propose(_ stamps: [Stamp], isCertain: Bool, to replica: inout Replica) {
        let readings: [Stamp] = stamps.filter(\.axis.isReading)
        _ = replica.propose(.outage(readings, by: replica.configuration.node, isCertain: isCertain, replica.request(0)))
    }
}
