package import MillraceLimiterCore

/// What operators do to a key. ``KeyChangeCheck`` has refused what cannot be done.
package struct KeyChanges {
    /// What was done, for the history, and the usage that was forgotten by it.
    package typealias Record = (item: KeyRequest.Item, forgotten: [Quota])

    private let now: Moment
    private var bookkeeper: Bookkeeper { Bookkeeper(at: now) }

    package init(at now: Moment) { self.now = now }

    /// The plan that a request names for a key, or that of its address.
    package func plan(of item: KeyRequest.Item, in request: KeyRequest, _ policy: AccountPolicy) -> PlanID {
        if let name = request.plan { return PlanID(name: name) }
        guard now.semantics.matchesAddressPrefixes else { return policy.plan(ofAddress: item.key) }
        return request.onlyKey.map(policy.formerPlan) ?? .none
    }

    /// Makes one change of a key whose requests name `plan`. `policy` is the one that the check has gone by.
    ///
    /// A reset and an erasure need the tallies of the `other` periods in which the key may have counters, and a refund,
    /// credits, a usage or a replay need ``Account/noteHolds(at:credits:_:)``.
    package func apply(
        _ item: KeyRequest.Item, to account: inout Account, under policy: AccountPolicy, requesting plan: PlanID,
        other: [Period]
    ) -> [Record] {
        assert(account.policy === policy || item.action == .erase, "only an erasure can do without the key's rule")
        let customer = Customer(key: KeyBytes(item.key))
        let counters: ShortList<CounterTerms> = account.counters(requesting: plan, at: now.time)
        var (done, forgotten): (KeyRequest.Item, [Quota]) = (item, [])
        switch item.action {
        case .show: break
        case .reset: forgotten = reset(&account, as: customer, under: policy, counters)
        case .plan(let name): setPlan(name, of: &account, key: item.key)
        case .until(let time, let then):
            account.planEnd = time.flatMap { end(at: $0, then: then, of: account, under: policy, requesting: plan) }
            // The key's time zone may change later, so the history has the time that a date has meant.
            if case .date? = time, let end = account.planEnd?.end { done.action = .until(.at(end.until), then: then) }
        case .thenNewWindow, .thenSameWindow: account.planEnd?.end.beginsWindow = item.action == .thenNewWindow
        case .block(let time):
            account.block = time.map { Block(until: now.time + $0, limit: LimitNumber(rule: account.setting.rule)) }
        case .grant(let tokens):
            for terms in counters where terms.hasWindows {
                var window: Window = account.window(terms, at: now)
                window.counter.granted = min(Quota.maximumTokens, window.counter.granted + tokens)
                bookkeeper.store(window, of: customer, in: &account)
            }
        case .credit, .setCredits, .startDay, .startMonth, .timeZone, .quotas, .cap:
            changeTerms(of: &account, by: item.action, under: policy)
        case .used(let tokens, let named):
            for (terms, period) in windows(per: named, among: counters, policy) {
                if let replaced = setUsage(of: &account, as: customer, in: terms, per: period, to: tokens) {
                    forgotten.append(replaced)
                }
            }
        case .paid(let tokens, let payer, let named):
            for (terms, period) in windows(per: named, among: counters, policy) {
                PayerChange(payer: payer, tokens: tokens, now: now).apply(
                    toWindowOf: terms, per: period, of: customer, under: policy, in: &account)
            }
            // It is a part of the usage before it, which the history has.
            return []
        case .newWindow: beginWindows(counters, of: customer, in: &account)
        case .refund(let tokens):
            done.action = .refund(refund(tokens, to: &account, as: customer, counters))
            // The key may have been erased.
            if done.action == .refund(0), account.name == nil, !now.semantics.erasesInPart { return [] }
        case .erase: return erase(&account, other: other)
        case .replay(let line):
            Replayer(line, of: customer, under: policy, at: now).apply(to: &account)
            // The journal has it, and a repair would push all other changes out of the history.
            return []
        }
        return [(done, now.semantics.resetsInPlace ? [] : forgotten)]
    }

    // MARK: Plans and terms

    /// Stores or removes a key's plan, and cancels a planned end.
    private func setPlan(_ name: String?, of account: inout Account, key: [UInt8]) {
        let (plan, rule): (PlanID?, UInt64) = (name.map(PlanID.init(name:)), account.setting.rule)
        account.planEnd = nil
        account.plan = plan.map { StoredPlan(plan: $0, rule: now.semantics.keepsNoNames ? 0 : rule) }
        KeyRate.follow(plan ?? account.policy?.plan(ofAddress: key) ?? .none, &account, at: now)
    }

    /// Nil if the plan is to end with its window, and has none. The check refuses that, but it goes by a draft of the
    /// key, which does not know if an earlier item's end has come already.
    private func end(
        at time: PlanEnd.Time, then: String?, of account: Account, under policy: AccountPolicy, requesting plan: PlanID
    ) -> PlannedEnd? {
        let (until, isDuration): (Int64, Bool)
        switch time {
        case .after(let length): (until, isDuration) = (now.time + length, true)
        case .at(let time): (until, isDuration) = (time, false)
        case .date(let date):
            let tier: AccountPolicy.Tier = account.tier(in: policy, requested: plan, at: now.time).tier
            (until, isDuration) = (policy.zone(of: tier, account.ownTerms).beginning(ofDate: date), false)
        case .windowEnd:
            let quotas = account.counters(requesting: plan, at: now.time).filter(\.hasWindows).withWindows
            guard let longest = quotas.max(by: { $0.period.length < $1.period.length })?.terms else { return nil }
            (until, isDuration) = (account.window(longest, at: now).counter.end, !longest.isFixed)
        }
        var end = PlanEnd(until: until, then: then)
        // Otherwise a trial's usage would leave nothing of the next plan's quota.
        end.beginsWindow =
            !now.semantics.keepsWindowAtPlanEnd && time != .windowEnd
            && !policy.periods.allSatisfy(\.isSliding)
        return PlannedEnd(end: end, rule: account.setting.rule, isDuration: isDuration)
    }

    /// Writes down a planned end that has come, as if an operator had stored the next plan.
    package func endPlan(of account: inout Account, by end: PlanEnd) {
        precondition(end.until <= now.time, "a plan would end before its time")
        let customer = Customer(key: account.name?.key)
        if !EndedPlan(of: account, by: end, now.semantics).ownQuotas.isEmpty { setQuotas([], of: &account) }
        setPlan(end.then, of: &account, key: customer.key?.array ?? [])
        if end.beginsWindow {
            let counters = account.counters(requesting: account.name?.plan ?? .none, at: now.time)
            beginWindows(counters, of: customer, in: &account)
        }
        bookkeeper.update(&account, as: customer)
    }

    /// Gives a key its plan, its own quotas and its window back, because the clock was set back before their end.
    package func undo(_ end: PlannedEnd, of plan: EndedPlan, in account: inout Account) {
        account.plan = plan.stored.map { StoredPlan(plan: $0, rule: end.rule) }
        account.planEnd = end
        // An operator may have given it other ones since.
        if !plan.ownQuotas.isEmpty, account.terms?.terms.quotas.isEmpty ?? true {
            setQuotas(plan.ownQuotas, of: &account)
        }
        KeyRate.follow(plan.stored ?? account.name?.plan ?? .none, &account, at: now)
        for (terms, period) in account.counters(requesting: account.name?.plan ?? .none, at: now.time).withWindows
        where end.end.beginsWindow {
            bookkeeper.undoWindow(begunAt: end.end.until, terms, per: period, in: &account)
        }
        bookkeeper.update(&account, as: Customer(key: account.name?.key))
    }

    /// Frees what a key has kept for a rule that no rollback can bring back.
    package func forgetPlans(of account: inout Account) {
        let rule: UInt64 = account.setting.rule
        if account.plan?.rule == rule { account.plan = nil }
        (account.terms, account.planEnd) = (nil, nil)
        if account.name?.heldUntil == .max { account.name?.heldUntil = 0 }
    }

    private func changeTerms(of account: inout Account, by action: KeyRequest.Action, under policy: AccountPolicy) {
        var own: StoredTerms = account.terms ?? StoredTerms(rule: account.setting.rule)
        own.terms.apply(action, policy)
        own.hasHadCredits = own.hasHadCredits || own.terms.credits > 0
        account.newCredits += own.terms.credits - account.credits
        if own.terms.credits > account.credits, !now.semantics.notifiesOnlyOnce {
            own.armedBelow = (Amount(own.terms.credits) + Unsettled.credits(of: account, at: now)).value
            own.wasRefused = false
        }
        if !now.semantics.billsWholeWindows { own.owed = owed(by: account, after: action) }
        if case .timeZone(let zone) = action { account.zone = zone }
        store(own, in: &account)
    }

    /// The key's rule may have been deleted.
    private func setQuotas(_ quotas: [Quota], of account: inout Account) {
        var own: StoredTerms = account.terms ?? StoredTerms(rule: account.setting.rule)
        own.terms.quotas = quotas
        store(own, in: &account)
    }

    private func store(_ own: StoredTerms, in account: inout Account) {
        account.terms = own.hasHadCredits || own.terms != KeyTerms() ? own : nil
    }

    /// The ``StoredTerms/owed`` credits after a change. A purchase forgives those that no open call holds, or they
    /// would be taken out of what its own reservations return.
    private func owed(by account: Account, after action: KeyRequest.Action) -> Int64 {
        let (owed, held): (Int64, Int64) = (account.terms?.owed ?? 0, Unsettled.credits(of: account, at: now))
        switch action {
        case .credit(let tokens) where tokens < 0:
            return min(Quota.maximumTokens, owed + max(0, -tokens - account.credits))
        case .setCredits(0): return min(Quota.maximumTokens, max(owed, held))
        case .credit, .setCredits: return min(owed, held)
        default: return owed
        }
    }

    // MARK: Usage

    /// The counter of the period that a change names; without one, that of the key's only quota with windows.
    private func windows(per named: Period?, among counters: ShortList<CounterTerms>, _ policy: AccountPolicy)
        -> [(terms: CounterTerms, period: Period)]
    {
        let counter: UInt64? = named.flatMap(policy.period)?.counter
        return counters.withWindows.filter { counter == nil ? $0.terms.hasWindows : $0.period.counter == counter }
    }

    private func beginWindows(_ counters: ShortList<CounterTerms>, of customer: Customer, in account: inout Account) {
        for (terms, period) in counters.withWindows {
            bookkeeper.beginWindow(terms, per: period, of: customer, in: &account)
        }
    }

    /// Notes that a window's usage is replaced. Nothing from before comes back to it, and its shares may lie ahead
    /// again.
    private func forget(_ window: Window, leaving used: Int64, in account: inout Account) {
        account.effects.append(.changeHolds(.forgetCounter(window.terms.id, since: window.counter.start)))
        if window.isOpen, !now.semantics.forgetsResets { account.noteReset(of: window, at: now) }
        Notifier.arm(window, above: used, in: &account, at: now)
    }

    /// Sets the usage of a window, and returns the one that it replaces. What was lent or reserved before does not come
    /// back to it.
    private func setUsage(
        of account: inout Account, as customer: Customer, in terms: CounterTerms, per period: Period, to used: Int64
    ) -> Quota? {
        var window: Window = account.window(terms, at: now)
        let replaced: Quota? = window.usage
        if now.semantics.billsWholeWindows {
            window.fromCredits = max(0, window.fromCredits - max(0, window.counter.used - used))
        } else if window.isOpen {
            let before: KeptWindow = record(&window, per: period, as: customer, in: &account)
            let holds: [PlanHold] = account.holds(in: before, from: window.counter.start)
            let after: KeptWindow = Splitter(at: now).replace(usageOf: before, by: used, holds: holds, in: &account)
            (window.fromCredits, window.exempt) = (
                after.billed.fromCredits, Splitter.rows(of: after, in: account).exempt
            )
        }
        forget(window, leaving: used - window.exempt, in: &account)
        (window.counter.used, window.counter.start) = (used, now.time)
        bookkeeper.store(window, of: customer, in: &account)
        return replaced
    }

    /// Puts the key's present plan and limit on the bill of an open window, and returns that.
    private func record(_ window: inout Window, per period: Period, as customer: Customer, in account: inout Account)
        -> KeptWindow
    {
        bookkeeper.store(window, of: customer, in: &account)
        window = account.window(window.terms, at: now)
        return account[counter: window.terms.id].recorded(window, per: period)
    }

    /// Whether it is known how much of a key's usage may still come back by itself. A refund needs that.
    package func knowsWhatIsSpent(by account: Account) -> Bool {
        now.semantics.losesCountOfLoans || unsettled(of: account).allSatisfy(\.open.isKnown)
    }

    /// Whether a refund would return more once the key's loans have come back, since some of them may be spent.
    package func loansHoldBack(refundOf tokens: Int64, to account: Account) -> Bool {
        unsettled(of: account).contains { $0.open.lent > 0 && $0.open.spent(of: $0.used) < tokens }
    }

    private func unsettled(of account: Account) -> [(open: Unsettled, used: Int64)] {
        account.counters(under: .rule(account.setting.rule, plan: .none), at: now.clock).map { terms in
            let window: Window = account.window(terms, at: now)
            return (Unsettled(in: window, of: account, at: now), window.counter.used)
        }
    }

    /// Takes spent tokens off each open window, and returns the most that one has given.
    private func refund(
        _ tokens: Int64, to account: inout Account, as customer: Customer, _ counters: ShortList<CounterTerms>
    ) -> Int64 {
        var (returned, credits): (Int64, Int64) = (0, 0)
        for (terms, period) in counters.withWindows {
            var window: Window = account.window(terms, at: now)
            let open = Unsettled(in: window, of: account, at: now)
            let taken: Int64 = min(tokens, open.spent(of: window.counter.used))
            guard taken > 0 else { continue }
            // Under plans with different periods, several windows may have spent credits.
            var freed: Int64 = max(0, min(taken, tokens - credits, window.fromCredits - open.credits))
            if !now.semantics.billsWholeWindows {
                let before: KeptWindow = record(&window, per: period, as: customer, in: &account)
                let holds: [PlanHold] = account.holds(in: before, from: window.counter.start)
                let after: KeptWindow = Splitter(at: now).takeOff(
                    ReturnedTokens(count: taken, paid: max(0, tokens - credits)), from: before, holds: holds,
                    in: &account)
                freed = before.billed.fromCredits - after.billed.fromCredits
            }
            window.counter.used -= taken
            window.fromCredits -= freed
            bookkeeper.store(window, of: customer, in: &account)
            (returned, credits) = (max(returned, taken), credits + freed)
        }
        account.addCredits(credits)
        return returned
    }

    /// Ends a key's windows, its grants and its block. Returns the usage that it forgets: that of sliding quotas.
    private func reset(
        _ account: inout Account, as customer: Customer, under policy: AccountPolicy,
        _ counters: ShortList<CounterTerms>
    ) -> [Quota] {
        // A rule without rates resets none, so that of an earlier version still needs its rest.
        if policy.hasRates {
            account.effects.append(.changeHolds(.forgetRate))
            KeyRate.reset(&account, at: now)
        }
        account.block = nil
        let isInPlace: Bool = now.semantics.resetsInPlace
        let own: ShortList<CounterTerms> =
            isInPlace ? account.counters(under: .rule(account.setting.rule, plan: .none), at: now.clock) : counters
        for id in CallerWindow.endsInRules.compactMap(\.period).map({ CounterTerms.id(of: $0, in: account.id) })
        where !own.contains(where: { $0.id == id }) {
            reset(foreignCounter: id, of: &account)
        }
        var forgotten: [Quota] = []
        for terms in own where account[counter: terms.id].counter != nil {
            var window: Window = account.window(terms, at: now)
            if window.hasRows, window.counter.used > 0, !now.semantics.resetsDropUsage, let period = terms.period {
                bookkeeper.beginWindow(terms, per: period, of: customer, isReset: true, in: &account)
                continue
            }
            if let usage = window.usage { forgotten.append(usage) }
            forget(window, leaving: 0, in: &account)
            (window.counter.used, window.counter.granted, window.counter.start, window.fromCredits) = (
                0, 0, now.time, 0
            )
            window.counter.isReset = !isInPlace
            if !isInPlace { window.counter.lentUntil = 0 }
            // The window before stays, for its bill. So does a start after the calendar's: others lie before it.
            let keepsStart: Bool =
                terms.isFixed && !now.semantics.resetsDropUsage
                && account[counter: terms.id].bill(of: window, at: now).current.start
                    > terms.start(ofWindowEnding: window.counter.end)
            if keepsStart || window.counter.previousUsed > 0 && (terms.isFixed || !isInPlace) {
                bookkeeper.store(window, of: customer, in: &account)
            } else {
                bookkeeper.remove(window, of: customer, in: &account)
            }
        }
        return forgotten
    }

    /// Resets a counter of a caller's window, or of a period that the rule has lost. Its ended windows stay.
    private func reset(foreignCounter id: BucketID, of account: inout Account) {
        let counter: Counter? = now.semantics.resetsEndedWindows ? nil : account[counter: id].counter
        guard now.time < counter?.end ?? .max else { return }
        account.effects.append(.changeHolds(.forgetCounter(id, since: counter?.start ?? 0)))
        if let all = account.splits?.all, let open = counter.flatMap(account[counter: id].bill)?.current {
            let key: BucketID = account.id
            account.splits = SplitWindows(
                all.filter { $0.start < open.start || CounterTerms.id(ofCounter: $0.counter, in: key) != id })
        }
        if var kept = counter, kept.previousUsed > 0 {
            (kept.used, kept.granted, kept.start, kept.isReset) = (0, 0, now.time, true)
            account[counter: id].counter = kept
        } else {
            account[counter: id].counter = nil
        }
    }

    /// Forgets a key and its name. The ids of its calls stay: they are hashes, and keep repeats from counting.
    private func erase(_ account: inout Account, other: [Period]) -> [Record] {
        let (credits, kept): (Int64, [KeptWindow]) = (account.credits, account.kept?.all ?? [])
        let usage: [Quota] = ((account.policy?.periods ?? []) + other).filter { !$0.isSliding }.compactMap { period in
            let counter: Counter? = account[counter: CounterTerms.id(of: period, in: account.id)].counter
            let start = Amount(counter?.used ?? 0) + (counter?.previousUsed ?? 0)
            let used: Int64 = kept.filter { $0.counter == period.counter }.map(\.used).reduce(start, +).value
            return Quota(usage: used, per: period)
        }
        let hasUsed: Bool = !kept.isEmpty || account.resets != nil || account.tallies.contains { $0.counter != nil }
        account = account.erased(at: now.time)
        if hasUsed, !now.semantics.forgetsResets { account.resets = [Reset(of: nil, at: now.time)] }
        if account.policy?.hasRates == true { KeyRate.reset(&account, at: now) }
        account.effects.append(.changeHolds(.erase(marks: !now.semantics.erasesInPart)))
        let erasure = KeyRequest.Item(key: [], action: .erase)
        guard !now.semantics.erasesInPart else { return [(erasure, [])] }
        let balance: [Record] = credits > 0 ? [(KeyRequest.Item(key: [], action: .credit(-credits)), [])] : []
        return balance + [(erasure, Array(usage.prefix(Quota.maximumPeriods)))]
    }
}

extension KeyTerms {
    mutating func apply(_ action: KeyRequest.Action, _ policy: AccountPolicy) {
        switch action {
        case .credit(let tokens): credits = max(0, credits + tokens)
        case .setCredits(let tokens): credits = tokens
        case .startDay(let day): startDay = day
        case .startMonth(let month): startMonth = month
        case .cap(let tokens): cap = tokens
        case .timeZone(let zone): timeZone = zone?.withoutOffsets
        case .quotas(let own):
            var seen: Set<Period> = []
            let known: [Quota] = own.compactMap { quota in
                policy.period(like: quota.period).map { quota.with($0.plain, countsRefused: false) }
            }
            precondition(known.count == own.count, "the check has let a quota pass whose period the rule lacks")
            quotas = known.filter { seen.insert($0.period).inserted }
        case .show, .reset, .block, .plan, .grant, .used, .paid, .until, .thenNewWindow, .thenSameWindow, .newWindow,
            .refund, .erase, .replay:
            break
        }
    }
}

extension AccountPolicy {
    /// A key's time zone: its own, or else that of its longest quota with a calendar, or else UTC.
    func zone(of tier: Tier, _ own: KeyTerms?) -> TimeZoneRules {
        let calendars: [Period] = quotas(of: tier, own ?? KeyTerms()).map(\.period).filter { $0.unit != nil }
        guard case .calendar(_, let zone, _, _)? = calendars.longestWithWindows else { return own?.timeZone ?? .utc }
        return own?.timeZone ?? zone
    }
}
