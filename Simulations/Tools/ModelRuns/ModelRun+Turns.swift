import LimiterCore
import LimiterModel
import Simulator

// A request that waits for its turn is judged at once. If its node stops before the turn comes, it is undone.

extension ModelRun {
    struct Turn {
        var permit: Model.Permit
        var id: String?
        var asked: Double
        var node: Int
        var process: SimulatedNode.Process?
        var decision: Decision
    }

    func noteTurn(of call: Model.Call, asked: Double, at node: Int, _ decision: Decision) {
        guard case .acquire(let permits, _) = call.plain, decision.isAllowed, decision.dueIn > 0 else { return }
        let id: String? = if case .once(let id, _) = call { id } else { nil }
        turns.append(
            Turn(
                permit: permits[0], id: id, asked: asked, node: node, process: cluster.nodes[node].process,
                decision: decision)
        )
    }

    /// Stops nodes as SIGTERM does.
    func stop(_ nodes: [Int]) {
        cluster.stop(nodes)
        for turn in turns.reversed() where turn.process === cluster.nodes[turn.node].process {
            if turn.process?.hasGivenUp(turn.decision) == true {
                judge.gaveUpTurn(of: turn.permit, id: turn.id, asked: turn.asked, at: now)
            }
        }
        turns.removeAll { nodes.contains($0.node) }
    }
}
