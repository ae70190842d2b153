import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import Raft

/// Where a node stands in its cluster, from forming it to leaving it: whom it talks to, whom it follows, and whether
/// it is ready.
struct NodeStanding: ~Copyable {
    /// A clean stop costs nothing: the node returns what it has borrowed, and gives its ranges back with their exact
    /// state.
    private struct Stop {
        /// The tick at which it began.
        let since: UInt64
        /// Whether the leader has said that no other node needs this one.
        var isAllowed: Bool = false
    }

    /// Forms a new cluster; nil once there is one.
    private var formation: Formation?
    private(set) var contacts = Contacts()
    /// What the events have last said.
    private var told: (role: Role, leader: NodeID?, term: Term, served: UInt64) = (.follower, nil, 0, 0)
    private var leaderChangedAt: UInt64 = 0
    private var isRemoved: Bool = false
    private var stop: Stop?
    /// Whether the node has last said that it is ready. Then a failover does not change that.
    private(set) var wasReady: Bool = false
    /// As of the end of the last batch of events.
    private(set) var vitals = NodeVitals()

    init(formation: Formation?) { self.formation = formation }

    // MARK: A new cluster

    var isForming: Bool { formation != nil }

    mutating func objectToFormation(_ reason: String?) { formation?.objection = reason }

    mutating func hear(_ notice: FormationNotice, from peer: NodeID, at tick: UInt64) {
        // Expected: the sender does not know yet that there is a cluster.
        formation?.hear(notice, from: peer, at: tick)
    }

    /// Starts the log of a new cluster, if this node is the first founder and all the others are running.
    mutating func formIfPossible(_ replica: inout Replica, into outputs: inout Outputs) {
        guard let formation else { return }
        guard replica.raft.membership.isUnknown, replica.raft.lastIndex == 0 else {
            self.formation = nil  // Another node has begun it, or the cluster already existed.
            return
        }
        guard formation.objection == nil else { return }
        if let founders = formation.members(at: replica.ticks) {
            replica.found(with: founders)
            self.formation = nil
        } else if replica.ticks % Formation.interval == 0 {
            for node in formation.others {
                outputs.messages.append(Outgoing(.formation(formation.notice(for: node)), to: node))
            }
        }
    }

    // MARK: Contacts

    mutating func forgetFormerMembers(of replica: borrowing Replica, into outputs: inout Outputs) {
        guard contacts.hasUnlisted, contacts.expire(needed: Self.neededNodes(of: replica), at: replica.ticks) else {
            return
        }
        updatePeers(of: replica, into: &outputs)
    }

    mutating func updatePeers(of replica: borrowing Replica, into outputs: inout Outputs) {
        // The cluster was formed by an older version, which did not record the members.
        guard !replica.state.members.all.isEmpty else { return }
        contacts.update(replica.state.members, needed: Self.neededNodes(of: replica), at: replica.ticks)
        let own: NodeID = replica.configuration.node
        outputs.peers = contacts.all.filter { $0.node != own }
    }

    private static func neededNodes(of replica: borrowing Replica) -> [NodeID] {
        replica.electors + (replica.raft.leader.map { [$0] } ?? [])
    }

    /// Whether this node has had no leader for longer than an election takes.
    func mayHaveMissedMembers(of replica: borrowing Replica) -> Bool {
        replica.raft.leader == nil && !isRemoved
            && replica.ticks >= leaderChangedAt + 4 * replica.configuration.raft.electionTicks
    }

    // MARK: Changes

    /// Tells the driver what has changed since the last call. `served` has a bit for each range that this node serves.
    /// Returns whether there is a new leader, to which proposals have to be repeated.
    mutating func noteChanges(of replica: borrowing Replica, served: UInt64, into outputs: inout Outputs) -> Bool {
        let (role, leader, term): (Role, NodeID?, Term) = (replica.raft.role, replica.raft.leader, replica.raft.term)
        if role != told.role { outputs.events.append(.roleChanged(role, term: term)) }
        let hasNewLeader: Bool = leader != nil && (leader != told.leader || term != told.term)
        if hasNewLeader { updatePeers(of: replica, into: &outputs) }
        if hasNewLeader || leader != told.leader {
            leaderChangedAt = replica.ticks
            outputs.events.append(.leaderChanged(leader, term: term))
        }
        let wasRemoved: Bool = isRemoved
        isRemoved = replica.raft.removedSince != nil
        if isRemoved, !wasRemoved { outputs.events.append(.removed) }
        let (gained, lost): (UInt64, UInt64) = (served & ~told.served, told.served & ~served)
        if gained != 0 { outputs.events.append(.tookOver(Self.ranges(in: gained))) }
        if lost != 0 { outputs.events.append(.lost(Self.ranges(in: lost))) }
        told = (role, leader, term, served)
        return hasNewLeader
    }

    private static func ranges(in bits: UInt64) -> [RangeID] {
        RangeID.all.filter { bits & (1 << UInt64($0.rawValue)) != 0 }
    }

    mutating func noteVitals(of replica: borrowing Replica, served: UInt64) {
        vitals = NodeVitals(
            role: replica.raft.role, term: replica.raft.term, commitIndex: replica.raft.commitIndex,
            lastIndex: replica.raft.lastIndex, served: served)
    }

    /// Whether the node may rest if it is idle.
    ///
    /// A node that is about to stop must not be slow to hand its ranges over. A follower stops resting before an
    /// election, because resting nodes wake up together and would often split the vote.
    func mayRest(beside replica: borrowing Replica) -> Bool {
        told.leader != nil && !isDraining && !replica.raft.missesHeartbeats
    }

    // MARK: Stopping

    var isDraining: Bool { stop != nil }

    /// Whether the node drains, and the leader has said that no other node needs it.
    var mayStop: Bool { stop?.isAllowed ?? false }

    mutating func drain(at tick: UInt64) { if stop == nil { stop = Stop(since: tick) } }

    mutating func allowStop() { stop?.isAllowed = true }

    /// Whether a node that has given away its ranges and its leadership may end now. `isSettled` says whether it has
    /// returned all that it has borrowed.
    func mayEnd(beside replica: borrowing Replica, isSettled: @autoclosure () -> Bool) -> Bool {
        guard let stop else { return false }
        // Others that stop with it need a majority for their ranges.
        guard stop.isAllowed || replica.raft.leader == nil || isRemoved || replica.state.awaitsSwitch else {
            return false
        }
        // Under heavy load, some settlement is always on its way.
        let timing: NodeConfiguration.Timing = replica.configuration.timing
        return replica.ticks >= stop.since + timing.ticks(timing.detection) || isSettled()
    }

    // MARK: Readiness

    mutating func said(isReady: Bool) { wasReady = isReady }

    /// Why this node cannot decide for every key, for an operator; nil if it can.
    func notReadyReason(of replica: borrowing Replica, holder: borrowing Holder, now: ClockTime) -> String? {
        if let damage = replica.damage { return damage }
        if isRemoved {
            return
                "this node was removed from the cluster: stop it. To use the machine again, delete the data folder and add "
                + "the node with 'millrace member add'"
        }
        if let formation { return formation.obstacle(at: replica.ticks) }
        if replica.stalledTime > Replica.maximumStall {
            return
                "this node's log has made no progress for \(replica.stalledTime / 1_000_000_000) s: the disk may be slow"
        }
        let patience: UInt64 =
            wasReady ? replica.configuration.timing.ticks(replica.configuration.timing.requestTimeout) : 0
        if replica.raft.leader == nil, replica.ticks >= leaderChangedAt + patience {
            return "no leader is known: a majority of the nodes must be up and reach each other"
        }
        if replica.state.genesis == nil { return "the cluster has not been formed yet" }
        if replica.state.awaitsSwitch { return "the log has yet to switch to the format of this release" }
        // Whoever restarts nodes one by one must wait here, or a second lost disk would end the cluster.
        if replica.raft.isReplacingDisk {
            return "this node has a new disk and does not vote yet: keep the others running"
        }
        var (ownerless, isolated): (Int, Int) = (0, 0)
        for range in RangeID.all {
            let isIsolated: Bool = holder.isIsolated(range, now: now)
            if replica.state.owner(of: range) == nil, isIsolated || !wasReady { ownerless += 1 }
            if isIsolated { isolated += 1 }
        }
        if ownerless > 0 { return "\(ownerless) of \(RangeID.count) key ranges have no owner yet" }
        if isolated > 0 { return "the owners of \(isolated) key ranges do not answer" }
        if !holder.reachesLog(now: now) { return "the log does not answer the calls of this node" }
        return nil
    }
}
