import MillraceBasics
package import MillraceLimiterCore

/// How a request counts in one of its key's counters.
package struct CounterTerms {
    package let id: BucketID
    package let account: BucketID
    /// Nil if the window ends at ``fixedEnd``.
    package let period: Period?
    private var fixedEnd: Int64 = 0
    /// Nil if the key's plan has no such quota, so that its usage is only counted.
    package private(set) var tokens: Int64?
    package var options: CallerWindow.Options = []
    package let limit: LimitNumber
    package var plan: PlanID = .none
    /// Nil if the key has no terms of its own; 0 unless it ``takesCredits``.
    package var credits: Int64?
    /// Whether credits are spent once it is used up: it is the longest quota with windows of a key with terms.
    var takesCredits: Bool = false
    /// The overage that the key may have after this quota and its credits; nil if its plan allows none here.
    var overage: Int64?
    /// Whether the key's plan has no quota at all, and its requests are counted all the same.
    package var isFree: Bool = false
    private let inPlace = InPlace()

    /// The account's identity is a keyed hash, so this one is as good.
    package static func id(of period: Period, in account: BucketID) -> BucketID {
        id(ofCounter: period.counter, in: account)
    }

    package static func id(of unit: CalendarUnit, in account: BucketID) -> BucketID {
        id(ofCounter: UInt64(unit.rawValue), in: account)
    }

    package static func id(ofCounter counter: UInt64, in account: BucketID) -> BucketID {
        let kind: UInt64 = counter &* 0x9e37_79b9_7f4a_7c15
        return BucketID(high: account.high ^ kind, low: account.low ^ kind << 6)
    }

    /// The same counter in another account.
    package static func id(_ counter: BucketID, movedFrom old: BucketID, to new: BucketID) -> BucketID {
        BucketID(high: counter.high ^ old.high ^ new.high, low: counter.low ^ old.low ^ new.low)
    }

    /// The counter of a rule's period.
    package init(_ period: Period, quota: Quota?, of account: BucketID, limit: LimitNumber) {
        (id, self.account) = (CounterTerms.id(of: period, in: account), account)
        (self.period, tokens, self.limit) = (period, quota?.tokens, limit)
        if quota?.countsRefused == true { options = .countsRefused }
    }

    /// The counter of a caller's window.
    package init(_ window: CallerWindow, of account: BucketID, clock: ClusterClock) {
        (id, period, tokens, options) = (account, window.end.period, window.tokens, window.options)
        (self.account, limit) = (account, LimitNumber(.window(window)))
        // The caller's time is that of the wall clocks.
        if case .at(let time) = window.end {
            fixedEnd = abs(clock.offset) < ClockStep.smallest ? time : time.moved(by: clock.offset)
        }
    }

    /// The counter of a rule's period, under a caller's window. It keeps the rule's time zone and start day.
    package init(_ window: CallerWindow, of account: BucketID, rule: UInt64, _ policy: AccountPolicy?) {
        guard let asked = window.end.period else {
            preconditionFailure("a window with a fixed end has replaced a rule's limits: decoding refuses that")
        }
        self.init(
            policy?.periods.first { $0.counter == asked.counter } ?? asked, quota: nil, of: account,
            limit: LimitNumber(.windowInRule(rule, window)))
        (tokens, options) = (window.tokens, window.options)
    }

    /// Whether it is a quota that can take a grant.
    var hasWindows: Bool { tokens != nil && period?.isSliding == false }

    var isSliding: Bool { if case .sliding? = period { true } else { false } }

    /// Whether requests count in it. `first` is the first of their key's counters.
    package func counts(after first: CounterTerms) -> Bool { isFree ? !isSliding : first.tokens != nil }

    /// Whether its windows are there without a request.
    package var isFixed: Bool {
        switch period {
        case .calendar?, .aligned?: true
        case .duration?, .sliding?, nil: false
        }
    }

    package func end(ofWindowAt time: Int64) -> Int64 { period?.end(ofWindowAt: time) ?? fixedEnd }

    /// The end of the window that follows one with this end. A sliver between two calendars joins the next window.
    package func end(ofWindowAfter last: Int64) -> Int64 {
        let next: Int64 = end(ofWindowAt: last)
        return next - last < (period?.length ?? 0) / 10 ? end(ofWindowAt: next) : next
    }

    /// Until when a window with this end is the previous one, if no other opens. Under another calendar, the next
    /// window may be over already, and must not take the bill with it.
    private func end(ofExportAfter last: Int64) -> Int64 {
        let next: Int64 = end(ofWindowAfter: last)
        guard let period, period.unit != nil, end(ofWindowAt: max(0, last - 1)) != last else { return next }
        return max(next, last + period.length)
    }

    /// The beginning of a whole window. A window with a fixed end is the only one, so it has all earlier times.
    package func start(ofWindowEnding last: Int64) -> Int64 {
        guard let period else { return 0 }
        guard period.unit != nil else { return max(0, last - period.length) }
        var begin: Int64 = max(0, last - period.length / 2 * 3)
        while case let next = end(ofWindowAt: begin), next < last { begin = next }
        return begin
    }

    /// The tokens of a counter's window, with what was granted to it; nil if its usage is only counted.
    package func limit(of counter: Counter) -> Int64? {
        guard let tokens else { return nil }
        guard counter.minutes > 0, let period else { return tokens + counter.granted }
        let whole: Int64 = max(
            Int64(counter.minutes), period.length / CounterTerms.minute + Int64(counter.extraMinutes))
        return Amount(tokens).share(Int64(counter.minutes), of: whole) + counter.granted
    }

    /// A whole window with this end, under these terms.
    package func billed(_ counter: Counter, end: Int64) -> Bill.Window {
        var window = Bill.Window(
            start: start(ofWindowEnding: end), end: end, limit: limit(of: counter) ?? -1, plan: plan,
            granted: counter.granted)
        window.isFree = isFree
        return window
    }

    package func billed(unusedUntil end: Int64) -> Bill.Window {
        billed(Counter(start: 0, end: 0, limit: limit), end: end)
    }

    private static let minute: Int64 = 60_000_000_000

    /// The counter as it is stored. A rule's stays until the next window has ended, in any calendar if it `keepsEnds`.
    package func stored(_ counter: Counter, keepsEnds: Bool) -> Counter {
        var counter: Counter = counter
        var last: Int64 = counter.end
        if !limit.isOfCaller, let period, !period.isSliding {
            last = keepsEnds && period.unit != nil ? last + period.length / 4 * 5 : end(ofWindowAt: last)
        }
        counter.keptUntil = UInt32(max(0, last) >> 31)
        return counter
    }

    /// The same for a rule's counter, which stays for as long as `policy` keeps its windows.
    func stored(_ new: Counter, keepsEnds: Bool = true, keptBy policy: AccountPolicy) -> Counter {
        var counter: Counter = stored(new, keepsEnds: keepsEnds)
        guard let span = period.flatMap({ policy.span(ofCounter: $0.counter) }) else { return counter }
        counter.keptUntil = max(counter.keptUntil, UInt32(keeping: counter.end, for: span))
        return counter
    }

    /// A hash of what a counter's bill and its key's name say. It is even, and never 0. For `isMarked`, see
    /// ``Semantics/stampsExemptTokens``.
    func stamp(of counter: Counter, requested: PlanID?, fromCredits: Int64, isMarked: Bool = false) -> UInt64 {
        var state = SipState((plan.rawValue, requested?.rawValue ?? .max))
        state.absorb(UInt64(limit(of: counter) ?? .max))
        state.absorb(UInt64(fromCredits))
        state.absorb(UInt64(counter.end) &+ (period?.counter ?? 0))
        if isFree || isMarked { state.absorb(UInt64(isFree ? 1 : 2)) }
        return state.finish64(rounds: 2) & ~1 | 2
    }

    /// Whether a counter's bill is an ordinary one, which other keys of its plan may have too.
    func mayShare(_ bill: Bill, of counter: Counter) -> Bool {
        isFixed && credits == nil && counter.granted == 0 && bill.previous.granted == 0 && bill.current.hasRoundDates
            && (counter.previousUsed == 0 || bill.previous.hasRoundDates)
    }

    /// The counter of the window that `time` lies in, and whether that is open already.
    package func current(_ known: Counter?, at time: Int64, keepsEnds: Bool) -> (counter: Counter, isOpen: Bool) {
        var known: Counter? = known
        if options.contains(.followsEnd), let old = known, time < old.end {
            known?.end = end(ofWindowAt: old.start)
        }
        // The oldest entries move an open window's end to the nearest boundary of the request's calendar.
        if !keepsEnds, let period, let unit = period.unit, unit.seconds >= CalendarUnit.day.seconds,
            !limit.isOfCaller, let last = known?.end
        {
            known?.end = end(ofWindowAt: max(0, last - period.length / 2))
        }
        if let known, time < known.end, !known.isReset { return (known, true) }
        var new = Counter(start: time, end: end(ofWindowAt: time), limit: limit)
        guard let known, !limit.isOfCaller,
            time < (keepsEnds ? end(ofExportAfter: known.end) : end(ofWindowAt: known.end))
        else { return (new, false) }
        new.previousUsed = time < known.end ? known.previousUsed : known.used
        if keepsEnds, !known.isReset { shorten(&new, toBeginAt: known.end) }
        return (new, false)
    }

    /// Gives a window of the calendar its part of the tokens if the last one has ended within it. A part that is too
    /// small joins the next window, and adds nothing.
    func shorten(_ counter: inout Counter, toBeginAt last: Int64) {
        guard let period, period.unit != nil else { return }
        let begin: Int64 = start(ofWindowEnding: counter.end)
        guard begin < last else { return }
        counter.minutes = UInt32(max(1, (counter.end - last) / CounterTerms.minute))
        counter.extraMinutes = Int16(clamping: (counter.end - begin - period.length) / CounterTerms.minute)
        guard tokens != 0 && limit(of: counter) == 0 || 10 * (counter.end - last) < counter.end - begin else { return }
        (counter.end, counter.minutes, counter.extraMinutes) = (end(ofWindowAt: counter.end), 0, 0)
    }
}

extension Sequence<CounterTerms> {
    /// The counters whose windows follow each other, each with its period. A sliding quota has no windows.
    var withWindows: [(terms: CounterTerms, period: Period)] {
        compactMap { terms in terms.period.flatMap { $0.isSliding ? nil : (terms, $0) } }
    }
}

extension CallerWindow.End {
    /// Nil for a fixed time.
    package var period: Period? {
        switch self {
        case .after(let length): .duration(length)
        case .aligned(let length): .aligned(length)
        case .calendar(let unit): .calendar(unit)
        case .at: nil
        }
    }
}

extension AccountPolicy {
    /// The counters of a key with this plan: those of its quotas, then those that only other plans have.
    func forEachCounter(
        of account: BucketID, in tier: Tier, limit: LimitNumber, own: KeyTerms?, _ body: (CounterTerms) -> Void
    ) {
        let quotas: [Quota] = own.map { self.quotas(of: tier, $0) } ?? tier.quotas
        let longest: UInt64? =
            own == nil && tier.overage == nil
            ? nil : quotas.lazy.map(\.period).filter { !$0.isSliding }.max { $0.length < $1.length }?.counter
        func add(_ period: Period, _ quota: Quota?) {
            var terms = CounterTerms(own?.adjusted(period) ?? period, quota: quota, of: account, limit: limit)
            (terms.plan, terms.isFree) = (tier.id, quotas.isEmpty && countsAllPlans)
            if let overage = tier.overage, period.counter == longest { terms.overage = min(overage, own?.cap ?? .max) }
            if let credits = own?.credits {
                terms.takesCredits = period.counter == longest
                terms.credits = terms.takesCredits ? credits : 0
                if credits > 0 { terms.options = [] }
            }
            body(terms)
        }
        for quota in quotas { add(quota.period, quota) }
        guard quotas.count < periods.count else { return }
        for period in periods where !quotas.contains(where: { $0.period.counter == period.counter }) {
            add(period, nil)
        }
    }
}
