import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots

/// A key never has more callers with slots than it has slots; no two of them have the same one; and a slot's generation
/// grows with every caller (proof, "Slots"). If a rule allows fewer slots than before, callers may use up their leases.
final class SlotCount: Invariant {
    /// The highest generation of each slot so far.
    private var generations: [Int: UInt64] = [:]

    init() { super.init("SlotCount", actions: true) }

    /// The step that the proof rests on: a slot is taken in every replica while its caller may believe that it has it.
    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        let applied = process.runtime.appliedIndex
        let robbed = cluster.slotsInUse {
            $0.generation / SlotTable.callersPerGrant <= applied && process.runtime.grant(of: $0.id)?.slot != $0.slot
        }
        for caller in robbed {
            violated("node \(node + 1) has freed slot \(caller.slot!) before its lease was over", at: cluster.time)
        }
    }

    /// A node gives back the slots of callers that it has turned away.
    override func looked(_ cluster: SimulatedCluster) {
        for node in cluster.living {
            let slots = cluster.nodes[node].process!.runtime.settledSlots
            guard slots.contains(where: { cluster.slotCallers.turnedAway.contains($0) }) else { continue }
            violated("node \(node + 1) keeps a slot for a caller that it has turned away", at: cluster.time)
        }
    }

    override func tookSlot(_ caller: SimulatedCluster.SlotCaller, _ cluster: SimulatedCluster) {
        let inUse = cluster.slotsInUse
        let slots = Self.limits(cluster).upperBound
        if inUse.count > slots {
            violated("\(inUse.count) callers have one of \(slots) slots", at: cluster.time)
        }
        if Set(inUse.map(\.slot)).count < inUse.count {
            violated("two callers have the same slot: \(inUse.map { $0.slot! })", at: cluster.time)
        }
        guard let slot = caller.slot else { return }
        if let last = generations[slot], last >= caller.generation {
            violated("slot \(slot) has generation \(caller.generation) after \(last)", at: cluster.time)
        }
        generations[slot] = max(generations[slot] ?? 0, caller.generation)
    }

    /// The numbers of slots that may still be in use. Clocks differ by up to 2 %.
    private static func limits(_ cluster: SimulatedCluster) -> ClosedRange<Int> {
        let lease = cluster.options.slotRule?.concurrency?.lease ?? 0
        return cluster.slotLimits(inTheLast: lease + lease / 20)
    }

    override func lostSlot(_ caller: SimulatedCluster.SlotCaller, _ cluster: SimulatedCluster) {
        guard caller.slot! < Self.limits(cluster).lowerBound else { return }
        violated("a caller has lost slot \(caller.slot!) before its lease was over", at: cluster.time)
    }
}
