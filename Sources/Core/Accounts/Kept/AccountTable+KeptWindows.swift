import MillraceLimiterCore

// A counter has a key's latest window and the one before it. When a later window opens, older ones move to the table of
// kept windows. A silent key keeps its counter instead, so no export depends on a sweep (docs/internals/log.md, "Kept
// windows").

extension AccountTable {
    /// A counter that has just opened its window, with the time until which it is kept.
    func dated(_ new: Counter, by terms: CounterTerms, rule: UInt64?) -> Counter {
        var counter: Counter = terms.stored(new, keepsEnds: knowsCalls)
        guard knowsRates, let period = terms.period, !period.isSliding,
            let span = rule.flatMap({ policies[$0]?.span(ofCounter: period.counter) })
        else { return counter }
        counter.keptUntil = max(counter.keptUntil, UInt32(keeping: counter.end, for: span))
        return counter
    }

    /// The ended windows that are still in the stored counter, but no longer in `window`.
    func windows(displacedBy window: Window) -> [KeptWindow] {
        guard knowsRates, let stored = window.stored, clock.time >= stored.end, !stored.limit.isOfCaller,
            let period = window.terms.period, !period.isSliding
        else { return [] }
        let lostUsed: Int64 = window.counter.previousUsed == 0 ? stored.used : 0
        guard stored.previousUsed > 0 || lostUsed > 0 else { return [] }
        let bill: Bill = recordedBill(of: stored, window.terms)
        return [(stored.previousUsed, bill.previous), (lostUsed, bill.current)].filter { $0.0 > 0 }.map {
            KeptWindow(counter: period.counter, used: $0, billed: $1)
        }
    }

    /// Adds windows to those of a key, unless its rule keeps none that old.
    mutating func keep(_ windows: [KeptWindow], of customer: Customer?) {
        guard !windows.isEmpty, let customer, let policy = policies[customer.rule],
            windows.contains(where: { policy.span(ofCounter: $0.counter) != nil && policy.keeps($0, at: clock) })
        else { return }
        store(kept.windows(of: customer.account, at: clock) + windows, of: customer.account, policy)
        name(customer, usedUntil: kept[customer.account]?.keptUntil ?? 0)
    }

    /// Replaces the kept windows of a key with those of these that its rule keeps.
    mutating func store(_ all: [KeptWindow], of account: BucketID, _ policy: AccountPolicy) {
        let windows: [KeptWindow] = all.filter { policy.keeps($0, at: clock) }
        let times: [UInt32] = windows.map { UInt32(keeping: $0.billed.end, for: policy.span(of: $0)) }
        kept.store(windows, of: account, keptUntil: times.max() ?? 0)
    }

    /// Takes tokens off the kept window in which they were counted. Only a very short window lets that still be open.
    mutating func putBack(_ tokens: Int64, countedAt time: Int64, toKept terms: CounterTerms?, credits: Credits) -> Fate
    {
        guard let terms, let cell = kept[terms.account], case var all = kept.windows(of: terms.account, at: clock),
            let at = all.firstIndex(where: {
                $0.counter == terms.period?.counter && $0.billed.start <= time && time < $0.billed.end
            })
        else { return .gone }
        let (isClosed, paid): (Bool, Int64) =
            switch credits {
            case .upTo(let paid):
                (closing.isClosedToReservations(all[at].billed.end, of: terms.period, at: clock), paid)
            case .paidByTurn(let paid): (closing.isClosed(all[at].billed.end, of: terms.period, at: clock), paid)
            case .of(let loan): (closing.isClosed(all[at].billed.end, of: terms.period, at: clock), loan.paid)
            }
        guard !isClosed else { return .final }
        let freed: Int64 = min(paid, all[at].billed.fromCredits)
        all[at].used = max(0, all[at].used - tokens)
        all[at].billed.fromCredits -= freed
        kept.store(all, of: terms.account, keptUntil: cell.keptUntil)
        return .freed(credits: freed)
    }

    /// Gives a key's counters back the windows that a leap of the clock has displaced. Call it when the leap is undone.
    mutating func reopenKeptWindows(of account: BucketID) {
        guard let name = keys.name(of: account, at: clock), let policy = policies[name.rule] else { return }
        var rest: [KeptWindow] = kept.windows(of: account, at: clock)
        let plan: PlanID = tier(of: account, in: policy, requested: name.plan).tier.id
        for terms in allCounters(of: account, by: .rule(name.rule, plan: plan)) where terms.isFixed {
            func take(ending end: Int64) -> KeptWindow? {
                let place: Int? = rest.firstIndex { $0.counter == terms.period!.counter && $0.billed.end == end }
                return place.map { rest.remove(at: $0) }
            }
            let window: Window = window(terms, at: clock)
            guard window.isOpen, window.counter.previousUsed == 0 else { continue }
            var (counter, bill): (Counter, Bill) = (
                window.counter, bill(of: window, keptUntil: window.counter.keptUntil)
            )
            let current: KeptWindow? = take(ending: counter.end)
            let previous: KeptWindow? = take(ending: current?.billed.start ?? bill.current.start)
            guard current != nil || previous != nil else { continue }
            if let current {
                counter.used = (Amount(counter.used) + current.used).value
                (counter.start, bill.current.start) = (current.billed.start, current.billed.start)
                bill.current.fromCredits = (Amount(bill.current.fromCredits) + current.billed.fromCredits).value
                // A kept window has its grants only as a part of its limit.
                if current.billed.plan == plan, let tokens = terms.tokens {
                    counter.granted = min(Quota.maximumTokens, max(counter.granted, current.billed.limit - tokens))
                }
            }
            if let previous { (counter.previousUsed, bill.previous) = (previous.used, previous.billed) }
            counter.stamp = 1
            books.bills.set(terms.id, to: bill)
            keys.setCounter(terms.id, of: account, to: counter)
        }
        store(rest, of: account, policy)
    }

    /// Ends a key's open windows, and begins whole ones. The bill of an ended window stays as it was recorded.
    mutating func beginWindows(of customer: Customer, by limits: AccountLimits) {
        for terms in allCounters(of: customer.account, by: limits) where terms.period?.isSliding == false {
            let old: Window = window(terms, at: clock)
            guard old.isOpen || terms.hasWindows else { continue }
            var (bill, leaving): (Bill, [KeptWindow]) = (bill(of: old), windows(displacedBy: old))
            var counter = Counter(start: clock.time, end: terms.end(ofWindowAt: clock.time), limit: terms.limit)
            (counter.previousUsed, counter.era, counter.stamp) = (old.counter.previousUsed, era, 1)
            // A window without usage has no row, and does not push the one before it out of its export.
            if old.counter.used > 0 {
                let before = KeptWindow(
                    counter: terms.period!.counter, used: counter.previousUsed, billed: bill.previous)
                if before.used > 0 { leaving.append(before) }
                (counter.previousUsed, bill.previous) = (old.counter.used, recordedBill(of: old.counter, terms).current)
                bill.previous.end = clock.time
            }
            counter = dated(counter, by: terms, rule: customer.rule)
            (bill.current, bill.keptUntil) = (terms.billed(counter, end: counter.end), counter.keptUntil)
            bill.current.start = clock.time
            keep(leaving, of: customer)
            name(customer, usedUntil: counter.keptUntil)
            books.bills.set(terms.id, to: bill)
            keys.setCounter(terms.id, of: customer.account, to: counter)
            notices.forgetShares(of: terms.id)
        }
    }
}

extension AccountPolicy {
    /// How long after its end a window is kept; nil if the rule has no such period.
    func span(ofCounter counter: UInt64) -> Int64? { counters.firstIndex(of: counter).map { spans[$0] } }

    /// The windows of a period that the rule has lost stay as long as any others, in case a rollback brings it back.
    func span(of window: KeptWindow) -> Int64 { span(ofCounter: window.counter) ?? spans.max() ?? 0 }

    func keeps(_ window: KeptWindow, at clock: ClusterClock) -> Bool {
        clock.retentionTime - window.billed.end < span(of: window)
    }
}

extension UInt32 {
    /// The ``Counter/keptUntil`` of a window with this end. `.max` would mean that a name is held for ever.
    init(keeping end: Int64, for span: Int64) { self = Swift.min(.max - 1, UInt32(end.moved(by: span) >> 31)) }
}
