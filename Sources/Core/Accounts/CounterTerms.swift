import LimiterCore

/// How a request counts in one of its key's counters.
struct CounterTerms {
    let id: BucketID
    /// Nil if the window ends at ``fixedEnd``.
    let period: Period?
    private var fixedEnd: Int64 = 0
    /// Nil if the key's plan has no such quota, so that its usage is only counted.
    private(set) var tokens: Int64?
    var options: CallerWindow.Options = []
    let limit: LimitNumber

    /// The counter of a rule's period.
    init(_ period: Period, quota: Quota?, of account: BucketID, limit: LimitNumber) {
        // The account's identity is a keyed hash, so this one is as good.
        let kind: UInt64 = period.counter &* 0x9e37_79b9_7f4a_7c15
        id = BucketID(high: account.high ^ kind, low: account.low ^ kind << 6)
        (self.period, tokens, self.limit) = (period, quota?.tokens, limit)
        if quota?.countsRefused == true { options = .countsRefused }
    }

    /// The counter of a caller's window.
    init(_ window: CallerWindow, of account: BucketID) {
        (id, period, tokens, options) = (account, window.end.period, window.tokens, window.options)
        limit = LimitNumber(.window(window))
        if case .at(let time) = window.end { fixedEnd = time }
    }

    /// The counter of a rule's period, under a caller's window. It keeps the rule's time zone and start day.
    init(_ window: CallerWindow, of account: BucketID, rule: UInt64, _ policy: AccountPolicy?) {
        let asked: Period = window.end.period!
        self.init(
            policy?.periods.first { $0.counter == asked.counter } ?? asked, quota: nil, of: account,
            limit: LimitNumber(.windowInRule(rule, window)))
        (tokens, options) = (window.tokens, window.options)
    }

    /// Whether its windows are there without a request.
    var isFixed: Bool {
        switch period {
        case .calendar?, .aligned?: true
        case .duration?, nil: false
        }
    }

    func end(ofWindowAt time: Int64) -> Int64 { period?.end(ofWindowAt: time) ?? fixedEnd }

    /// The counter as it is stored. A rule's stays until the next window has ended, to show what was used before.
    func stored(_ counter: Counter) -> Counter {
        var counter: Counter = counter
        let last: Int64 = limit.isOfCaller ? counter.end : end(ofWindowAt: counter.end)
        counter.keptUntil = UInt32(max(0, last) >> 31)
        return counter
    }

    /// The counter of the window that `time` lies in, and whether that is open already.
    func current(_ known: Counter?, at time: Int64) -> (counter: Counter, isOpen: Bool) {
        var known: Counter? = known
        if options.contains(.followsEnd), let start = known?.start, time < known!.end {
            known!.end = end(ofWindowAt: start)
        }
        // After a change of the time zone or the start day, the window ends at the nearest boundary of the new
        // calendar. Otherwise the time between the old boundary and the new one would be a window with a whole quota.
        if case .calendar(let unit, _, _)? = period, unit.seconds >= CalendarUnit.day.seconds, !limit.isOfCaller,
            let last = known?.end
        {
            known!.end = end(ofWindowAt: max(0, last - period!.length / 2))
        }
        if let known, time < known.end { return (known, true) }
        var new: Counter = Counter(start: time, end: end(ofWindowAt: time), limit: limit)
        if let known, !limit.isOfCaller, time < end(ofWindowAt: known.end) { new.previousUsed = known.used }
        return (new, false)
    }
}

extension CallerWindow.End {
    /// Nil for a fixed time.
    var period: Period? {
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
    func counters(of account: BucketID, in tier: Tier, limit: LimitNumber) -> [CounterTerms] {
        guard !tier.quotas.isEmpty else { return [] }
        var terms: [CounterTerms] = tier.quotas.map { CounterTerms($0.period, quota: $0, of: account, limit: limit) }
        for period in periods where terms.count < periods.count {
            guard !tier.quotas.contains(where: { $0.period.counter == period.counter }) else { continue }
            terms.append(CounterTerms(period, quota: nil, of: account, limit: limit))
        }
        return terms
    }
}
