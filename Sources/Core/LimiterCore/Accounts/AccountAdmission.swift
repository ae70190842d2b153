/// What an admission from an account's allowance was made from.
///
/// ``AccountDetails`` need memory of their own, and most callers never read them. This is enough to make them later.
package struct AccountAdmission: Sendable {
    fileprivate let view: AccountView
    fileprivate let spent: Int64
    /// What the rate's bucket has said, if there is one.
    fileprivate let rate: (limit: Int64, remaining: Int64, resetAfter: Int64)
    fileprivate let now: ClockTime

    /// The plan and the limits at the time of the admission, without the request's own tokens.
    package var details: AccountDetails? {
        let decided: Decision? =
            rate.limit == 0
            ? nil
            : .admitted(limit: rate.limit, remaining: rate.remaining, resetAfter: rate.resetAfter)
        return view.decision(after: spent, tokens: 0, rate: decided, now: now).account
    }
}

extension SharedAllowances {
    /// Decides a request to an account as ``decide(_:cost:drift:now:)`` does, and also returns the admission.
    package func decide(
        keepingAdmissionOf account: RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime
    ) -> (decision: Decision, admission: AccountAdmission?)? {
        var admission: AccountAdmission?
        let decision: Decision? = decide(account: account, cost: cost, drift: drift, now: now) { view, spent, rate in
            let standing: (Int64, Int64, Int64) = (rate?.limit ?? 0, rate?.remaining ?? 0, rate?.resetAfter ?? 0)
            admission = AccountAdmission(view: view, spent: spent, rate: standing, now: now)
        }
        guard let decision else { return nil }
        return (decision, admission)
    }
}
