package import MillraceLimiterCore

// The small parts of an ``Account``.

/// The key behind an account.
package struct AccountName: Equatable, Sendable {
    package var key: KeyBytes
    package var rule: UInt64
    /// The plan that its last counted request has named.
    package var plan: PlanID
    /// Until when it has usage, and until when a block, a plan or terms, as in ``Counter/keptUntil``.
    package var usedUntil: UInt32
    package var heldUntil: UInt32

    package init(key: KeyBytes, rule: UInt64, plan: PlanID, usedUntil: UInt32 = 0, heldUntil: UInt32 = 0) {
        (self.key, self.rule, self.plan, self.usedUntil, self.heldUntil) = (key, rule, plan, usedUntil, heldUntil)
    }

    package var keptUntil: UInt32 { max(usedUntil, heldUntil) }
}

/// The plan that is stored for a key.
package struct StoredPlan: Hashable, UnchosenKey, Sendable, BitwiseCopyable {
    package var plan: PlanID
    /// The hash of its rule; 0 if it was stored while keys had no names.
    package var rule: UInt64

    package init(plan: PlanID, rule: UInt64) { (self.plan, self.rule) = (plan, rule) }

    package var bits: UInt64 { plan.rawValue ^ rule }
}

/// Says that a key's plan ends by itself.
package struct PlannedEnd: Sendable {
    package var end: PlanEnd
    package let rule: UInt64
    /// Whether it was given as a duration. Then it keeps the time that it has left when an operator sets the clock.
    package let isDuration: Bool

    package init(end: PlanEnd, rule: UInt64, isDuration: Bool) {
        (self.end, self.rule, self.isDuration) = (end, rule, isDuration)
    }

    package func moved(by step: Int64) -> PlannedEnd {
        var new: PlannedEnd = self
        if isDuration { new.end.until = end.until.moved(by: step) }
        return new
    }
}

/// The ``KeyTerms`` of an account.
package struct StoredTerms: Sendable {
    /// Its time zone has only a name here. The offsets are in ``Account/zone``.
    package var terms: KeyTerms
    package let rule: UInt64
    /// If so, the key's bills may have tokens from credits, and these terms stay even when they are empty.
    package var hasHadCredits: Bool
    /// The balances of `notifyAtCredits` below this one are still to have their notices.
    package var armedBelow: Int64 = .max
    /// Whether it has had its last notice since its credits last rose: that of a refusal, or of the lowest level.
    package var wasRefused: Bool = false
    /// The credits that a take-back has missed, because they were spent or held. Those that come back pay for it.
    package var owed: Int64 = 0

    package init(terms: KeyTerms = KeyTerms(), rule: UInt64, hasHadCredits: Bool = false) {
        (self.terms, self.rule, self.hasHadCredits) = (terms, rule, hasHadCredits)
    }

    /// Adds credits, or spends some if the number is negative. Returns those that have paid what was ``owed``.
    mutating func addCredits(_ tokens: Int64) -> Int64 {
        let paid: Int64 = min(owed, max(0, tokens))
        owed -= paid
        terms.credits = min(Quota.maximumTokens, (Amount(terms.credits) + (tokens - paid)).value)
        return paid
    }
}

/// Says that a key's usage was forgotten or replaced.
package struct Reset: Equatable, Sendable {
    /// Nil for an erasure, which reaches all counters.
    package let counter: BucketID?
    package let time: Int64

    package func moved(by step: Int64) -> Reset { Reset(of: counter, at: time.moved(by: step)) }

    /// A key remembers so many: two for each period, and an erasure.
    package static let maximumCount: Int = 2 * Quota.maximumPeriods + 1

    package init(of counter: BucketID?, at time: Int64) { (self.counter, self.time) = (counter, time) }
}

/// The time until which a key is blocked.
package struct Block: Hashable, Sendable, BitwiseCopyable {
    package let until: Int64
    package let limit: LimitNumber
    /// Whether its rule's `blockFor` has caused it, and no operator.
    package var isLockOut: Bool

    package init(until: Int64, limit: LimitNumber, isLockOut: Bool = false) {
        (self.until, self.limit, self.isLockOut) = (until, limit, isLockOut)
    }

    package func moved(by step: Int64) -> Block {
        Block(until: until.moved(by: step), limit: limit, isLockOut: isLockOut)
    }
}
