import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// What the judge has found about one admitted call, and would find again for the other customers of its plan.
///
/// Two calls that name the same rule and plan have the same quotas and the same rate. They differ only in their cost,
/// and in what their keys have used. So the second call needs just one comparison for each quota, and one with the
/// burst. A precedent only ever admits. Every refusal, loan and turn goes to the judge.
///
/// Precedents are a cache, and no part of the state. Debug builds compare each use of one with the judge.
final class Precedent: Sendable {
    /// The calls that one precedent is for.
    struct Case: UnchosenKey {
        /// What a key has of its own. Its calendar no longer matters once its windows are open.
        enum Terms { case none, withoutCredits, withCredits }

        let rule: UInt64
        let requested: PlanID
        let stored: PlanID?
        var terms: Terms

        var bits: UInt64 { rule ^ requested.rawValue &+ 31 &* (stored?.rawValue ?? 0) }
    }

    /// A key's rate under the plan.
    struct Rate {
        /// The key's bucket, but for its times.
        let cell: RateCell
        let terms: BucketTerms

        /// Whether a shape has this rate. The compiler's `==` would go through a table.
        func matches(_ other: RateCell) -> Bool {
            other.rate.interval == cell.rate.interval && other.rate.unit == cell.rate.unit && other.rule == cell.rule
                && other.plan == cell.plan && !other.wasReset
        }

        /// The ``RateCell/tat`` after a call; nil unless the call passes at once.
        func tat(_ old: Int64, after cost: Int64, by priority: Priority, at clock: ClusterClock) -> Int64? {
            let now: Int64 = clock.refill.time
            guard let time = terms.time(of: cost, for: priority), old - now <= terms.room(for: priority) - time else {
                return nil
            }
            return max(old, now) + time
        }
    }

    let policy: AccountPolicy
    /// Those of the policy. Each call needs them, and would copy more than that.
    let ruleName: String
    let journal: UInt64?
    let hasNotices: Bool
    /// One for each of the rule's periods. Those with a limit come first, in the order of an answer's windows.
    let quotas: [UsualQuota]
    let rate: Rate?
    /// The plan that counts the calls. Its name is empty for the rule's own limits.
    let plan: (id: PlanID, name: String)
    /// The answer that has set it.
    let answer: AccountAnswer

    /// Whether a ruling has admitted its call at once, in windows that suit a precedent. Every call that the judge
    /// admits comes here, so this looks into no table.
    static func mayFollow(from ruling: borrowing Ruling) -> Bool {
        guard ruling.answer.admitted == 1, !ruling.answer.windows.isEmpty, ruling.answer.borrowed == 0,
            ruling.answer.rate?.dueIn ?? 0 == 0
        else { return false }
        var isUsual: Bool = true
        ruling.windows.span.forEachInPlace { _, window in if !UsualQuota.suits(window) { isUsual = false } }
        return isUsual
    }

    /// Nil unless the ruling has left its key's rate in a cell with this `shape`. It must pass ``mayFollow(from:)``.
    init?(_ ruling: Ruling, about usual: Case, under policy: AccountPolicy, leaving shape: CellShape, at now: Moment) {
        if let standing = ruling.answer.rate {
            guard let cell = shape.rate, !cell.wasReset else { return nil }
            rate = Rate(cell: cell, terms: standing.terms)
        } else {
            rate = nil
        }
        let tier: AccountPolicy.Tier = policy.tier(stored: usual.stored, requested: usual.requested).tier
        quotas = ruling.windows.map { UsualQuota(like: $0, of: tier, requested: usual.requested, at: now) }
        plan = (tier.id, tier.name ?? "")
        answer = ruling.answer
        self.policy = policy
        ruleName = policy.name
        journal = policy.journal
        hasNotices = policy.bookkeeping.hasNotices
    }
}
