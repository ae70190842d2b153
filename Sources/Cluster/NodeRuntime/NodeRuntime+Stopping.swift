import MillraceAccounts
import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceOwners
import MillraceSlots
import Raft

// A clean stop costs nothing: the node returns what it has borrowed, and gives its ranges back with their exact state.

extension NodeRuntime {
    /// Tells the leader that this node is about to stop. The leader then asks for its ranges, until ``hasDrained`` is
    /// true.
    public mutating func drain() {
        if drainsSince == nil { drainsSince = ticks }
        slotBatcher.giveBackSpares()
        outputs.sendsGoodbye = true
    }

    /// Drains, and gives up the turns after `lastTurn`. Their callers must get errors.
    package mutating func drain(lastTurn: ClockTime) {
        holder.endTurns(after: lastTurn)
        drain()
    }

    /// Gives up the turns of callers that have disconnected.
    package mutating func abandon(turns numbers: [UInt64]) { holder.abandon(turns: numbers) }

    /// Returns whether it has given up any.
    mutating func giveUpTurns(now: ClockTime) -> Bool {
        guard holder.giveUpTurns(logTime: state.accounts.clock.time, store: store, now: now) else { return false }
        if isDraining { owner.expectRepeats(now: now) }
        return true
    }

    /// Whether it stops, and the tokens of the turns that it has given up are back.
    package var hasReturnedTurns: Bool { isDraining && holder.hasReturnedTurns }

    var isDraining: Bool { drainsSince != nil }

    /// Whether this node has returned its allowances, and given away all ranges and, if another node can take it, the
    /// leadership.
    public var hasDrained: Bool {
        guard let drainsSince, owner.held == 0, raft.role != .leader || !assigner.hasEligibleNode else { return false }
        // Others that stop with it need a majority for their ranges.
        guard mayStop || raft.leader == nil || isRemoved || state.awaitsSwitch else { return false }
        // Under heavy load, some settlement is always on its way.
        let isLate = ticks >= drainsSince + configuration.timing.ticks(configuration.timing.detection)
        return isLate || holder.hasReturnedAll && !lender.awaitsReturns && accountBatcher.pendingCount == 0
    }

    /// Whether other nodes own all ranges and may grant.
    var isEverythingElsewhere: Bool {
        RangeID.all.allSatisfy { range in
            state.owner(of: range).map { $0.node != configuration.node } ?? false && owner.hasBegun(range, state: state)
        }
    }
}
