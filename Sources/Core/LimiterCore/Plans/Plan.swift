/// Other limits for some keys of a rule. A plan replaces the limits that it names, and keeps the rule's other ones.
public struct Plan: Hashable, Sendable {
    public let name: String
    /// The rate in place of the rule's; nil keeps that.
    public let limit: Limit?
    /// The quotas in place of all of the rule's; nil keeps those.
    public let quotas: [Quota]?
    /// The tokens that a key may use in each window of its longest quota, after that quota and its credits. Overage
    /// belongs to a quota, so nil keeps the rule's only if ``quotas`` does too.
    public let overage: Int64?
    /// Whether its keys have no rate and no quota. They can still be blocked.
    public let isUnlimited: Bool
    /// Keys that are addresses in these ranges have this plan, unless another one is stored or requested.
    public let addresses: [AddressRange]

    /// The maximum number of plans of a rule.
    public static let maximumCount: Int = 64
    /// The maximum number of address ranges in all plans of a rule.
    public static let maximumAddresses: Int = 1_024

    /// Throws if the name is not valid, or if an unlimited plan has limits.
    public init(
        name: String, limit: Limit? = nil, quotas: [Quota]? = nil, overage: Int64? = nil, isUnlimited: Bool = false,
        addresses: [AddressRange] = []
    ) throws(RuleError) {
        guard Rule.isName(name) else {
            throw RuleError(
                "'\(name.prefix(80))' is not a valid plan name: use 1 to 64 characters of a-z, 0-9, '.', '_' and '-'")
        }
        guard !isUnlimited || limit == nil && quotas == nil && overage == nil else {
            throw RuleError(
                "plan '\(name)' is unlimited, so it can have no rate, quota or overage: omit one or the other")
        }
        (self.name, self.limit, self.quotas) = (name, limit, quotas)
        (self.overage, self.isUnlimited, self.addresses) = (overage, isUnlimited, addresses)
    }

    /// The same plan with another overage.
    func with(overage: Int64?) throws(RuleError) -> Plan {
        try Plan(
            name: name, limit: limit, quotas: quotas, overage: overage, isUnlimited: isUnlimited, addresses: addresses)
    }

    /// See ``Rule/forClients``.
    var forClients: Plan {
        try! Plan(
            name: name, limit: limit, quotas: quotas?.forClients, overage: nil, isUnlimited: isUnlimited,
            addresses: addresses)
    }
}

extension [Quota] {
    /// See ``Rule/forClients``.
    var forClients: [Quota] {
        map { $0.period.isShiftedYear ? $0.with($0.period.plain, countsRefused: $0.countsRefused) : $0 }
    }
}
