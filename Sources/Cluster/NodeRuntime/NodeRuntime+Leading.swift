import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import MillraceSlots
public import Raft

// The work of the leader, and the status that it needs from each node.

extension NodeRuntime {
    /// Does the leader's work. Returns whether it has proposed something.
    mutating func lead(now: ClockTime) -> Bool {
        guard raft.role == .leader else {
            assigner.follow()
            return false
        }
        let plan = assigner.tick(
            term: raft.term, commit: raft.commitIndex, voters: raft.voters, state: state)
        assigner.heard(ownStatus, from: configuration.node)
        hearFollowers()
        keepClockRunning(now: now)
        var hasProposed = leadMembers()
        hasProposed = leadComparison() || hasProposed
        if state.slots.count > 0 { slotBatcher.lead(processes: assigner.processes, table: state.slots, now: now) }
        if !plan.assignments.isEmpty {
            _ = propose(.assign(plan.assignments))
            hasProposed = true
            outputs.events.append(.assigning(plan.assignments))
        }
        for handOver in plan.handOvers {
            if handOver.to == configuration.node {
                owner.release(handOver.range, state: state, now: now)
            } else {
                send(.handOver(range: handOver.range, epoch: handOver.epoch), to: handOver.to)
            }
        }
        for processID in plan.mayStop {
            if processID == owner.processID {
                mayStop = true
            } else {
                send(.mayStop(incarnation: processID.incarnation), to: processID.node)
            }
        }
        // Keep the leadership until then: the ranges need a leader to get new owners, and those need it for their
        // covers.
        if isDraining, mayStop, assigner.hasEligibleNode, isEverythingElsewhere {
            raft.transferLeadership()
        }
        return hasProposed
    }

    /// Names an entry at which all replicas compare their states, if one is due. Returns whether it was.
    private mutating func leadComparison() -> Bool {
        guard ticks % 50 == 0, comparisons.isDue(among: assigner.processes ?? [], at: ticks) else { return false }
        let request = RequestID(incarnation: configuration.incarnation, number: ComparisonSchedule.requestNumber)
        _ = propose(.rules([], request))
        return true
    }

    private mutating func hearFollowers() {
        for (peer, context) in raft.takePeerContexts() {
            if let status = NodeStatus(decoding: context) { assigner.heard(status, from: peer) }
        }
    }

    /// Reports that a peer's process seems to have ended, so that failover need not wait for a timeout. If the process
    /// is still alive, it loses its ranges or its leadership just as it would after a timeout.
    public mutating func processEnded(of peer: NodeID) {
        // Its earlier messages do not show that it is still alive.
        hearFollowers()
        assigner.processEnded(of: peer)
        raft.processEnded(of: peer)
        // The voters stand for election a few ticks apart.
        idling.end(at: ticks)
    }

    var ownStatus: NodeStatus {
        var status = NodeStatus(
            incarnation: configuration.incarnation, applied: state.applied, served: owner.held, isDraining: isDraining,
            address: configuration.address)
        (status.misses, status.maximumKeys) = (missRate.perSecond, UInt32(configuration.maximumKeys))
        status.isMeasuring = outage != nil || state.awaitsSwitch
        return status
    }

    /// Reads and writes the clocks that travel with Raft's messages. Call it before Raft takes the message.
    mutating func noteClocks(in message: Message, now: ClockTime) {
        switch message.body {
        case .heartbeat:
            var status = ownStatus
            (status.wallClock, status.wallLeap) = (wallClock(at: now), leapWatch.leap)
            status.refill = refillWatch.estimates(drift: state.parameters.drift, now: now)
            raft.heartbeatContext = status.encoded()
        case .heartbeatResponse(_, let context):
            if let status = NodeStatus(decoding: context), let wall = status.wallClock {
                wallClocks.heard(wall, leap: status.wallLeap, from: message.from, now: now)
                refillWatch.hear(status.refill, from: message.from, now: now)
            }
        case .append, .snapshotChunk: wallClocks.receivedEntries(now: now)
        default: break
        }
    }
}
