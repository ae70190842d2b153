import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import MillraceSimulator

// A request that waits for its turn is judged at once. If its node stops or its caller disconnects before the turn
// comes, it is undone, unless it has an idempotency key.

extension ModelRun {
    struct Turn {
        var permit: Model.Permit
        var asked: Double
        var node: Int
        /// Nil at the embedded client, whose turns outlive the nodes.
        var process: SimulatedNode.Process?
        var decision: Decision
    }

    func noteTurn(of call: Model.Call, asked: Double, at node: Int, _ decision: Decision) {
        guard case .acquire(let permits, _) = call, decision.isAllowed, decision.dueIn > 0 else { return }
        turns.append(Turn(permit: permits[0], asked: asked, node: node, process: process(of: node), decision: decision))
    }

    private func process(of node: Int) -> SimulatedNode.Process? {
        node == ScriptStep.client ? nil : cluster.nodes[node].process
    }

    private func gaveUp(_ turn: Turn) {
        judge.gaveUpTurn(of: turn.permit, asked: turn.asked, dueIn: Double(turn.decision.dueIn) / 1e9, at: now)
    }

    /// Stops nodes as SIGTERM does.
    func stop(_ nodes: [Int]) {
        cluster.stop(nodes)
        for turn in turns.reversed() where turn.process === process(of: turn.node) {
            if turn.process?.hasGivenUp(turn.decision) == true { gaveUp(turn) }
        }
        turns.removeAll { nodes.contains($0.node) }
    }

    /// The last node has no majority, so its next process gives its turns up.
    func shutDown(last: Int) {
        waitUntilNoWindowCloses()
        catchUp()
        for node in [(last + 1) % 3, (last + 2) % 3, last] {
            stop([node])
            waitUntilStopped([node])
        }
        start([0, 1, 2], afterCrash: false)
    }

    func hangUp(at node: Int) {
        if node == ScriptStep.client { _ = connectClient() }
        waitUntilNoWindowCloses()
        let leaves = { (turn: Turn) in
            turn.node == node && turn.process === self.process(of: node)
                && turn.asked + Double(turn.decision.dueIn) / 1e9 > self.now + 5
        }
        let gone: [Turn] = turns.filter(leaves)
        turns.removeAll(where: leaves)
        let numbers: [UInt64] = gone.map(\.decision.turnNumber)
        if node == ScriptStep.client {
            cluster.abandon(turns: numbers, atClient: 0)
        } else {
            cluster.act(node) { runtime, _ in runtime.abandon(turns: numbers) }
        }
        for turn in gone.reversed() { gaveUp(turn) }
        cluster.run(for: ModelRun.second / 10)
    }

    /// The judge could not tell whether such a window takes a turn back.
    private func waitUntilNoWindowCloses() {
        while judge.closesWindowOfTurn(during: now - 1...now + 10) { wait(1) }
    }
}
