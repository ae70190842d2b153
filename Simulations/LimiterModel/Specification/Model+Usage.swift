extension Model {
    /// What a key has used of a quota.
    struct Window: Equatable {
        var bill = Bill()
        /// For a sliding quota, the tokens by the time at which they were taken.
        private(set) var taken: [Double: Int]?
        var granted: Int = 0
        /// The windows that have ended, by when they were opened.
        private var ended: [Double: Ended] = [:]
        /// When it and the one before it were opened, which names them.
        private(set) var opened: Double
        var previousOpened: Double?
        /// It never moves.
        private(set) var end: Double
        /// Its length, and that of a whole window.
        private var length: Int = 1
        private var wholeLength: Int = 1
        private var isReset: Bool = false

        private struct Ended: Equatable {
            var end: Double
            var bill: Bill
        }

        /// The window at `now`: the last one if that is still open, or else the next one by `period`.
        init(after last: Window?, _ period: Period, tokens: Int?, at now: Double) {
            if case .sliding(let length) = period {
                let kept: [Double: Int] = (last?.taken ?? [:]).filter { $0.key + length > now && $0.value > 0 }
                (opened, end) = (now, (kept.keys.max() ?? now) + length)
                taken = kept
                bill.follow(nil, limit: .max, granted: 0, at: now)
                bill.count(kept.values.reduce(0, +), at: now)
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
            if last.used > 0 { ended[last.opened] = Ended(end: last.end, bill: last.bill) }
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

        var used: Int { bill.total(\.used) }
        var fromCredits: Int { bill.total(\.fromCredits) }
        var previousUsed: Int { previousOpened.flatMap { ended[$0]?.bill.total(\.used) } ?? 0 }

        /// Its own rows and those before it, if they have any usage.
        var rows: [PastUsage.Row] {
            (ended.sorted { $0.key < $1.key }.map(\.value) + [Ended(end: end, bill: bill)]).flatMap { window in
                window.bill.rows.filter { $0.used > 0 }.map { row in
                    var shown = PastUsage.Row(
                        end: row.leftAt ?? window.end, used: row.used, fromCredits: row.fromCredits,
                        overage: row.overage, plan: row.plan)
                    shown.windowEnd = window.end
                    return shown
                }
            }
        }

        func limit(_ tokens: Int) -> Int { tokens * length / wholeLength + granted }

        /// What a quota has left. The window must ``follow(_:tokens:at:)`` that quota's plan.
        func room(_ tokens: Int) -> Int { max(0, limit(tokens) - bill.total(\.included)) }

        /// Puts the key's plan on its bill. A sliding quota has no bill.
        mutating func follow(_ plan: String?, tokens: Int?, at now: Double) {
            if taken == nil { bill.follow(plan, limit: tokens.map(limit), granted: granted, at: now) }
        }

        /// Returns how many of the `credits` have paid.
        @discardableResult
        mutating func take(_ tokens: Int, credits: Int = 0, at now: Double) -> Int {
            taken?[opened, default: 0] += tokens
            return bill.count(tokens, credits: credits, at: now)
        }

        /// Counts a late commit in its reservation's window, which is this one or an earlier one. Returns how many of
        /// the `credits` have paid. The reservation's plan has a quota of so many `tokens`.
        mutating func take(
            late cost: Int, of part: Reservation, _ counter: Period.Counter, tokens: Int?, credits: Int, at now: Double
        ) -> Int {
            let (time, end): (Double, Double) = (part.windows[counter]!, part.end(ofWindowIn: counter))
            var its: Bill = time == opened ? bill : ended[time]?.bill ?? Bill()
            if end <= now, its.total(\.used) == 0, its.rows.last!.plan != part.plan || its.rows.last!.limit == nil {
                its.follow(part.plan, limit: tokens, granted: 0, at: now)
            }
            let paid: Int = its.count(
                late: cost, of: part, limit: end <= now ? tokens : tokens.map(limit), credits: credits)
            if time == opened { bill = its } else { ended[time] = Ended(end: end, bill: its) }
            return paid
        }

        /// Takes tokens off the window that was opened at `time`, and settles its bill. Returns the credits that go
        /// back, or nil if the window is gone.
        mutating func giveBack(
            _ tokens: Int, of call: Bill.Origin?, paid: Int, holds: [Bill.Hold], toWindowOpened time: Double
        ) -> Int? {
            if taken != nil {
                taken?[time]? -= tokens
                return nil
            }
            func change(_ bill: inout Bill) -> Int {
                bill.takeOff(tokens, of: call, paid: paid, holds: holds) + bill.settle(holds: holds)
            }
            return time == opened ? change(&bill) : ended[time] == nil ? nil : change(&ended[time]!.bill)
        }

        /// What it has used, or an earlier window, or a sliding quota at that instant. Nil if that is gone.
        func usage(ofWindowOpened time: Double) -> Int? {
            if let taken { return taken[time] }
            return time == opened ? used : ended[time]?.bill.total(\.used)
        }

        /// What was reserved before does not come back to it.
        mutating func set(used tokens: Int, holds: [Bill.Hold], at now: Double) {
            bill.set(used: tokens, holds: holds)
            opened = now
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
            if used > 0 { next.ended[opened] = Ended(end: now, bill: bill) }
            return next
        }

        /// A reset leaves no window open. What those before have used stays, for their bills.
        func afterReset(at now: Double) -> Window? {
            var window: Window = self
            (window.bill, window.opened, window.granted, window.isReset) = (Bill(), now, 0, true)
            return ended.isEmpty ? nil : window
        }
    }
}
