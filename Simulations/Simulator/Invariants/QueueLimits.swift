import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import MillraceSlots

/// Every queue and table is within its limit.
final class QueueLimits: Invariant {
    init() { super.init("QueueLimits") }

    override func looked(_ cluster: SimulatedCluster) {
        for node in cluster.living {
            let runtime = cluster.nodes[node].process!
            check(runtime.runtime.waitingAtOwner, Owner.maximumWaiting, "groups wait at the owner", node, cluster)
            check(runtime.runtime.waitingAtHolder, Holder.maximumWaiting, "requests wait at the holder", node, cluster)
            check(
                runtime.runtime.waitingForSlots, SlotBatcher.maximumCallers, "callers wait for slots", node, cluster)
            // Each caller that gives up adds one more operation.
            check(
                runtime.runtime.queuedSlotOperations, SlotBatcher.maximumQueued + SlotBatcher.maximumCallers,
                "operations on slots wait for the log", node, cluster)
            check(
                runtime.store.table.count, cluster.options.conditions.tableCapacity, "allowances are held", node,
                cluster)
        }
    }

    private func check(_ count: Int, _ maximum: Int, _ what: String, _ node: Int, _ cluster: SimulatedCluster) {
        if count > maximum {
            violated("\(count) \(what) at node \(node + 1), but the maximum is \(maximum)", at: cluster.time)
        }
    }
}
