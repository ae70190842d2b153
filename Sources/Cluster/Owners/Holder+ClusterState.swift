public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore

// How a node's holder follows the log, which says who owns which range. An embedded client knows only its node.

extension Holder {
    /// Handles applied entries: requests follow their ranges to new owners, and conversations with dead processes end.
    public mutating func applied(_ effects: [Effect], state: borrowing ReplicatedState, now: ClockTime) {
        var moved: UInt64 = 0
        for effect in effects {
            switch effect {
            case .formed: setDrift(state.parameters.drift)
            case .assigned(let range), .released(let range): moved |= 1 << UInt64(range.rawValue)
            case .membersChanged: setClusterSize(state.members.all.count)
            case .covered, .stamped, .done, .rulesChanged, .moved, .plansEnded, .erasedFromTrials, .slots, .accounts,
                .upgraded:
                continue
            }
        }
        guard moved != 0 else { return }
        for range in RangeMask(moved) {
            setOwner(state.owner(of: range), epoch: state.epoch(of: range), of: range)
        }
        follow(moved, now: now)
    }

    /// Handles a snapshot that replaced the log's entries: any range may have moved.
    public mutating func restored(state: borrowing ReplicatedState, now: ClockTime) {
        setDrift(state.parameters.drift)
        if !state.members.all.isEmpty { setClusterSize(state.members.all.count) }
        for range in RangeID.all {
            setOwner(state.owner(of: range), epoch: state.epoch(of: range), of: range)
        }
        follow(.max, now: now)
    }
}
