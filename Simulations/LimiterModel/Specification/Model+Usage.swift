extension Model {
    /// What a key has used of a quota.
    struct Window: Equatable {
        var used: Int = 0
        var fromCredits: Int = 0
        /// For a sliding quota, the tokens by the time at which they were taken.
        private(set) var taken: [Double: Int]?
        var granted: Int = 0
        /// The plan that was stored for its key at its last count or change.
        var plan: String?
        /// The windows that have ended, by when they were opened.
        private var ended: [Double: PastUsage.Row] = [:]
        /// When it and the one before it were opened, which names them.
        private(set) var opened: Double
        var previousOpened: Double?
        /// It never moves.
        private(set) var end: Double
        /// Its length, and that of a whole window.
        private var length: Int = 1
        private var wholeLength: Int = 1
        private var isReset: Bool = false

        /// The window at `now`: the last one if that is still open, or else the next one by `period`.
        init(after last: Window?, _ period: Period, tokens: Int?, at now: Double) {
            if case .sliding(let length) = period {
                let kept: [Double: Int] = (last?.taken ?? [:]).filter { $0.key + length > now && $0.value > 0 }
                (opened, end) = (now, (kept.keys.max() ?? now) + length)
                (taken, used) = (kept, kept.values.reduce(0, +))
                return
            }
            if let last, now < last.end, !last.isReset {
                self = last
                return
            }
            let whole: Range<Double> = period.window(at: now)
            (opened, end) = (now, whole.upperBound)
            guard let last else { return }
            ended = last.ended
            if last.used > 0 { ended[last.opened] = last.row }
            // The last one can be billed until the next one ends, which a sliver has joined. Under another calendar,
            // that may be over before anybody has used it, so the bill stays for a period.
            let next: Range<Double> = period.window(at: last.end)
            let isSliver: Bool = 10 * (next.upperBound - last.end) < period.length
            guard
                now < (isSliver ? period.window(at: next.upperBound) : next).upperBound
                    || next.lowerBound < last.end && now < last.end + period.length
            else { return }
            previousOpened = now < last.end ? last.previousOpened : last.opened
            // It does not begin before the last one has ended, and has tokens in proportion to its length.
            guard !last.isReset, whole.lowerBound < last.end else { return }
            (length, wholeLength) = (Int(end - last.end), Int(end - whole.lowerBound))
            if tokens != 0 && tokens.map(limit) == 0 || 10 * length < wholeLength {
                (end, length) = (period.window(at: end).upperBound, wholeLength)
            }
        }

        var previousUsed: Int { previousOpened.flatMap { ended[$0]?.used } ?? 0 }

        private var row: PastUsage.Row { PastUsage.Row(end: end, used: used, fromCredits: fromCredits, plan: plan) }

        /// Its own row and those before it, if they have any usage.
        var rows: [PastUsage.Row] { (ended.values + [row]).filter { $0.used > 0 }.sorted { $0.end < $1.end } }

        func limit(_ tokens: Int) -> Int { tokens * length / wholeLength + granted }

        func room(_ tokens: Int) -> Int { max(0, limit(tokens) - used + fromCredits) }

        mutating func take(_ tokens: Int, paying credits: Int) {
            (used, fromCredits) = (used + tokens, fromCredits + credits)
            taken?[opened, default: 0] += tokens
        }

        mutating func giveBack(_ tokens: Int, credits: Int, toWindowOpened time: Double) {
            taken?[time]? -= tokens
            if time == opened { (used, fromCredits) = (used - tokens, fromCredits - credits) }
            ended[time]?.used -= tokens
            ended[time]?.fromCredits -= credits
        }

        /// What it has, or an earlier window, or a sliding quota of that instant. Nil if that is gone.
        func usage(ofWindowOpened time: Double) -> (used: Int, fromCredits: Int)? {
            if let taken { return taken[time].map { ($0, 0) } }
            return time == opened ? (used, fromCredits) : ended[time].map { ($0.used, $0.fromCredits) }
        }

        /// What was reserved before does not come back to it.
        mutating func set(used tokens: Int, at now: Double) {
            (used, fromCredits, opened) = (tokens, max(0, fromCredits - max(0, used - tokens)), now)
        }

        /// When it has room for `cost` more tokens.
        func end(for cost: Int, _ quota: Quota) -> Double {
            guard let taken else { return end }
            let time: Double? = taken.keys.sorted().first { time in
                taken.filter { $0.key > time }.values.reduce(cost, +) <= quota.tokens
            }
            return (time ?? opened) + quota.period.length
        }

        /// The whole window that follows if this one ends now.
        func cut(_ period: Period, at now: Double) -> Window {
            var next = Window(after: nil, period, tokens: nil, at: now)
            (next.ended, next.previousOpened) = (ended, used > 0 ? opened : previousOpened)
            if used > 0 {
                next.ended[opened] = PastUsage.Row(end: now, used: used, fromCredits: fromCredits, plan: plan)
            }
            return next
        }

        /// A reset leaves no window open. What those before have used stays, for their bills.
        func afterReset(at now: Double) -> Window? {
            var window: Window = self
            window.set(used: 0, at: now)
            (window.fromCredits, window.granted, window.isReset) = (0, 0, true)
            return ended.isEmpty ? nil : window
        }
    }
}
