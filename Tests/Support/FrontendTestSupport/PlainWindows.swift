import LimiterCore

/// Replaces the accounts: a counter for each key, in the window that its caller brings or in its rule's first quota.
struct PlainWindows {
    private var counters: [BucketID: (used: Int64, start: Int64, end: Int64)] = [:]

    /// The clock's reading counts as the time since 1970.
    mutating func decide(_ request: PendingRequest, in directory: RuleDirectory?, now: ClockTime) -> Decision {
        let (tokens, period, options) = PlainWindows.terms(of: request.bucket, in: directory)
        var known = counters[request.bucket.id]
        if options.contains(.followsEnd), let start = known?.start { known?.end = period.end(ofWindowAt: start) }
        let open = known.flatMap { $0.end > now.ns ? $0 : nil }
        let counter = open ?? (used: 0, start: now.ns, end: period.end(ofWindowAt: now.ns))
        let isRefused: Bool = request.purpose == .take && request.cost > max(0, tokens - counter.used)
        let counts: Bool = !isRefused || options.contains(.countsRefused) && request.isDemand && counter.used < tokens
        let counted: Int64 = request.purpose == .giveBack ? -min(request.cost, counter.used) : counts ? request.cost : 0
        let isReset: Bool = request.purpose == .reset
        counters[request.bucket.id] = isReset ? nil : (counter.used + counted, counter.start, counter.end)
        var answer: AccountAnswer = AccountAnswer()
        answer.time = now.ns
        answer.windows = [
            AccountAnswer.Window(
                limit: tokens, used: counter.used, previousUsed: 0, end: isReset && open == nil ? 0 : counter.end,
                length: period.length, unit: period.unit)
        ]
        let view: AccountView = AccountView(of: request.bucket, rate: nil, plan: nil, answer: answer, heardAt: now)
        guard isRefused else { return view.decision(after: counted, tokens: counted, rate: nil, now: now) }
        var refusal: Decision = view.refusal(of: request.cost, after: 0, counted: counted, rate: nil, now: now)
        if request.bucket.isShadow { (refusal.outcome, refusal.isShadowed) = (.allowed, true) }
        return refusal
    }

    private static func terms(
        of bucket: RequestedBucket, in directory: RuleDirectory?
    ) -> (tokens: Int64, period: Period, options: CallerWindow.Options) {
        switch bucket.accountLimits {
        case .rule:
            guard let quota = directory?.rule(of: bucket)?.quotas.first else { preconditionFailure("no known quota") }
            return (quota.tokens, quota.period, quota.countsRefused ? .countsRefused : [])
        case .window(let window), .windowInRule(_, let window):
            switch window.end {
            case .after(let length): return (window.tokens, .duration(length), window.options)
            case .aligned(let length), .at(let length): return (window.tokens, .aligned(length), window.options)
            case .calendar(let unit): return (window.tokens, .calendar(unit), window.options)
            }
        }
    }
}
