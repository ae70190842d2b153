import MillraceBasics
import MillraceNodeRuntime
import Raft

/// At most one leader can be elected in a given term (Ongaro and Ousterhout, 2014, figure 3). It needs the votes of a
/// majority of the voters and, while they change, also of the outgoing ones (section 6).
final class ElectionSafety: Invariant {
    private struct Candidacy: Hashable {
        var node: Int
        var term: Term
    }

    @exclusivity(unchecked) private var leaders: [Term: Int] = [:]
    /// The nodes that have voted for each candidate, itself included.
    private var votes: [Candidacy: Set<Int>] = [:]

    init() { super.init("ElectionSafety", actions: true, messages: true) }

    override func said(_ message: PeerMessage, by node: Int, to: Int, _ cluster: SimulatedCluster) {
        guard case .raft(let message) = message else { return }
        switch message.body {
        case .vote: votes[Candidacy(node: node, term: message.term), default: []].insert(node)
        case .voteResponse(granted: true): votes[Candidacy(node: to, term: message.term)]?.insert(node)
        default: break
        }
    }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process, process.vitals.role == .leader else { return }
        let term = process.vitals.term
        let other = leaders.updateValue(node, forKey: term)
        if let other, other != node {
            violated("nodes \(other + 1) and \(node + 1) lead term \(term)", at: cluster.time)
        } else if other == nil {
            checkVotes(for: Candidacy(node: node, term: term), process.runtime.membership, at: cluster.time)
        }
    }

    private func checkVotes(for winner: Candidacy, _ members: Membership, at time: Int64) {
        // A test may add the invariants after the election.
        guard let supporters = votes[winner] else { return }
        for group in [members.voters, members.outgoing] where !group.isEmpty {
            let count = group.count { supporters.contains(Int($0.id.rawValue) - 1) }
            guard count <= group.count / 2 else { continue }
            violated(
                "node \(winner.node + 1) leads term \(winner.term) with \(count) of \(group.count) votes", at: time)
        }
    }
}
