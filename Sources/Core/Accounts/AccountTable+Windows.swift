import MillraceLimiterCore

// A counter at one moment, and the tokens that come back to it.

extension AccountTable {
    /// One counter while it is read or changed.
    struct Window {
        let terms: CounterTerms
        let stored: Counter?
        var counter: Counter
        var isOpen: Bool
        /// Whether a ruling stores it.
        var isChanged: Bool = false
        /// Whether it counts nothing, because an earlier window has the call.
        var isSpared: Bool = false
        var fromCredits: Int64 = 0
        var slide: SlidingUsage?

        var limit: Int64? { terms.limit(of: counter) }
        /// What is left of its quota, without credits.
        var room: Int64? { limit.map { max(0, $0 - max(0, counter.used - fromCredits)) } }

        /// What a rule's window has used, for the history; nil if that is nothing.
        var usage: Quota? {
            counter.used > 0
                ? try! Quota(tokens: min(counter.used, Quota.maximumTokens), per: terms.period!.plain) : nil
        }

        /// Whether this window or a later one can have so many tokens. A prepaid key is only ever short of credits.
        func mayEverHave(_ cost: Int64, afterPaying paid: Int64) -> Bool {
            terms.tokens.map { $0 == 0 || cost <= max($0, limit ?? 0) + max(0, (terms.credits ?? 0) - paid) } ?? true
        }

        var figures: AccountAnswer.Window? {
            guard let limit else { return nil }
            return AccountAnswer.Window(
                limit: limit, used: counter.used, previousUsed: counter.previousUsed,
                end: isOpen || terms.isFixed ? counter.end : 0,
                length: terms.period?.length ?? max(0, counter.end - counter.start), unit: terms.period?.unit)
        }

        var particulars: AccountAnswer.Particulars? {
            guard let tokens = terms.tokens else { return nil }
            var known = AccountAnswer.Particulars(tokens: tokens, countsRefused: terms.options.contains(.countsRefused))
            (known.fromCredits, known.credits, known.slide) = (fromCredits, terms.credits ?? 0, slide)
            return known
        }

        /// Counts tokens. Returns how many of them credits have paid for.
        mutating func count(_ tokens: Int64, at time: Int64) -> Int64 {
            if isSpared { return 0 }
            let paid: Int64 = terms.credits.map { min($0, max(0, max(0, tokens) - (room ?? 0))) } ?? 0
            (counter.used, fromCredits) = (
                max(0, (Amount(counter.used) + tokens).value), (Amount(fromCredits) + paid).value
            )
            if slide != nil, tokens > 0 {
                slide!.take(tokens, at: time, for: terms.period!.length)
                counter.end = min(slide!.lastEnd!, Period.latestTime + Period.lengths.upperBound)
            }
            return paid
        }
    }

    func window(_ terms: CounterTerms, at clock: ClusterClock) -> Window {
        let stored: Counter? = counter(terms.id, of: terms.account, at: clock).map {
            $0.era == era ? $0 : datedAgain($0, by: terms)
        }
        var (counter, isOpen) = terms.current(stored, at: clock.time, keepsEnds: knowsCalls)
        counter.era = era
        var window = Window(terms: terms, stored: stored, counter: counter, isOpen: isOpen)
        if case .sliding? = terms.period {
            var usage: SlidingUsage = (isOpen ? books.slides[terms.id]?.usage : nil) ?? SlidingUsage()
            usage.expire(at: clock.time)
            (window.slide, window.isOpen) = (usage, usage.lastEnd != nil)
            (window.counter.used, window.counter.previousUsed) = (usage.used, 0)
            window.counter.end = min(usage.lastEnd ?? terms.end(ofWindowAt: clock.time), counter.end)
        } else if terms.credits != nil, isOpen {
            window.fromCredits = storedBill(of: counter, terms.id)?.current.fromCredits ?? 0
        }
        return window
    }

    /// Takes back the rest of an allowance, or the tokens of a call that has not passed.
    ///
    /// Returns the counters whose window has kept them, because it is final or gone. A sliding quota has no windows.
    @discardableResult
    mutating func putBack(_ returned: AccountReturn, returnsWhatItPaid: Bool = false) -> [BucketID] {
        loans.end(lentAt: returned.time, of: returned.account)
        waitingCalls.end(lentAt: returned.time, of: returned.account)
        let named: [BucketID] = returned.counters.map { CounterTerms.id(ofCounter: $0, in: returned.account) }
        if erasures.has(returned.account, after: returned.time, at: clock) { return [] }
        // The clock was set back since, so nobody knows their window.
        if knowsCalls, returned.time > clock.time { return named }
        let present: ShortList<CounterTerms> = allCounters(of: returned.account, by: returned.limits)
        var keeping: [BucketID] = []
        var returned: AccountReturn = returned
        for id in named.isEmpty ? present.map(\.id) : named {
            defer { returned.paid = 0 }
            let terms: CounterTerms? = present.first { $0.id == id }
            let credits: Credits = returnsWhatItPaid ? .paidByTurn(returned.paid) : .of(returned)
            let fate: Fate = putBack(
                returned.tokens, countedAt: returned.time, to: id, of: returned.account, terms, credits: credits)
            if case .freed(let credits) = fate {
                books.addCredits(credits, to: returned.account)
                continue
            }
            if terms?.period?.isSliding == false { keeping.append(id) }
            // Credits outlive a reset, and the period in which they were spent.
            if case .gone = fate, returned.paid > 0,
                terms.map({ closing.isClosed($0.end(ofWindowAt: returned.time), of: $0.period, at: clock) }) != true
            {
                books.addCredits(returned.paid, to: returned.account)
            }
        }
        return keeping
    }

    /// What has become of tokens that came back to a window.
    enum Fate {
        case freed(credits: Int64)
        case final, gone
    }

    /// The credits that returned tokens free.
    enum Credits {
        /// A reservation knows its own.
        case upTo(Int64)
        /// So does a turn, but its window closes to it sooner.
        case paidByTurn(Int64)
        /// Those that would not have been spent without these tokens.
        case of(AccountReturn)
    }

    /// Takes tokens off the window in which they were counted, if that is still there. Without `terms`,
    /// the rule has lost the period.
    mutating func putBack(
        _ tokens: Int64, countedAt time: Int64, to id: BucketID, of account: BucketID, _ terms: CounterTerms?,
        credits: Credits
    ) -> Fate {
        guard var counter = counter(id, of: account, at: clock) else {
            return putBack(tokens, countedAt: time, toKept: terms, credits: credits)
        }
        if let terms, counter.era != era { counter = datedAgain(counter, by: terms) }
        if var slide = books.slides[id] {
            if time >= counter.start { slide.usage.giveBack(tokens, takenAt: time, for: slide.length, now: clock.time) }
            books.store(slide, as: id)
            return .gone
        }
        var bill: Bill? = storedBill(of: counter, id)
        let isLatest: Bool = time >= counter.start
        guard isLatest || isPrevious(time, to: counter, bill, terms) else {
            return putBack(tokens, countedAt: time, toKept: terms, credits: credits)
        }
        let window: WritableKeyPath<Bill, Bill.Window> = isLatest ? \.current : \.previous
        var freed: Int64 = bill?[keyPath: window].fromCredits ?? 0
        switch (credits, bill?[keyPath: window]) {
        case (.upTo(let most), let billed):
            if let terms, case let end = isLatest ? counter.end : billed?.end ?? terms.end(ofWindowAt: time),
                closing.isClosedToReservations(end, of: terms.period, at: clock)
            {
                return .final
            }
            freed = min(freed, most)
        case (.paidByTurn(let paid), let billed):
            if let terms, case let end = isLatest ? counter.end : billed?.end ?? terms.end(ofWindowAt: time),
                closing.isClosed(end, of: terms.period, at: clock)
            {
                return .final
            }
            freed = min(freed, paid)
        case (.of(let returned), var billed?):
            if let terms, closing.isClosed(isLatest ? counter.end : billed.end, of: terms.period, at: clock) {
                return .final
            }
            let used: Int64 = isLatest ? counter.used : counter.previousUsed
            // Later calls have paid for its room by the limit that they met.
            let ofOthers: Int64 =
                returned.paid == 0 && billed.limit >= 0 ? returned.credits(freedIn: billed, used: used, terms) : 0
            // The key may have changed plans since.
            if isLatest, terms?.takesCredits == true, let limit = terms?.limit(of: counter) { billed.limit = limit }
            freed = max(ofOthers, returned.credits(freedIn: billed, used: used, terms))
        case (.of, nil): break
        }
        if isLatest {
            counter.used = max(0, counter.used - tokens)
        } else {
            counter.previousUsed = max(0, counter.previousUsed - tokens)
        }
        if freed > 0 {
            bill![keyPath: window].fromCredits -= freed
            books.bills.set(id, to: bill)
            counter.outdateBill()
        }
        keys.setCounter(id, of: account, to: counter)
        return .freed(credits: freed)
    }

    private func isPrevious(_ time: Int64, to counter: Counter, _ bill: Bill?, _ terms: CounterTerms?) -> Bool {
        if let bill, bill.current.end == counter.end {
            return counter.previousUsed > 0 && bill.previous.start <= time && time < bill.previous.end
        }
        guard let terms else { return false }
        let next: Int64 = terms.end(ofWindowAt: terms.end(ofWindowAt: time))
        return terms.isFixed ? next == counter.end : next > counter.start
    }
}

extension AccountReturn {
    /// The tokens make up for what charges have overdrawn since, then for credits, and then for the quota.
    fileprivate func credits(freedIn window: Bill.Window, used: Int64, _ terms: CounterTerms?) -> Int64 {
        // In other periods than its longest, only calls under another plan or rule have paid.
        let isOther: Bool = terms?.takesCredits != true
        var credits: Int64 = isOther ? 0 : tokens
        if window.limit >= 0 {
            let excess: Int64 = (Amount(used) - window.fromCredits - window.limit).value
            // If the quota has room, later calls have paid for another reason.
            credits = (excess < 0 ? paid : tokens) - max(0, (Amount(excess) - earlier.overdraft).value)
        }
        // A key with credits overdraws nothing, so its excess is from another plan.
        if isOther || terms?.credits ?? 0 > 0 { credits = max(credits, paid) }
        return max(0, min(credits, window.fromCredits - earlier.fromCredits))
    }
}
