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
    init(_ window: CallerWindow, of account: BucketID, clock: ClusterClock) {
        (id, period, tokens, options) = (account, window.end.period, window.tokens, window.options)
        limit = LimitNumber(.window(window))
        // The caller's time is that of the wall clocks.
        if case .at(let time) = window.end {
            fixedEnd = abs(clock.offset) < ClockStep.smallest ? time : time.moved(by: clock.offset)
        }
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

    /// The tokens of a counter's window, with what was granted to it; nil if its usage is only counted.
    func limit(of counter: Counter) -> Int64? {
        guard let tokens else { return nil }
        guard counter.minutes > 0, let period else { return tokens + counter.granted }
        let whole: Int64 = max(
            Int64(counter.minutes), period.length / CounterTerms.minute + Int64(counter.extraMinutes))
        return Amount(tokens).share(Int64(counter.minutes), of: whole) + counter.granted
    }

    private static let minute: Int64 = 60_000_000_000

    /// The counter as it is stored. A rule's stays until the next window has ended, in any calendar if it `keepsEnds`.
    func stored(_ counter: Counter, keepsEnds: Bool) -> Counter {
        var counter: Counter = counter
        var last: Int64 = counter.end
        if !limit.isOfCaller {
            last = keepsEnds && period?.unit != nil ? last + period!.length / 8 * 9 : end(ofWindowAt: last)
        }
        counter.keptUntil = UInt32(max(0, last) >> 31)
        return counter
    }

    /// The counter of the window that `time` lies in, and whether that is open already.
    func current(_ known: Counter?, at time: Int64, keepsEnds: Bool) -> (counter: Counter, isOpen: Bool) {
        var known: Counter? = known
        if options.contains(.followsEnd), let start = known?.start, time < known!.end {
            known!.end = end(ofWindowAt: start)
        }
        // Entries of log format 11 moved an open window's end to the nearest boundary of the request's calendar.
        if !keepsEnds, case .calendar(let unit, _, _)? = period, unit.seconds >= CalendarUnit.day.seconds,
            !limit.isOfCaller, let last = known?.end
        {
            known!.end = end(ofWindowAt: max(0, last - period!.length / 2))
        }
        if let known, time < known.end, !known.isReset { return (known, true) }
        var new = Counter(start: time, end: end(ofWindowAt: time), limit: limit)
        guard let known, !limit.isOfCaller, time < end(ofWindowAt: known.end) else { return (new, false) }
        new.previousUsed = time < known.end ? known.previousUsed : known.used
        if keepsEnds, !known.isReset { shorten(&new, toBeginAt: known.end) }
        return (new, false)
    }

    /// Gives a window of the calendar its part of the tokens if the last one has ended within it. A part that is too
    /// small joins the next window, and adds nothing.
    private func shorten(_ counter: inout Counter, toBeginAt last: Int64) {
        guard let period, period.unit != nil else { return }
        var begin: Int64 = max(0, counter.end - period.length / 2 * 3)
        while end(ofWindowAt: begin) < counter.end { begin = end(ofWindowAt: begin) }
        guard begin < last else { return }
        counter.minutes = UInt32(max(1, (counter.end - last) / CounterTerms.minute))
        counter.extraMinutes = Int16(clamping: (counter.end - begin - period.length) / CounterTerms.minute)
        guard limit(of: counter) == 0 || 10 * (counter.end - last) < counter.end - begin else { return }
        (counter.end, counter.minutes, counter.extraMinutes) = (end(ofWindowAt: counter.end), 0, 0)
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
