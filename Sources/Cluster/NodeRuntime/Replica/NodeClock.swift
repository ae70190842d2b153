import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft

/// What a node knows of wall clocks and of the cluster's clock: the readings that a leader stamps batches with, and
/// the batches' deadlines (design, section 10).
struct NodeClock: ~Copyable {
    /// The last reading of this machine's wall clock, in nanoseconds since 1970.
    private(set) var lastReading: (wall: Int64, readAt: ClockTime)?
    private let node: NodeID
    private var wallClocks: WallClocks
    private var leapWatch = LeapWatch()
    private var refillWatch: RefillWatch
    /// When the last batch of operations on accounts was applied, and the term of its entry.
    private var lastBatch: (at: ClockTime, term: Term) = (ClockTime(ns: 0), 0)

    init(_ configuration: NodeConfiguration, now: ClockTime) {
        node = configuration.node
        wallClocks = WallClocks(now: now)
        refillWatch = RefillWatch(seed: configuration.seed ^ configuration.incarnation)
    }

    // MARK: Events

    /// Takes what this machine's wall clock shows at `now`.
    mutating func read(_ wall: Int64, clusterTime: Int64, hasLeader: Bool, now: ClockTime) {
        let bounded: Int64 = min(max(0, wall), Period.latestTime)
        lastReading = (bounded, now)
        // If the cluster has followed, it was no leap after all. And a process that has started during a leap must
        // notice the next one.
        let lead: Int64 = bounded - clusterTime
        if leapWatch.leap > 0 ? lead < ClusterClock.longestLeap : abs(lead) <= ClusterClock.tolerance {
            leapWatch = LeapWatch()
        }
        leapWatch.read(wall, now: now)
        wallClocks.heard(wall, leap: leapWatch.leap, from: node, now: now)
        wallClocks.tick(hasLeader: hasLeader, now: now)
    }

    /// Reads the clocks that travel with Raft's messages. Call it before Raft takes the message.
    mutating func hear(_ message: Message, now: ClockTime) {
        switch message.body {
        case .heartbeatResponse(_, let context):
            if let status = NodeStatus(decoding: context), let wall = status.wallClock {
                wallClocks.heard(wall, leap: status.wallLeap, from: message.from, now: now)
                refillWatch.hear(status.refill, from: message.from, now: now)
            }
        case .append, .snapshotChunk: wallClocks.receivedEntries(now: now)
        default: break
        }
    }

    /// Notes an applied batch, which may not have counted.
    mutating func sawBatch(of term: Term, in state: borrowing ReplicatedState, now: ClockTime) {
        lastBatch = (now, term)
        saw(state, now: now)
    }

    /// Notes how far the state's clock of rates has come.
    mutating func saw(_ state: borrowing ReplicatedState, now: ClockTime) {
        refillWatch.saw(state.accounts.clock.refill, drift: state.parameters.drift, now: now)
    }

    /// The process's clock may have stopped or jumped since the last reading.
    mutating func distrust(drift: DriftBound, now: ClockTime) {
        wallClocks.distrustClock(since: lastReading?.readAt, now: now)
        refillWatch.distrustClock(since: lastReading?.readAt, drift: drift, now: now)
        lastReading = nil
    }

    mutating func resume(from time: MachineTime) { leapWatch.read(time.wall, now: time.clock) }

    mutating func resume(from estimate: RefillClock.Estimate, at time: ClockTime) {
        refillWatch.resume(from: estimate, at: time)
    }

    /// The reading for a batch that this leader appends now; nil if it has not heard enough wall clocks yet.
    mutating func stamp(
        in term: Term, voters: [NodeID], after state: borrowing ReplicatedState, now: ClockTime
    ) -> ClockReading? {
        let drift: DriftBound = state.parameters.drift
        guard var reading = wallClocks.stamp(voters: voters, drift: drift, now: now) else { return nil }
        reading.refill = refillWatch.reading(
            as: node, in: term, voters: voters, after: state.accounts.clock.refill, drift: drift, now: now)
        return reading
    }

    // MARK: Questions

    func wall(at now: ClockTime) -> Int64? { lastReading.map { $0.wall + (now - $0.readAt) } }

    /// How far the log's clock of rates has come by now at least.
    func refill(after state: borrowing ReplicatedState, now: ClockTime) -> RefillClock.Estimate? {
        refillWatch.estimate(of: state.accounts.clock.refill, drift: state.parameters.drift, now: now)
    }

    /// A status for the leader, with this node's clocks.
    func adding(to status: NodeStatus, drift: DriftBound, now: ClockTime) -> NodeStatus {
        var status: NodeStatus = status
        (status.wallClock, status.wallLeap) = (wall(at: now), leapWatch.leap)
        status.refill = refillWatch.estimates(drift: drift, now: now)
        return status
    }

    /// The deadline of a batch that leaves now. Only under one leader does steady time keep up with real time. So the
    /// deadline may have passed already. Then the batch still moves the clock, and its next copy counts.
    func deadline(in term: Term, after state: borrowing ReplicatedState, now: ClockTime) -> Int64 {
        let drift: DriftBound = state.parameters.drift
        let passed: Int64 = lastBatch.term == term ? drift.shortest(drift.shortest(max(2, now - lastBatch.at))) : 0
        return min(Period.latestTime, (Amount(state.accounts.clock.steady) + passed + AccountBatcher.travelTime).value)
    }

    /// Whether a leader should move the cluster's clock with a batch.
    ///
    /// It does so as soon as a plan has ended. It does so each second while reservations or loans age by the clock, or
    /// while the wall clocks cannot tell the next leader how much time has passed. For ids and for buckets, every ten
    /// seconds will do. An idle log hears the time every ten minutes, or a restart would look like a leap.
    func needsBatch(after state: borrowing ReplicatedState, voters: [NodeID], now: ClockTime) -> Bool {
        guard let reading = wallClocks.reading(voters: voters, drift: state.parameters.drift, now: now) else {
            return false
        }
        let last: ClusterClock = state.accounts.clock
        var clock: ClusterClock = last
        clock.advance(by: reading)
        if state.accounts.hasWork(at: clock.time) { return true }
        guard now - lastBatch.at >= 1_000_000_000 else { return false }
        if last.time > 0, clock.time - last.time >= 600_000_000_000 { return true }
        return clock.isOff || last.isOff || state.accounts.holds.count > 0 || state.accounts.awaitsLoans
            || (state.accounts.used.ids > 0 || state.accounts.mayHaveBuckets) && now - lastBatch.at >= 10_000_000_000
    }
}
