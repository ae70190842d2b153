package import MillraceLimiterCore

/// Tokens that were counted and not used. An allowance that was used up returns none, to say that it has ended.
public struct AccountReturn: Hashable, Sendable {
    package var account: BucketID
    package var limits: AccountLimits
    package var tokens: Int64
    /// The ``AccountAnswer/time`` at which they were counted.
    package var time: Int64
    package var earlier: Earlier
    /// How many of them credits have paid for, at most. That was in the first of its ``counters``.
    package var paid: Int64 = 0
    /// See ``AccountAnswer/counters``. Without any, they go to those that `limits` has by then.
    package var counters: [UInt64] = []

    /// What their window had before them, and keeps when they return.
    package struct Earlier: Hashable, Sendable {
        /// Its overdraft, if the key had credits.
        package var overdraft: Int64 = 0
        /// The tokens that credits had paid for, if it had room again.
        package var fromCredits: Int64 = 0

        package init() {}
    }

    package init(account: BucketID, limits: AccountLimits, tokens: Int64, time: Int64, earlier: Earlier = Earlier()) {
        (self.account, self.limits, self.tokens, self.time, self.earlier) = (account, limits, tokens, time, earlier)
    }

    /// Tokens that an answer has counted. `limits` are those of its request, which may have named another plan.
    ///
    /// One answer may count many calls, of which only the later ones pay credits. These tokens came after `before`
    /// others; by default they were the last.
    package init(
        _ tokens: Int64, after before: Int64? = nil, of account: BucketID, _ limits: AccountLimits,
        countedBy answer: AccountAnswer
    ) {
        let end: Amount = before.map { Amount($0) + tokens } ?? Amount(answer.counted)
        var limits: AccountLimits = limits
        if case .rule(let rule, _) = limits {
            let isOnlyRate: Bool = answer.windows.isEmpty && answer.counters.isEmpty && answer.rate != nil
            limits = isOnlyRate ? .rateOfPlan(rule, plan: answer.plan) : .rule(rule, plan: answer.plan)
        }
        self.init(account: account, limits: limits, tokens: tokens, time: answer.time)
        counters = answer.counters
        for (window, known) in zip(answer.windows, answer.particulars ?? []) {
            let excess: Int64 = (Amount(window.used) - known.exempt - known.fromCredits - window.limit).value
            if known.credits > 0 { earlier.overdraft = max(0, excess) }
            if excess < 0 { earlier.fromCredits = max(earlier.fromCredits, known.fromCredits) }
            paid = max(paid, min(tokens, known.credits, (end + min(0, excess)).value))
        }
    }
}
