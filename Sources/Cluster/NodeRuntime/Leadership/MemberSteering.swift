import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft

/// Moves the log's format, its list of members and Raft's voters towards their targets (docs/internals/log.md, "The
/// cluster"). Only the leader does that.
struct MemberSteering {
    /// The tick of the last proposal about members or formats.
    private var askedAt: UInt64 = 0

    /// How often the leader repeats such a proposal if it was not committed, in ticks.
    private static let repeatInterval: UInt64 = 50
    /// How often it checks whether one is needed, in ticks.
    private static let lookInterval: UInt64 = 5

    /// Returns whether it has proposed anything.
    mutating func steer(_ replica: inout Replica, assigner: Assigner, owner: borrowing Owner) -> Bool {
        if !replica.state.awaitsSwitch, let roster = Self.wantedRoster(of: replica.state.members),
            replica.raft.membership.heading != roster, assigner.canDismiss
        {
            if !roster.voters.contains(replica.configuration.node),
                let successor = roster.voters.first(where: { replica.raft.voters.contains($0) && assigner.isAlive($0) })
            {
                // A leader that is leaving hands over first. Otherwise, the others would have to notice that it is
                // gone. But it keeps the leadership until its ranges have new owners (`Leadership.lead`).
                guard owner.isEverythingElsewhere(in: replica.state) else { return false }
                if replica.handOver(to: successor) { return false }
            }
            // Refused while a change of voters is under way. The next tick tries again.
            if replica.changeVoters(to: roster) { return true }
        }
        guard replica.ticks % Self.lookInterval == 0, replica.ticks >= askedAt + Self.repeatInterval,
            let command = Self.nextCommand(for: replica, assigner: assigner)
        else { return false }
        askedAt = replica.ticks
        _ = replica.propose(command)
        return true
    }

    /// The members that Raft should have; nil if the log does not list them yet.
    private static func wantedRoster(of members: ClusterMembers) -> Roster? {
        members.all.isEmpty ? nil : Roster(voters: members.all.map(\.node))
    }

    private static func nextCommand(for replica: borrowing Replica, assigner: Assigner) -> Command? {
        let voters = replica.raft.voters
        let statuses = voters.compactMap { node in assigner.status(of: node).map { (node: node, status: $0) } }
        // The first release may have stopped before its first leader proposed the genesis.
        if replica.state.genesis == nil { return .genesis(replica.configuration.genesis) }
        // Nodes that cannot read this format are refused, so a majority is enough.
        if replica.state.awaitsSwitch { return .upgrade(to: .oldestServed) }
        if replica.state.format < .newest {
            // A node that does not answer now may be of the release before.
            let allKnowIt = statuses.count == voters.count && statuses.allSatisfy { $0.status.newestFormat >= .newest }
            // So may one that is joining or leaving, since only voters send their status.
            let hasOnlyVoters = replica.raft.membership.learners.isEmpty && !replica.raft.membership.isJoint
            return allKnowIt && hasOnlyVoters ? .upgrade(to: .newest) : nil
        }
        let request = replica.request(0)
        let known = statuses.compactMap { node, status in status.address.map { ClusterMember(node: node, address: $0) }
        }
        if replica.state.members.all.isEmpty {
            // The cluster was formed by a version that did not note its members.
            return known.count == voters.count ? .members(known.map { .add($0) }, request) : nil
        }
        let moved = known.filter { replica.state.members[$0.node].map(\.address) ?? $0.address != $0.address }
        guard moved.isEmpty else { return .members(moved.map { .move($0) }, request) }
        // Each node has the bounds of all keys. One that does not answer now may be the smallest.
        guard let keys = statuses.map({ Int($0.status.maximumKeys) }).filter({ $0 > 0 }).min() else { return nil }
        let areAllKnown = statuses.count { $0.status.maximumKeys > 0 } == voters.count
        return keys < replica.state.maximumKeys || keys > replica.state.maximumKeys && areAllKnown
            ? .budget(keys: keys) : nil
    }
}
