import MillraceNodeRuntime
import Raft

/// A leader considers an entry committed only when it is on the disks of a majority (section 5.3 of the Raft paper).
final class DurableCommit: Invariant {
    @exclusivity(unchecked) private var highest: LogIndex = 0

    init() { super.init("DurableCommit", actions: true) }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process, process.vitals.role == .leader else { return }
        let commit = process.vitals.commitIndex
        guard commit > highest else { return }
        highest = commit
        guard let term = process.runtime.termOfEntry(at: commit) else { return }
        // The leader may have begun another change since.
        let candidates = [process.runtime.committedMembership, process.runtime.membership]
        guard !candidates.contains(where: { has(commit, term, $0, cluster) }) else { return }
        let copies = cluster.nodes.count { has(commit, term, $0.disk) }
        violated(
            "node \(node + 1) committed entry \(commit) of term \(term) with \(copies) copies on disk", at: cluster.time
        )
    }

    /// Whether a majority of the voters has the entry, and a majority of the outgoing ones if there are any.
    private func has(_ entry: LogIndex, _ term: Term, _ members: Membership, _ cluster: SimulatedCluster) -> Bool {
        [members.voters, members.outgoing].filter { !$0.isEmpty }.allSatisfy { group in
            let copies = group.count { member in
                let disk = cluster.nodes[Int(member.id.rawValue) - 1].disk
                if member.disk == 0 || member.disk == disk.durable.hardState.disk { return has(entry, term, disk) }
                // The disk was lost after it had acknowledged the entry. That is like a node that never comes back:
                // nobody can be elected without the other copies.
                return cluster.lostDisks[member.disk].map { has(entry, term, $0) } ?? false
            }
            return copies > group.count / 2
        }
    }

    private func has(_ entry: LogIndex, _ term: Term, _ disk: SimulatedDisk) -> Bool {
        disk.term(at: entry) == term || (disk.durable.snapshot?.index ?? 0) >= entry
    }
}
