import MillraceBasics
package import MillraceLimiterCore

/// One period of a plan, as a precedent counts a call in it.
///
/// It serves all keys of the plan, and needs no ``Account``. It returns nil for each call that it cannot admit, or that
/// would change more than a counter, its bill and the key's credits. The ``Examiner`` then decides.
package final class UsualQuota: Sendable {
    /// What the ``StoredTerms`` of a key add to its plan.
    package struct Extras: Sendable, BitwiseCopyable {
        package let credits: Int64
        let cap: Int64

        package init(credits: Int64, cap: Int64?) {
            self.credits = credits
            self.cap = cap ?? .max
        }
    }

    /// Its ``Period/counter``.
    package let counter: UInt64
    /// Those of the key that has set the precedent. Its identities and its extras mean nothing here.
    private let terms: CounterTerms
    /// The plan that the calls name.
    private let requested: PlanID
    /// The overage of the plan, whatever a key's cap is; nil if this quota has none.
    private let overage: Int64?
    /// The window that a key without a counter opens. It saves each new customer the arithmetic of the calendar.
    private let first: (counter: Counter, bill: Bill)?
    /// The stamp of most counters: those with this end and this limit, in which no credits have paid.
    private let common: (end: Int64, limit: Int64?, stamp: UInt64)

    /// Whether precedents can count in windows like this one.
    package static func suits(_ window: Window) -> Bool {
        !window.isSpared && window.slide == nil && !window.terms.isFree && (window.exempt == 0 || window.limit == nil)
    }

    /// `window` is one that ``suits(_:)``, under this plan.
    package init(like window: Window, of tier: AccountPolicy.Tier, requested: PlanID, at now: Moment) {
        terms = window.terms
        counter = window.terms.period!.counter
        overage = window.terms.overage == nil ? nil : tier.overage
        self.requested = requested
        let stamp: UInt64 = terms.stamp(of: window.counter, requested: requested, fromCredits: 0)
        common = (window.counter.end, window.limit, stamp)
        let unused = Tally(id: terms.id, counter: nil, ownBill: nil, sharedBill: nil, slide: nil, told: nil)
        let opened: Window = unused.window(terms, at: now)
        first = terms.isFixed ? (opened.counter, unused.bill(of: opened, at: now)) : nil
    }

    package var countsRefused: Bool { terms.options.contains(.countsRefused) }

    /// Whether a line of the journal can name a counter's window by the dates on this bill.
    package func isDated(_ counter: Counter, by bill: Bill) -> Bool {
        bill.current.end == counter.end && !(counter.previousUsed > 0 && bill.followsBriefWindow(per: terms.period!))
    }

    // MARK: Counting

    /// Counts a call in a window that has not ended. `bill` may be nil if the key has never had credits or `splits`.
    package func count(
        _ cost: Int64, in counter: Counter, billed bill: Bill?, splits: SplitWindows?, _ extras: Extras, at now: Moment
    ) -> UsualCount? {
        let fromCredits: Int64 = terms.credits == nil ? 0 : bill?.current.fromCredits ?? 0
        // The stamp proves that the bill and the key's name have this plan, this limit and these credits.
        guard counter.isSettled(at: now), counter.stamp == stamp(of: counter, fromCredits: fromCredits) else {
            return nil
        }
        if splits == nil, extras.credits == 0 { return count(cost, in: counter, fromCredits: fromCredits, extras) }
        guard var count = count(cost, in: counter, fromCredits: fromCredits, extras) else { return nil }
        if let splits {
            guard let bill, !splits.haveASay(in: count, billed: bill.current, per: self.counter) else { return nil }
        }
        guard count.paid > 0 else { return count }
        // Credits that pay beside overage leave a mark in the window's rows.
        guard count.overageAfter == 0, var bill, bill.current.end == counter.end else { return nil }
        bill.current.fromCredits = (Amount(fromCredits) + count.paid).value
        bill.current.granted = counter.granted
        bill.keptUntil = counter.keptUntil
        rewrite(bill, of: &count)
        return count
    }

    /// Counts a call in a new window, for a key without terms. `policy` says how long that key's windows are kept.
    package func open(for cost: Int64, after tally: Tally, keptBy policy: AccountPolicy, at now: Moment) -> UsualCount?
    {
        guard terms.credits == nil, var (counter, bill) = window(after: tally, keptBy: policy, at: now) else {
            return nil
        }
        counter = terms.stored(counter, keptBy: policy)
        bill.keptUntil = counter.keptUntil
        guard var count = count(cost, in: counter, fromCredits: 0, Extras(credits: 0, cap: nil)) else { return nil }
        rewrite(bill, of: &count)
        return count
    }

    /// The window that a call would open; nil if an earlier window would have to move to the key's kept windows.
    private func window(after tally: Tally, keptBy policy: AccountPolicy, at now: Moment) -> (Counter, Bill)? {
        if let ended = tally.counter {
            guard ended.isSettled(at: now), ended.stamp != 0 else { return nil }
        } else if var first, first.counter.start <= now.time, now.time < first.counter.end {
            first.counter.start = now.time
            return first
        }
        let window: Window = tally.window(terms, at: now)
        guard !tally.windows(displacedBy: window, at: now).contains(where: { policy.keeps($0, at: now.clock) }) else {
            return nil
        }
        return (window.counter, tally.bill(of: window, at: now))
    }

    @inline(__always)
    private func stamp(of counter: Counter, fromCredits: Int64) -> UInt64 {
        let isCommon: Bool = fromCredits == 0 && counter.end == common.end && terms.limit(of: counter) == common.limit
        return isCommon ? common.stamp : terms.stamp(of: counter, requested: requested, fromCredits: fromCredits)
    }

    private func rewrite(_ bill: Bill, of count: inout UsualCount) {
        count.counter.stamp = stamp(of: count.counter, fromCredits: bill.current.fromCredits)
        count.newBill = bill
        count.mayShareBill = terms.mayShare(bill, of: count.counter)
    }

    @inline(__always)
    private func count(_ cost: Int64, in counter: Counter, fromCredits: Int64, _ extras: Extras) -> UsualCount? {
        UsualCount(
            cost, in: counter, limit: terms.limit(of: counter), fromCredits: fromCredits,
            credits: terms.takesCredits ? extras.credits : 0, allowedOverage: overage.map { min($0, extras.cap) })
    }
}

extension Counter {
    /// Whether no reset, step of the clock or loan has a say in the next call.
    fileprivate func isSettled(at now: Moment) -> Bool {
        !isReset && era == now.steps.era
            && (lentUntil == 0 || now.clock.steady >= lentUntil + AccountAnswer.returningTime)
    }
}

extension SplitWindows {
    /// Whether the stored rows of a window matter to a call. They do not while the quota pays for all its tokens.
    fileprivate func haveASay(in count: UsualCount, billed: Bill.Window, per counter: UInt64) -> Bool {
        let window = KeptWindow(counter: counter, used: count.counter.used, billed: billed)
        return all.contains { split in
            split.belongs(to: window)
                && !(count.isIncluded && split.rows.allSatisfy { $0.included - $0.forgiven == $0.used })
        }
    }
}
