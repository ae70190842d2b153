package import MillraceLimiterCore
import MillraceOwners

/// Requests that wait for their turn at a node, which gives it up if it stops before.
extension SimulatedCluster {
    /// How the admission of a request that waits was booked.
    struct BookedTurn {
        var bucket: BucketID
        var ledger: Int?
        var number: Int
    }

    /// Calls `body` once it is known whether a decision holds, as a front end would answer. Most hold at once.
    func whenTurnComes(of decision: Decision, at i: Int, _ body: @escaping (SimulatedCluster, _ holds: Bool) -> Void) {
        guard decision.turn > .distantPast, let process = nodes[i].process else { return body(self, true) }
        after(decision.dueIn) { body($0, !process.hasGivenUp(decision)) }
    }

    /// Takes a turn that was given up out of the books. Returns whether `returned` is one.
    func withdrawTurn(_ returned: Owner.Admission) -> Bool {
        guard let name = returned.name, let turn = bookedTurns.removeValue(forKey: name) else { return false }
        if let ledger = turn.ledger { books.ledgers[ledger].withdraw(admission: turn.number) }
        books.unnamed[turn.bucket]?.withdraw(admission: turn.number)
        books.tokensComeBack(to: turn.bucket)
        return true
    }
}

extension SimulatedNode.Process {
    package func hasGivenUp(_ decision: Decision) -> Bool { decision.turn > lastTurn }
}
