public import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
public import Raft

// The cluster's members, and the format of its log (docs/internals/log.md, "The cluster").

extension NodeRuntime {
    /// How often the leader repeats a proposal about members or formats that was not committed, in ticks.
    private static var repeatInterval: UInt64 { 50 }
    /// How often it checks whether such a proposal is needed, in ticks.
    private static var lookInterval: UInt64 { 5 }

    // MARK: A new cluster

    /// Sets the reason why the cluster may exist already; nil if nothing suggests that. As long as there is a reason,
    /// this node neither begins a log nor invites another one to.
    public mutating func objectToFormation(_ reason: String?) { formation?.objection = reason }

    /// Starts the log of a new cluster, if this node is the first founder and all the others are running.
    mutating func formIfPossible() {
        guard formation != nil else { return }
        guard raft.membership.isUnknown, raft.lastIndex == 0 else {
            formation = nil  // Another node has begun it, or the cluster already existed.
            return
        }
        guard formation!.objection == nil else { return }
        if let founders = formation!.members(at: ticks) {
            let members = founders.map { MemberChange.add(ClusterMember(node: $0.member.id, address: $0.address)) }
            let request = RequestID(incarnation: configuration.incarnation, number: 0)
            let commands: [Command] = [
                .genesis(configuration.genesis), .upgrade(to: .newest), .members(members, request),
            ]
            raft.found(founders.map(\.member), commands: commands.map { $0.encoded() })
            formation = nil
        } else if ticks % Formation.interval == 0 {
            for node in formation!.others {
                outputs.messages.append(Outgoing(.formation(formation!.notice(for: node)), to: node))
            }
        }
    }

    // MARK: Contacts

    /// The nodes whose votes count, in ascending order. While the voters change, these are the old and the new ones.
    public var electors: [NodeID] { Set((raft.membership.voters + raft.membership.outgoing).map(\.id)).sorted() }

    private var neededNodes: [NodeID] { electors + (raft.leader.map { [$0] } ?? []) }

    /// Whether this node has had no leader for longer than an election takes. The members may have changed while it
    /// was away, so it should also listen to nodes of its cluster that it does not know.
    public var mayHaveMissedMembers: Bool {
        raft.leader == nil && !isRemoved && ticks >= leaderChangedAt + 4 * configuration.raft.electionTicks
    }

    mutating func forgetFormerMembers() {
        if contacts.hasUnlisted, contacts.expire(needed: neededNodes, at: ticks) { updatePeers() }
    }

    mutating func updatePeers() {
        // The cluster was formed by an older version, which did not record the members.
        guard !state.members.all.isEmpty else { return }
        contacts.update(state.members, needed: neededNodes, at: ticks)
        let own = configuration.node
        outputs.peers = contacts.all.filter { $0.node != own }
    }

    // MARK: The leader's work

    /// Moves the log format and Raft's membership towards their targets. Returns whether it proposed anything.
    mutating func leadMembers() -> Bool {
        if !state.awaitsSwitch, let wantedRoster, raft.membership.heading != wantedRoster, assigner.canDismiss {
            if let successor = successor(in: wantedRoster) {
                // A leader that is leaving hands over first. Otherwise, the others would have to notice that it is
                // gone. But it keeps the leadership until its ranges have new owners (`lead`).
                guard isEverythingElsewhere else { return false }
                if raft.transferLeadership(to: successor) { return false }
            }
            // Refused while a change of voters is under way. The next tick tries again.
            if case .appended = raft.change(to: wantedRoster) { return true }
        }
        guard ticks % Self.lookInterval == 0, ticks >= membersAskedAt + Self.repeatInterval,
            let command = nextMembersCommand
        else { return false }
        membersAskedAt = ticks
        _ = propose(command)
        return true
    }

    /// The members that Raft should have; nil if the log does not list them yet.
    private var wantedRoster: Roster? {
        state.members.all.isEmpty ? nil : Roster(voters: state.members.all.map(\.node))
    }

    /// The node that should take over if this leader has to leave; nil if there is none.
    private func successor(in roster: Roster) -> NodeID? {
        guard !roster.voters.contains(configuration.node) else { return nil }
        return roster.voters.first { raft.voters.contains($0) && assigner.isAlive($0) }
    }

    private var nextMembersCommand: Command? {
        let voters = raft.voters
        let statuses = voters.compactMap { node in assigner.status(of: node).map { (node: node, status: $0) } }
        // The first release may have stopped before its first leader proposed the genesis.
        if state.genesis == nil { return .genesis(configuration.genesis) }
        // Nodes that cannot read this format are refused, so a majority is enough.
        if state.awaitsSwitch { return .upgrade(to: .oldestServed) }
        if state.format < .newest {
            // A node that does not answer now may be of the release before.
            let allKnowIt = statuses.count == voters.count && statuses.allSatisfy { $0.status.newestFormat >= .newest }
            // So may one that is joining or leaving, since only voters send their status.
            let hasOnlyVoters = raft.membership.learners.isEmpty && !raft.membership.isJoint
            return allKnowIt && hasOnlyVoters ? .upgrade(to: .newest) : nil
        }
        let request = RequestID(incarnation: configuration.incarnation, number: 0)
        let known = statuses.compactMap { node, status in status.address.map { ClusterMember(node: node, address: $0) }
        }
        if state.members.all.isEmpty {
            // The cluster was formed by a version that did not note its members.
            return known.count == voters.count ? .members(known.map { .add($0) }, request) : nil
        }
        let moved = known.filter { state.members[$0.node].map(\.address) ?? $0.address != $0.address }
        guard moved.isEmpty else { return .members(moved.map { .move($0) }, request) }
        // Each node has the bounds of all keys. One that does not answer now may be the smallest.
        guard let keys = statuses.map({ Int($0.status.maximumKeys) }).filter({ $0 > 0 }).min() else { return nil }
        let areAllKnown = statuses.count { $0.status.maximumKeys > 0 } == voters.count
        return keys < state.maximumKeys || keys > state.maximumKeys && areAllKnown ? .budget(keys: keys) : nil
    }

    // MARK: What operators ask for

    /// A copy of the rules and of what was spent; nil if there is no cluster yet.
    public func image() -> StateImage? { directory == nil ? nil : state.image() }

    /// Proposes to add and remove members. The ``Completion`` will have the returned number.
    public mutating func change(members: [MemberChange]) -> UInt64 {
        // After an upgrade, the leader first has to record the members. Adding a node to the empty list would remove
        // all others.
        if !state.awaitsSwitch, state.members.all.isEmpty {
            return refuse("the cluster is still completing its upgrade: make sure that all nodes run, and try again")
        }
        return propose { .members(members, $0) }
    }

    /// Transfers leadership to `target`, or else to the most up-to-date node. Returns nil if the transfer has started,
    /// or the reason why it cannot.
    public mutating func transferLeadership(to target: NodeID?) -> String? {
        if let target, !raft.voters.contains(target) { return "node \(target) does not vote, so it cannot lead" }
        if raft.role == .leader {
            if target == configuration.node { return nil }
            return raft.transferLeadership(to: target) ? nil : "no other node is up to date and can lead now"
        }
        guard let leader = raft.leader else { return "no leader is known: a majority of the nodes must be up" }
        outputs.messages.append(Outgoing(.transferLeadership(to: target), to: leader))
        return nil
    }
}
