/// A limit as the budget for keys counts it: a rule, or one set of numbers that callers bring.
package enum BudgetedLimit: Equatable, Sendable {
    /// The rule with this ``RequestedBucket/ruleHash``.
    case rule(UInt64)
    case rate(BucketTerms)
    case window(CallerWindow)
    /// All keys of Redis's plain commands and of libraries' scripts.
    case plainKeys

    package init(_ limits: AccountLimits) {
        switch limits {
        case .rule(let hash, _), .windowInRule(let hash, _), .rateOfPlan(let hash, _): self = .rule(hash)
        case .ownRate(_, let terms): self = .rate(terms)
        case .window(let window): self = .window(window)
        }
    }

    /// The limit of a token bucket.
    package init(key: KeyIdentity?, terms: BucketTerms) {
        if let key, key.rule != 0 { self = .rule(key.rule) } else { self = .rate(terms) }
    }
}
