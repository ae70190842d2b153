package import MillraceLimiterCore

/// One counter at one moment, under the terms of one request.
package struct Window: Sendable {
    /// The tokens of a sliding quota, and how long each of them counts.
    struct Sliding: Sendable {
        private(set) var usage: SlidingUsage
        let length: Int64

        /// Returns when all of its tokens have come back.
        fileprivate mutating func take(_ tokens: Int64, at time: Int64) -> Int64 {
            let end: Int64 = max(time + length, usage.lastEnd ?? 0)
            usage.take(tokens, at: time, for: length)
            assert(usage.lastEnd == end, "the newest tokens do not come back last")
            return end
        }
    }

    package let terms: CounterTerms
    /// The counter as it was. It may be that of an earlier window.
    package let stored: Counter?
    package var counter: Counter
    package var isOpen: Bool
    /// Whether a ruling stores it.
    var isChanged: Bool = false
    /// Whether it counts nothing, because an earlier window has the call.
    package var isSpared: Bool = false
    var fromCredits: Int64 = 0
    var slide: Sliding?
    /// What reservations hold of it. Only their own ends take that off its usage.
    var held: Int64 = 0

    /// See ``LimitStanding/exempt``. These three are as before the request.
    var exempt: Int64 = 0
    var overage: Int64 = 0
    /// See ``PlanRow/forgiven``.
    var forgiven: Int64 = 0

    package var limit: Int64? { terms.limit(of: counter) }

    /// Whether it is an open window of a rule, and so on a bill.
    var hasRows: Bool { isOpen && slide == nil && !terms.limit.isOfCaller }

    /// The usage that its quota and its notices go by.
    var counted: Int64 { max(0, counter.used - exempt) }

    /// Nil unless its plan allows overage. What was forgiven counts too, or a lower limit could take it past its cap.
    private var overageStanding: Overage? {
        terms.overage.map { Overage(used: overage, allowed: $0 >= Overage.unlimited ? $0 : max(0, $0 - forgiven)) }
    }

    /// The overage that it may still have.
    var overageLeft: Int64 { overageStanding?.left ?? 0 }
    /// What is left of its quota, without credits.
    var room: Int64? { limit.map { max(0, $0 - max(0, counted - fromCredits)) } }

    /// What a rule's window has used, for the history; nil if that is nothing.
    var usage: Quota? { terms.period.flatMap { Quota(usage: counter.used, per: $0) } }

    /// Whether this window or a later one can have so many tokens. A prepaid key is only ever short of credits.
    package func mayEverHave(_ cost: Int64, afterPaying paid: Int64) -> Bool {
        terms.tokens.map {
            $0 == 0 || cost <= max($0, limit ?? 0) + max(0, (terms.credits ?? 0) - paid) + (terms.overage ?? 0)
        } ?? true
    }

    package var figures: AccountAnswer.Window? {
        guard let limit else { return nil }
        return AccountAnswer.Window(
            limit: limit, used: counter.used, previousUsed: counter.previousUsed,
            end: isOpen || terms.isFixed ? counter.end : 0,
            length: terms.period?.length ?? max(0, counter.end - counter.start), unit: terms.period?.unit)
    }

    package var particulars: AccountAnswer.Particulars? { particulars(refusing: nil) }

    func particulars(refusing refusedCost: Int64?) -> AccountAnswer.Particulars? {
        guard let tokens = terms.tokens else { return nil }
        var known = AccountAnswer.Particulars(tokens: tokens, countsRefused: terms.options.contains(.countsRefused))
        (known.fromCredits, known.credits, known.slide) = (fromCredits, terms.credits ?? 0, slide?.usage)
        (known.exempt, known.overage) = (exempt, overageStanding)
        // The caller must not conclude that such a cost can never pass: the next window has the whole cap.
        if let cap = terms.overage, forgiven > 0, let refusedCost, refusedCost > cap - forgiven {
            known.overage = Overage(used: (Amount(overage) + forgiven).value, allowed: cap)
        }
        return known
    }

    /// Counts tokens. Returns how many of them credits have paid for.
    mutating func count(_ tokens: Int64, at time: Int64) -> Int64 {
        precondition(isOpen, "tokens count in a window that has not opened")
        if isSpared { return 0 }
        let paid: Int64 = terms.credits.map { min($0, max(0, max(0, tokens) - (room ?? 0))) } ?? 0
        counter.used = max(min(held, counter.used), (Amount(counter.used) + tokens).value)
        fromCredits = (Amount(fromCredits) + paid).value
        if tokens > 0, let end = slide?.take(tokens, at: time) {
            counter.end = min(end, Period.latestTime + Period.lengths.upperBound)
        }
        return paid
    }
}

extension Quota {
    /// A usage as the history shows it; nil if nothing was used.
    init?(usage: Int64, per period: Period) {
        guard usage > 0 else { return nil }
        // The tokens are in range, and the period is that of a rule's quota or of a caller's valid window.
        self = try! Quota(tokens: min(usage, Quota.maximumTokens), per: period.plain)
    }
}
