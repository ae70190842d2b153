import MillraceBasics
public import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners

// A node's part in a rule's move to the log (design, "The move").

extension NodeRuntime {
    /// Why the log counts a rule's rates; nil if its owners do.
    public func home(ofRule name: String) -> MoveCause? { state.home(ofRule: name) }

    /// Handles the rules that calls have moved.
    mutating func moved(_ rules: [UInt64]) {
        renewDirectory()
        for name in state.rules.map(\.rule.name) where rules.contains(state.accounts.hash(ofRule: name)) {
            outputs.events.append(.ruleMoved(name, state.home(ofRule: name)!))
        }
    }

    /// Fills in a request's ``CallTerms/inherited``.
    func addInheritance(to request: inout AccountRequest, now: ClockTime) {
        guard request.terms != nil else { return }
        request.terms!.inherited = 0
        guard let rule = request.limits.rule, state.accounts.mayInherit(rule), let directory,
            let place = directory.ruleHashes.firstIndex(of: rule)
        else { return }
        // A request without its key's name must wait until no key can have such usage.
        guard let key = request.key, (state.accounts.homes[rule]?.awaited ?? .max) & request.terms!.range.bit == 0
        else {
            request.terms!.inherited = nil
            return
        }
        var requested: PlanID = .none
        switch request.limits {
        case .rule(_, let plan), .rateOfPlan(_, let plan): requested = plan
        case .window, .windowInRule, .ownRate: return
        }
        let policy: AccountPolicy = directory.policies[place]
        let plan: PlanID = state.accounts.tier(of: request.account, in: policy, requested: requested).id
        let bucket: RequestedBucket = directory.rate(ofRule: place, tier: policy.index(of: plan) ?? 0, key: key.array)
        let axis: AxisTime = owner.leastAxis(of: bucket.range, state: state, now: now)
        request.terms!.inherited = state.usageWithoutBound(
            of: bucket, predecessors: directory.predecessors(of: bucket, key: key.array, axis: axis), axis: axis)
    }
}
