import MillraceLimiterModel

extension Model.Call {
    /// The name of its invocation.
    var attempt: String? {
        switch self {
        case .once(_, _, let attempt): attempt
        case .undo(_, _, let attempt): attempt
        default: nil
        }
    }

    /// The same call with names that only the script of this seed uses. Its rules are those of a domain of Envoy.
    func renamed(for seed: UInt64) -> Model.Call {
        func own(_ name: String) -> String { "envoy.seed\(seed).\(name)" }
        func own(_ id: Int) -> Int { Int(seed) * 1_000 + id }
        func own(_ one: Model.Permit) -> Model.Permit {
            Model.Permit(own(one.rule), one.key, cost: one.cost, plan: one.plan)
        }
        switch self {
        case .put(var rule):
            rule.name = own(rule.name)
            return .put(rule)
        case .delete(let rule): return .delete(rule: own(rule))
        case .acquire(let permits, let isCritical): return .acquire(permits.map(own), isCritical: isCritical)
        case .reserve(let id, let permits, let life, let billsProgress):
            return .reserve(id: own(id), permits.map(own), life: life, billsProgress: billsProgress)
        case .progress(let id, let used): return .progress(id: own(id), used: used)
        case .renew(let id): return .renew(id: own(id))
        case .commit(let id, let actual): return .commit(id: own(id), actual: actual)
        case .charge(let permits): return .charge(permits.map(own))
        case .key(let rule, let key, let plan, let change): return .key(rule: own(rule), key: key, plan: plan, change)
        case .usage(let rule, let key): return .usage(rule: own(rule), key: key)
        case .pastUsage(let rule, let key, let per, let seconds):
            return .pastUsage(rule: own(rule), key: key, per: per, seconds: seconds)
        case .notices(let rule): return .notices(rule: own(rule))
        case .journal(let rule): return .journal(rule: own(rule))
        case .once(let id, let call, let attempt): return .once(id: id, call.renamed(for: seed), attempt: attempt)
        case .undo(let id, let call, let attempt): return .undo(id: id, call.renamed(for: seed), attempt: attempt)
        case .throttle(let key, let rate, let cost): return .throttle(key: own(key), rate, cost: cost)
        case .count(let key, let tokens, let seconds, let cost):
            return .count(key: own(key), tokens: tokens, seconds: seconds, cost: cost)
        }
    }
}
