import MillraceClusterState
package import MillraceHolders
package import MillraceLimiterCore
package import MillraceOwners
package import MillraceSlots
package import Raft

/// The figures that most of the simulator's invariants depend on. If they have not changed, those invariants need no
/// check.
package struct NodeVitals: Equatable, Sendable {
    package var role = Role.follower
    package var term: Term = 0
    package var commitIndex: LogIndex = 0
    package var lastIndex: LogIndex = 0
    package var served: UInt64 = 0

    package init() {}

    init(role: Role, term: Term, commitIndex: LogIndex, lastIndex: LogIndex, served: UInt64) {
        self.role = role
        self.term = term
        self.commitIndex = commitIndex
        self.lastIndex = lastIndex
        self.served = served
    }
}

/// Access for the simulator's invariants. No decision depends on it.
extension NodeRuntime {
    /// Calls `body` for each range that this process serves and has a cover for.
    package func forEachCovered(now: ClockTime, _ body: (RangeID, _ epoch: UInt64, _ axis: AxisTime) -> Void) {
        for range in RangeID.all where owner.served & 1 << UInt64(range.rawValue) != 0 && owner.isCovered(range) {
            if let axis = owner.axis(of: range, at: now) { body(range, state.epoch(of: range), axis) }
        }
    }

    /// Calls `body` with the epoch and the floor that the log has for each range.
    package func forEachRange(_ body: (RangeID, _ epoch: UInt64, _ floor: AxisTime) -> Void) {
        for range in RangeID.all { body(range, state.epoch(of: range), state.floor(of: range)) }
    }

    /// The members that are committed, as far as this node knows.
    package var committedMembership: Membership { raft.membership(at: raft.commitIndex) }
    package var membership: Membership { raft.membership }

    package var role: Role { raft.role }
    package var term: Term { raft.term }
    package var leader: NodeID? { raft.leader }
    package var commitIndex: LogIndex { raft.commitIndex }
    package var appliedIndex: LogIndex { state.applied }
    package var firstIndex: LogIndex { raft.firstIndex }
    package var lastIndex: LogIndex { raft.lastIndex }

    /// The entry at `index`, if the log still has it.
    package func entry(at index: LogIndex) -> Entry? {
        raft.entries(from: index, maximumBytes: 0).first.flatMap { $0.index == index ? $0 : nil }
    }

    /// The term of the entry at `index`, if that is known.
    package func termOfEntry(at index: LogIndex) -> Term? { raft.term(at: index) }

    /// The ranges that this process serves, one bit each.
    package var served: UInt64 { owner.served }

    package func epoch(of range: RangeID) -> UInt64 { state.epoch(of: range) }
    package func stamp(of range: RangeID) -> AxisTime { state.stamp(of: range) }

    /// The axis of a range that this process serves.
    package func axis(of range: RangeID, now: ClockTime) -> AxisTime? { owner.axis(of: range, at: now) }

    /// Whether a cover of this process's tenure of a range has been applied.
    package func isCovered(_ range: RangeID) -> Bool { owner.isCovered(range) }

    /// The ranges that this process is giving back, one bit each.
    package var releasing: UInt64 { owner.releasing }

    /// The replicated state as bytes: equal states give equal bytes. Nil before the log's switch.
    package var stateBytes: [UInt8]? { state.awaitsSwitch ? nil : state.snapshot() }

    package var ruleNames: [String] { state.rules.map(\.rule.name) }
    package var waitingAtOwner: Int { owner.waitingGroups }
    package var waitingAtHolder: Int { holder.waitingCount }
    package var waitingForSlots: Int { slotBatcher.waitingCount }
    package var queuedSlotOperations: Int { slotBatcher.queuedCount }
    package func grant(of slot: SlotID) -> SlotTable.Grant? { state.slots.grant(of: slot) }

    /// The slots that this process has asked for and has seen granted; none while its operations are under way.
    package var settledSlots: [SlotID] {
        guard slotBatcher.isSettled else { return [] }
        let (origin, snapshot) = (configuration.incarnation, raft.snapshotIndex)
        var ids: [SlotID] = []
        state.slots.forEachGrant { claim, grant in
            if claim.origin == origin, grant.generation / SlotTable.callersPerGrant > snapshot { ids.append(claim.id) }
        }
        return ids.sorted()
    }

    package var boundCount: Int { RangeID.all.reduce(0) { $0 + state.boundCount(of: $1) } }
    package var ownerCounters: Owner.Counters { owner.counters }
    package var holderCounters: Holder.Counters { holder.counters }
    /// Batches of covers that have been proposed and not been applied.
    package var coversInFlight: Int { owner.coversInFlight }

    package func rangesWithLostBounds(now: ClockTime) -> [RangeID] { owner.rangesWithLostBounds(state: state, at: now) }

    /// How far a bucket's `tat` is ahead of the axis, in nanoseconds; nil if this node does not own or know the bucket.
    package func inspect(_ bucket: RequestedBucket, key: [UInt8], now: ClockTime) -> Int64? {
        owner.inspect(bucket, key: holder.identity(of: bucket, key: KeyBytes(key)), state: state, at: now).map {
            $0.tat - $0.axis
        }
    }
}

extension NodeRuntime {
    /// Starts an election without a reason. Simulations use it to make rare events frequent.
    package mutating func campaign() { raft.campaign() }

    /// Limits the number of bounds in a command, for the same purpose.
    package mutating func limitCommands(toBounds maximum: Int) { owner.maximumBounds = maximum }

    /// Starts an election without pre-votes, for the same purpose.
    package mutating func stand() { raft.stand() }
}
