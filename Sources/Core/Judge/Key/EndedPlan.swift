package import MillraceLimiterCore

/// What a planned end takes from a key.
package struct EndedPlan: Sendable {
    /// Nil if no plan was stored.
    package let stored: PlanID?
    /// Empty if the key has none, or keeps them.
    package let ownQuotas: [Quota]

    package init(stored: PlanID?, ownQuotas: [Quota]) {
        self.stored = stored
        self.ownQuotas = ownQuotas
    }

    /// A key keeps its own quotas only if the plan that follows is the stored one.
    package init(of account: borrowing Account, by end: PlanEnd, _ semantics: Semantics) {
        stored = account.plan?.plan
        let goesOn: Bool = stored != nil && end.then.map(PlanID.init(name:)) == stored
        ownQuotas = goesOn || semantics.keepsOwnQuotas ? [] : account.terms?.terms.quotas ?? []
    }
}
