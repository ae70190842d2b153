import MillraceNodeRuntime
import Raft

/// When a linearizable read completes, its node has applied everything that was committed anywhere before the read
/// began (section 6.4 of the thesis). So it knows every rule and every member that has been confirmed to a caller.
final class Reads: Invariant {
    /// The last entry that any node has reported as committed.
    @exclusivity(unchecked) private var committed: LogIndex = 0
    /// The log index that each pending read must reach, by the read's number.
    private var due: PerNode<[UInt64: LogIndex]> = PerNode()

    init() { super.init("Reads", actions: true) }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        committed = max(committed, cluster.nodes[node].process?.vitals.commitIndex ?? 0)
    }

    override func started(_ node: Int, _ cluster: SimulatedCluster) { due[node] = nil }

    override func beganRead(_ number: UInt64, at node: Int) {
        var reads = due[node] ?? [:]
        reads[number] = committed
        due[node] = reads
    }

    override func completed(_ completion: Completion, at node: Int, _ cluster: SimulatedCluster) {
        guard let due = due[node]?[completion.number] else { return }
        self.due[node]?[completion.number] = nil
        if case .applied(let index) = completion.result, index < due {
            violated(
                "a read at node \(node + 1) knows entry \(index), but \(due) had been committed before it began",
                at: cluster.time)
        }
    }
}
