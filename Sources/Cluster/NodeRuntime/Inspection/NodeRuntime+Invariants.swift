import MillraceClusterState
package import MillraceHolders
package import MillraceLimiterCore
package import MillraceOwners
package import MillraceSlots
package import Raft

/// Access for the simulator's invariants. No decision depends on it.
extension NodeRuntime {
    /// As of the last ``finish(now:)``.
    package var vitals: NodeVitals { standing.vitals }

    /// Calls `body` for each range that this process serves and has a cover for.
    package func forEachCovered(now: ClockTime, _ body: (RangeID, _ epoch: UInt64, _ axis: AxisTime) -> Void) {
        for range in RangeID.all where owner.served & 1 << UInt64(range.rawValue) != 0 && owner.isCovered(range) {
            if let axis = owner.axis(of: range, at: now) { body(range, replica.state.epoch(of: range), axis) }
        }
    }

    /// Calls `body` with the epoch and the floor that the log has for each range.
    package func forEachRange(_ body: (RangeID, _ epoch: UInt64, _ floor: AxisTime) -> Void) {
        for range in RangeID.all { body(range, replica.state.epoch(of: range), replica.state.floor(of: range)) }
    }

    /// The members that are committed, as far as this node knows.
    package var committedMembership: Membership { replica.raft.membership(at: replica.raft.commitIndex) }
    package var membership: Membership { replica.raft.membership }

    package var role: Role { replica.raft.role }
    package var term: Term { replica.raft.term }
    package var leader: NodeID? { replica.raft.leader }
    package var commitIndex: LogIndex { replica.raft.commitIndex }
    package var appliedIndex: LogIndex { replica.state.applied }
    package var firstIndex: LogIndex { replica.raft.firstIndex }
    package var lastIndex: LogIndex { replica.raft.lastIndex }

    /// The entry at `index`, if the log still has it.
    package func entry(at index: LogIndex) -> Entry? {
        replica.raft.entries(from: index, maximumBytes: 0).first.flatMap { $0.index == index ? $0 : nil }
    }

    /// The term of the entry at `index`, if that is known.
    package func termOfEntry(at index: LogIndex) -> Term? { replica.raft.term(at: index) }

    /// The ranges that this process serves, one bit each.
    package var served: UInt64 { owner.served }

    package func epoch(of range: RangeID) -> UInt64 { replica.state.epoch(of: range) }
    package func stamp(of range: RangeID) -> AxisTime { replica.state.stamp(of: range) }

    /// The axis of a range that this process serves.
    package func axis(of range: RangeID, now: ClockTime) -> AxisTime? { owner.axis(of: range, at: now) }

    /// Whether a cover of this process's tenure of a range has been applied.
    package func isCovered(_ range: RangeID) -> Bool { owner.isCovered(range) }

    /// The ranges that this process is giving back, one bit each.
    package var releasing: UInt64 { owner.releasing }

    /// The replicated state as bytes: equal states give equal bytes. Nil before the log's switch.
    package var stateBytes: [UInt8]? { replica.state.awaitsSwitch ? nil : replica.state.snapshot() }

    package var ruleNames: [String] { replica.state.rules.map(\.rule.name) }
    package var waitingAtOwner: Int { owner.waitingGroups }
    package var waitingAtHolder: Int { holder.waitingCount }
    package var waitingForSlots: Int { slots.batcher.waitingCount }
    package var queuedSlotOperations: Int { slots.batcher.queuedCount }
    package func grant(of slot: SlotID) -> SlotTable.Grant? { replica.state.slots.grant(of: slot) }

    /// The slots that this process has asked for and has seen granted; none while its operations are under way.
    package var settledSlots: [SlotID] {
        guard slots.batcher.isSettled else { return [] }
        let (origin, snapshot) = (configuration.incarnation, replica.raft.snapshotIndex)
        var ids: [SlotID] = []
        replica.state.slots.forEachGrant { claim, grant in
            if claim.origin == origin, grant.generation / SlotTable.callersPerGrant > snapshot { ids.append(claim.id) }
        }
        return ids.sorted()
    }

    package var boundCount: Int { RangeID.all.reduce(0) { $0 + replica.state.boundCount(of: $1) } }
    package var ownerCounters: Owner.Counters { owner.counters }
    package var holderCounters: Holder.Counters { holder.counters }
    /// Batches of covers that have been proposed and not been applied.
    package var coversInFlight: Int { owner.coversInFlight }

    package func rangesWithLostBounds(now: ClockTime) -> [RangeID] {
        owner.rangesWithLostBounds(state: replica.state, at: now)
    }

    /// How far a bucket's `tat` is ahead of the axis, in nanoseconds; nil if this node does not own or know the bucket.
    package func inspect(_ bucket: RequestedBucket, key: [UInt8], now: ClockTime) -> Int64? {
        owner.inspect(bucket, key: holder.identity(of: bucket, key: KeyBytes(key)), state: replica.state, at: now).map {
            $0.tat - $0.axis
        }
    }
}
