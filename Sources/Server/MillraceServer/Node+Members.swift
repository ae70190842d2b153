public import MillraceAdminAPI
public import MillraceBasics
import MillraceClusterState
public import MillraceHTTPFrontend
import MillraceNodeRuntime
import Raft

/// The HTTP front end's access to the members.
extension Node {
    /// The timeout for a leadership transfer. After it, the old leader stays in charge (`LeadershipTransfer`).
    private static let transferTimeout = Duration.seconds(3)

    public func members() async -> MemberList {
        guard let view = try? await driver.withRuntime({ runtime, _ in runtime.view }),
            let (_, connected) = try? await driver.transportStatistics()
        else { return MemberList(members: [], leader: nil) }
        return memberList(view, connected: connected)
    }

    func memberList(_ view: NodeView, connected: Set<NodeID>) -> MemberList {
        var members = knownMembers(view).map { (node: $0.node, address: "\($0.address)") }
        // A node that is leaving is no longer on the list, but votes until the others have taken over.
        for voter in view.membership.voters + view.membership.outgoing
        where !members.contains(where: { $0.node == voter.id }) {
            members.append((voter.id, view.contacts.first { $0.node == voter.id }?.address?.description ?? ""))
        }
        return MemberList(
            members: members.sorted { $0.node < $1.node }.map { node, address in
                let isReached: Bool = node == view.raft.id || connected.contains(node)
                var member = MemberList.Member(
                    id: Int(node.rawValue), address: address, state: state(of: node, view, isReached: isReached),
                    behind: behind(node, view.raft))
                (member.reachable, member.version) = (isReached, driver.version(of: node))
                return member
            }, leader: view.raft.leader.map { Int($0.rawValue) })
    }

    /// The members that the log names. Before it names any, those of the configuration.
    func knownMembers(_ view: NodeView) -> [ClusterMember] {
        view.members.all.isEmpty
            ? options.members.map { ClusterMember(node: NodeID($0.id), address: $0.address) } : view.members.all
    }

    private func state(of node: NodeID, _ view: NodeView, isReached: Bool) -> MemberList.State {
        let (wanted, now) = (view.members, view.membership)
        guard wanted.all.isEmpty || wanted[node] != nil else { return .leaving }
        // During joint consensus, a new voter is in only one of the two configurations.
        let votes = now.voters.contains { $0.id == node && (!now.isJoint || now.outgoing.contains($0)) }
        // The log may not say yet that a disk is new. Only the node itself and the leader know it.
        let counts = node == view.raft.id ? view.raft.isVoter : view.raft.peers.first { $0.id == node }?.isVoter ?? true
        if counts, now.isUnknown || (votes && !now.learners.contains(node)) { return .voter }
        return isReached ? .joining : .expected
    }

    private func behind(_ node: NodeID, _ raft: Status) -> UInt64? {
        // A voter with a new disk is listed twice, and the new disk comes last.
        raft.peers.last { $0.id == node }.map { raft.lastIndex - min($0.match, raft.lastIndex) }
    }

    public func changeMembers(add: [NodeID: Address], remove: [NodeID]) async throws(ControlError) {
        let added = add.sorted { $0.key < $1.key }.map {
            MemberChange.add(ClusterMember(node: $0.key, address: $0.value))
        }
        let changes = remove.map { .remove($0) } + added
        guard changes.count <= Command.maximumMemberChanges else {
            throw ControlError(
                .refused, "\(changes.count) changes at once, and the maximum is \(Command.maximumMemberChanges)")
        }
        switch await driver.change(changes) {
        case .applied: return
        case .refused(let why):
            // Repeating an interrupted command resumes waiting for it.
            guard await isUnderWay(add: add, remove: remove) else { throw ControlError(.refused, why) }
        case .notProposed(let why): throw ControlError(.unavailable, why)
        case .unknown:
            throw ControlError(
                .timeout, "the change was not committed in time and may still happen: look at 'millrace member list'")
        }
    }

    /// Whether the log has all of this change already, and the cluster has not completed it.
    private func isUnderWay(add: [NodeID: Address], remove: [NodeID]) async -> Bool {
        let list = await members().members
        func member(_ node: NodeID) -> MemberList.Member? { list.first { $0.id == Int(node.rawValue) } }
        return remove.allSatisfy { member($0)?.state == .leaving }
            && add.allSatisfy { member($0.key)?.address == "\($0.value)" && member($0.key)?.state != .leaving }
            && (remove + add.keys).contains { member($0)?.state != .voter }
    }

    public func transferLeadership(to target: NodeID?) async throws(ControlError) -> NodeID {
        // The leader would take no changes while it waits for the target in vain.
        if let target,
            await members().members.contains(where: { $0.id == Int(target.rawValue) && $0.reachable == false })
        {
            throw ControlError(
                .unavailable, "node \(target) does not answer, so it cannot lead: start it, or name another node")
        }
        let before: NodeID?
        do {
            let (refusal, leader) = try await driver.act { runtime in
                (runtime.transferLeadership(to: target), runtime.leader)
            }
            if let refusal {
                // Trying again helps only if the node belongs to the cluster.
                let isMember = await members().members.contains {
                    target == nil || $0.id == target.map { Int($0.rawValue) }
                }
                throw ControlError(isMember ? .unavailable : .refused, refusal)
            }
            before = leader
        } catch let error as ControlError { throw error } catch {
            throw ControlError(.unavailable, "this node is stopping: ask another one")
        }
        let end = ContinuousClock.now + Self.transferTimeout
        while ContinuousClock.now < end {
            let leader = (try? await driver.withRuntime { runtime, _ in runtime.leader }) ?? nil
            if let leader, target.map({ $0 == leader }) ?? (leader != before) { return leader }
            try? await Task.sleep(for: .milliseconds(10))
        }
        throw ControlError(
            .timeout,
            "the leadership transfer timed out: the target may be down or lagging; the leader is unchanged")
    }
}
