import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft

/// The work of the leader, and the status that it needs from each node.
struct Leadership: ~Copyable {
    private(set) var assigner: Assigner
    private var steering = MemberSteering()
    private var comparisons: ComparisonSchedule
    private var missRate: MissRate

    init(_ configuration: NodeConfiguration) {
        assigner = Assigner(
            node: configuration.node, detectionTicks: Int(configuration.timing.ticks(configuration.timing.detection)),
            minimumMisses: configuration.minimumMissesOfSoleOwner)
        comparisons = ComparisonSchedule(configuration.timing)
        missRate = MissRate(configuration.timing)
    }

    /// Does the leader's work of one tick. `status` is this node's own. Returns whether it has proposed something.
    mutating func lead(
        _ replica: inout Replica, status: NodeStatus, owner: inout Owner, standing: inout NodeStanding,
        into outputs: inout Outputs, now: ClockTime
    ) -> Bool {
        let node: NodeID = replica.configuration.node
        let plan: Assigner.Plan = assigner.tick(
            term: replica.raft.term, commit: replica.raft.commitIndex, voters: replica.raft.voters, state: replica.state
        )
        assigner.heard(status, from: node)
        hearFollowers(of: &replica)
        var hasProposed: Bool = steering.steer(&replica, assigner: assigner, owner: owner)
        hasProposed = proposeComparison(to: &replica) || hasProposed
        if !plan.assignments.isEmpty {
            _ = replica.propose(.assign(plan.assignments))
            hasProposed = true
            outputs.events.append(.assigning(plan.assignments))
        }
        for handOver in plan.handOvers {
            if handOver.to == node {
                owner.release(handOver.range, state: replica.state, now: now)
            } else {
                outputs.send(.handOver(range: handOver.range, epoch: handOver.epoch), to: handOver.to)
            }
        }
        for processID in plan.mayStop {
            if processID == owner.processID {
                standing.allowStop()
            } else {
                outputs.send(.mayStop(incarnation: processID.incarnation), to: processID.node)
            }
        }
        // Keep the leadership until then: the ranges need a leader to get new owners, and those need it for their
        // covers.
        if standing.mayStop, assigner.hasEligibleNode, owner.isEverythingElsewhere(in: replica.state) {
            _ = replica.handOver(to: nil)
        }
        return hasProposed
    }

    /// Counts a tick at which this node does not lead.
    mutating func follow() { assigner.follow() }

    /// Counts any tick. `misses` is the number of requests that the table could not decide since the start.
    mutating func tick(_ tick: UInt64, misses: UInt64) { missRate.tick(tick, misses: misses) }

    /// Notes that an entry for a comparison was applied.
    mutating func compared(at tick: UInt64) { comparisons.applied(at: tick) }

    mutating func processEnded(of peer: NodeID, in replica: inout Replica) {
        // Its earlier messages do not show that it is still alive.
        hearFollowers(of: &replica)
        assigner.processEnded(of: peer)
    }

    /// What this node tells the leader about itself.
    func status(of replica: borrowing Replica, served: UInt64, isDraining: Bool, isMeasuring: Bool) -> NodeStatus {
        var status = NodeStatus(
            incarnation: replica.configuration.incarnation, applied: replica.state.applied, served: served,
            isDraining: isDraining, address: replica.configuration.address)
        (status.misses, status.maximumKeys) = (missRate.perSecond, UInt32(replica.configuration.maximumKeys))
        status.isMeasuring = isMeasuring || replica.state.awaitsSwitch
        return status
    }

    /// Names an entry at which all replicas compare their states, if one is due. Returns whether it was.
    private mutating func proposeComparison(to replica: inout Replica) -> Bool {
        guard replica.ticks % 50 == 0, comparisons.isDue(among: assigner.processes ?? [], at: replica.ticks) else {
            return false
        }
        _ = replica.propose(.rules([], replica.request(ComparisonSchedule.requestNumber)))
        return true
    }

    private mutating func hearFollowers(of replica: inout Replica) {
        for (peer, status) in replica.takeStatuses() { assigner.heard(status, from: peer) }
    }
}

extension Owner {
    /// Whether other nodes own all ranges and may grant.
    func isEverythingElsewhere(in state: borrowing ReplicatedState) -> Bool {
        RangeID.all.allSatisfy { range in
            state.owner(of: range).map { $0.node != processID.node } ?? false && hasBegun(range, state: state)
        }
    }
}
