import MillraceAccounts
import MillraceBasics
import MillraceClusterState
public import MillraceLimiterCore
import MillraceOwners
import Raft

// The cluster's clock: the readings that a leader stamps batches with, and their deadlines (design, section 10).

extension NodeRuntime {
    /// Says what this machine's wall clock shows at `now`, in nanoseconds since 1970. Call it with each tick.
    public mutating func setWallClock(_ wall: Int64, now: ClockTime) {
        ownWallClock = (min(max(0, wall), Period.latestTime), now)
        // If the cluster has followed, it was no leap after all. And a process that has started during a leap must
        // notice the next one.
        let lead: Int64 = ownWallClock!.wall - state.accounts.clock.time
        if leapWatch.leap > 0 ? lead < ClusterClock.longestLeap : abs(lead) <= ClusterClock.tolerance {
            leapWatch = LeapWatch()
        }
        leapWatch.read(wall, now: now)
        wallClocks.heard(wall, leap: leapWatch.leap, from: configuration.node, now: now)
    }

    func wallClock(at now: ClockTime) -> Int64? { ownWallClock.map { $0.wall + (now - $0.readAt) } }

    /// How far the cluster's clock is ahead of a majority's wall clocks, in nanoseconds; negative if it is behind.
    public var clockOffset: Int64 { state.accounts.clock.offset }

    /// How far the cluster's clock has leapt ahead of the time by which past usage expires, in nanoseconds.
    public var retentionLag: Int64 { state.accounts.clock.time - state.accounts.clock.retentionTime }

    /// The cluster's clock at the last batch, in nanoseconds since 1970.
    public var clockTime: Int64 { state.accounts.clock.time }

    /// Brings ``clockTime`` and ``clockOffset`` up to date. The ``Completion`` will have the returned number.
    public mutating func readClock(now: ClockTime) -> UInt64 { proposeForClock(.readClock, now: now) }

    /// Proposes to set the cluster's clock to the wall clocks. The ``Completion`` will have the returned number.
    public mutating func setClockToWall(now: ClockTime) -> UInt64 { proposeForClock(.setClock, now: now) }

    private mutating func proposeForClock(_ operation: AccountOperation, now: ClockTime) -> UInt64 {
        guard !state.awaitsSwitch else { return refuse(NodeRuntime.startingReason) }
        defer { nextChange += 1 }
        changes.append((nextChange, ticks + NodeRuntime.changeTimeout))
        submit(operation, for: .change(nextChange), now: now)
        return nextChange
    }

    /// Gives a batch the time at which this leader appends it. Returns false if it is in the log already, or if the
    /// leader has not heard enough wall clocks yet.
    mutating func stamp(_ batch: inout AccountBatch, now: ClockTime) -> Bool {
        guard pendingIndex(of: .accounts(batch)) == nil,
            let reading = wallClocks.stamp(voters: raft.voters, drift: state.parameters.drift, now: now)
        else { return false }
        batch.clock = reading
        batch.clock.refill = refillWatch.reading(
            as: configuration.node, in: raft.term, voters: raft.voters, after: state.accounts.clock.refill,
            drift: state.parameters.drift, now: now)
        return true
    }

    /// The deadline of a batch that leaves now. Only under one leader does steady time keep up with real time. So the
    /// deadline may have passed already. Then the batch still moves the clock, and its next copy counts.
    func deadline(now: ClockTime) -> Int64 {
        let drift: DriftBound = state.parameters.drift
        let passed: Int64 = lastBatch.term == raft.term ? drift.shortest(drift.shortest(max(2, now - lastBatch.at))) : 0
        return min(Period.latestTime, (Amount(state.accounts.clock.steady) + passed + AccountBatcher.travelTime).value)
    }

    /// Notes an applied batch, which may not have counted.
    mutating func noteBatch(_ batch: AccountBatch, term: Term, now: ClockTime) {
        lastBatch = (now, term)
        refillWatch.saw(state.accounts.clock.refill, drift: state.parameters.drift, now: now)
        guard batch.proposer == owner.processID, let deadline = batch.deadline, deadline < state.accounts.clock.steady
        else {
            return
        }
        accountBatcher.repeatBatch(batch.number)
    }

    /// Lets a leader move the clock as soon as a plan has ended. It does so each second while reservations or loans age
    /// by it, or while the wall clocks cannot tell the next leader how much time has passed. For ids and for buckets,
    /// every ten seconds will do. An idle log hears the time every ten minutes, or a restart would look like a leap.
    mutating func keepClockRunning(now: ClockTime) {
        if state.awaitsBatch { accountBatcher.needsBatch = true }
        var clock: ClusterClock = state.accounts.clock
        guard ticks % 8 == 0,
            let reading = wallClocks.reading(voters: raft.voters, drift: state.parameters.drift, now: now)
        else { return }
        clock.advance(by: reading)
        if state.accounts.hasWork(at: clock.time) { accountBatcher.needsBatch = true }
        guard now - lastBatch.at >= 1_000_000_000 else { return }
        if clockTime > 0, clock.time - clockTime >= 600_000_000_000 {
            accountBatcher.needsBatch = true
        }
        if clock.isOff || state.accounts.clock.isOff || state.accounts.holds.count > 0
            || state.accounts.awaitsLoans
            || (state.accounts.used.ids > 0 || state.accounts.mayHaveBuckets) && now - lastBatch.at >= 10_000_000_000
        {
            accountBatcher.needsBatch = true
        }
    }
}
