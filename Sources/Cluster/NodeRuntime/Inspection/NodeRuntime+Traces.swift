import MillraceAccounts
import MillraceClusterState
public import MillraceLimiterCore
import MillraceOwners
public import MillraceSlots

// What a node knows of any key, for support.

extension NodeRuntime {
    /// Whether a key has usage, slots, a plan, terms or a block. Only its owner knows the usage of a guard's rate.
    public func hasState(of key: KeyIdentities, now: ClockTime) -> Bool {
        replica.state.accounts.knows(key.own, ofRule: key.rule) || replica.state.slots.usage(of: key.slots) != (0, 0)
            || owner.hasUsage(of: key.own, in: key.range, state: replica.state, at: now)
    }

    /// Who holds the slots of a key, and who waits. The parties that have asked at this node have their names.
    public func slotUse(of pool: BucketID) -> SlotUse {
        var use: SlotUse = replica.state.slots.use(of: pool)
        for i in use.parties.indices { use.parties[i].name = slots.name(ofParty: use.parties[i].id) }
        return use
    }

    /// The slots that are held in the cluster and the callers that wait, for each rule with slots.
    public var slotsByRule: [(rule: String, held: Int, waiting: Int)] {
        replica.state.rules.filter { $0.rule.concurrency != nil }.map {
            let (held, waiting): (Int, Int) = replica.state.slots.usage(ofRule: $0.rule.name)
            return ($0.rule.name, held, waiting)
        }
    }
}
