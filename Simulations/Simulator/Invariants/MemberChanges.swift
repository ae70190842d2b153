import MillraceNodeRuntime
import Raft

/// Only voters stand for election and lead, so a removed node falls silent (sections 4.2.2 and 4.2.3 of the thesis). A
/// node becomes a voter only when its disk has every entry committed before it joined (section 4.2.1, and decision 16).
final class MemberChanges: Invariant {
    /// The latest term that had a leader. Earlier leaders are ignored.
    private var term: Term = 0
    /// The commit index when each learner joined; 0 if its disk has been replaced since.
    private var learners: [NodeID: LogIndex] = [:]
    private var isJoint = false

    init() { super.init("MemberChanges", actions: true) }

    override func replacedDisk(_ node: Int, _ cluster: SimulatedCluster) {
        let id = NodeID(UInt32(node + 1))
        if learners[id] != nil { learners[id] = 0 }
    }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process, process.vitals.role != .follower else { return }
        let (latest, committed) = (process.runtime.membership, process.runtime.committedMembership)
        let disk = cluster.nodes[node].disk.durable.hardState.disk
        let isVoter = [latest, committed].contains { members in
            (members.voters + members.outgoing).contains {
                $0.id == NodeID(UInt32(node + 1)) && ($0.disk == disk || $0.disk == 0 || disk == 0)
            }
        }
        if !isVoter {
            violated(
                "node \(node + 1) is a \(process.vitals.role) in term \(process.vitals.term), and no voter",
                at: cluster.time)
        }
        guard process.vitals.role == .leader, process.vitals.term >= term else { return }
        term = process.vitals.term
        for learner in latest.learners where learners[learner] == nil { learners[learner] = process.vitals.commitIndex }
        if latest.isJoint, !isJoint {
            for voter in latest.voters where !latest.outgoing.contains(voter) { check(voter, cluster) }
        }
        isJoint = latest.isJoint
        if !isJoint, learners.count > latest.learners.count {
            learners = learners.filter { latest.learners.contains($0.key) }
        }
    }

    private func check(_ voter: Member, _ cluster: SimulatedCluster) {
        guard let due = learners[voter.id], due > 0 else { return }
        let disk = cluster.nodes[Int(voter.id.rawValue) - 1].disk
        if disk.durable.hardState.disk != voter.disk {
            violated("node \(voter.id) is to vote with a disk that it does not have", at: cluster.time)
        } else if disk.lastIndex < due {
            violated(
                "node \(voter.id) is to vote, and its disk ends with entry \(disk.lastIndex); "
                    + "\(due) was committed before it joined", at: cluster.time)
        }
    }
}
