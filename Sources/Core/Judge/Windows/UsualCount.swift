package import MillraceLimiterCore

/// What one admitted call does to one window, as a ``UsualQuota`` has found it.
///
/// The window's rows follow from its totals: the quota pays first, and all that neither it nor credits have paid is
/// overage.
package struct UsualCount: Sendable, BitwiseCopyable {
    /// The counter before the call, or the new one if the call opens its window.
    package internal(set) var counter: Counter
    /// Nil unless the call opens the window or spends credits.
    package internal(set) var newBill: Bill?
    /// Whether other keys may have the same ``newBill``.
    package internal(set) var mayShareBill: Bool = false
    /// The credits that the call spends.
    package let paid: Int64
    /// The tokens that are left after the call, with credits and overage.
    package let left: Int64
    private let cost: Int64
    /// Nil if the window only counts.
    private let limit: Int64?
    /// The next two are as before the call.
    private let fromCredits: Int64
    private let credits: Int64
    private let allowedOverage: Int64?

    /// Nil if the call does not fit.
    @inline(__always)
    init?(_ cost: Int64, in counter: Counter, limit: Int64?, fromCredits: Int64, credits: Int64, allowedOverage: Int64?)
    {
        let beyond: Int64 = UsualCount.overage(of: counter.used - fromCredits, limit: limit)
        let ofQuota: Int64 = limit.map { max(0, $0 - max(0, counter.used - fromCredits)) } ?? Quota.maximumTokens
        let room: Int64 = ofQuota + credits + (allowedOverage.map { Overage(used: beyond, allowed: $0).left } ?? 0)
        guard cost <= room, counter.used <= Quota.maximumTokens else { return nil }
        self.counter = counter
        self.cost = cost
        self.limit = limit
        self.fromCredits = fromCredits
        self.credits = credits
        self.allowedOverage = allowedOverage
        paid = min(credits, max(0, cost - ofQuota))
        left = room - cost
    }

    /// `tokens` are those that credits have not paid.
    private static func overage(of tokens: Int64, limit: Int64?) -> Int64 { limit.map { max(0, tokens - $0) } ?? 0 }

    package var hasNewBill: Bool { if case .some = newBill { true } else { false } }

    package var counterAfter: Counter {
        var after: Counter = counter
        after.used += cost
        return after
    }

    package var overageBefore: Int64 { UsualCount.overage(of: counter.used - fromCredits, limit: limit) }
    package var overageAfter: Int64 { UsualCount.overage(of: counter.used + cost - fromCredits - paid, limit: limit) }

    /// Whether the quota has paid for all tokens of the window, and for the call.
    var isIncluded: Bool { fromCredits == 0 && paid == 0 && overageAfter == 0 }

    /// Replaces the figures that an answer has of another key's window. `place` is that among its windows.
    package func describe(in answer: inout AccountAnswer, at place: Int) {
        var window: AccountAnswer.Window = answer.windows[place]
        window.limit = limit!
        window.used = counter.used
        window.previousUsed = counter.previousUsed
        window.end = counter.end
        answer.windows[place] = window
        guard var particulars = answer.particulars?[place] else { return }
        particulars.fromCredits = fromCredits
        particulars.credits = credits
        particulars.exempt = 0
        particulars.overage = allowedOverage.map { Overage(used: overageBefore, allowed: $0) }
        // A change would copy the list.
        if particulars != answer.particulars![place] { answer.particulars![place] = particulars }
    }

    /// False if the ``Notifier`` would find nothing to do in this window. `shares` are the rule's `notifyAt`.
    package func mayBeDueNotice(at shares: [Int], told: () -> Tally.Told?) -> Bool {
        func reaches(_ percent: Int?, of limit: Int64) -> Bool {
            percent.map { counter.used + cost >= Notifier.tokens(reaching: $0, of: limit) } ?? false
        }
        guard let limit, limit > 0, reaches(shares.first, of: limit) else { return false }
        guard let told = told(), told.end == counter.end, limit <= told.limit else { return true }
        return reaches(shares.first { $0 > told.percent }, of: limit)
    }
}
