package import MillraceLimiterCore

/// Takes tokens back: the rest of an allowance or of a reservation, or those of a call that was given up or undone.
/// They go to the window in which they were counted, if that is still open to them.
package struct Returns {
    /// What has become of tokens that came back to a window.
    private enum Fate {
        case freed(credits: Int64)
        case final, gone
    }

    /// The credits that returned tokens free.
    private enum Credits {
        /// A reservation knows its own.
        case upTo(Int64)
        /// So does a call that is given up or undone, but its window closes to it sooner.
        case paidByTurn(Int64)
        /// Those that would not have been spent without these tokens.
        case of(AccountReturn)

        var paid: Int64 {
            switch self {
            case .upTo(let paid), .paidByTurn(let paid): paid
            case .of(let loan): loan.paid
            }
        }
    }

    /// Tokens that come back.
    private struct Tokens {
        var count: Int64
        /// When they were counted, and the ``PlanID/number`` of the plan that has counted them.
        let time: Int64
        let plan: UInt32
        /// See ``Reserved/Part/earlierOverage``. Nil for other calls.
        var earlierOverage: Int64?
        /// The period that has counted them, if their rule has lost it.
        var lostPeriod: Period?
    }

    private let now: Moment

    package init(at now: Moment) { self.now = now }

    // MARK: Allowances and turns

    /// Ends a loan, in the quotas and in the rate.
    package func endLoan(_ returned: AccountReturn, of account: inout Account) {
        putBack(returned, to: &account)
        if var bucket = account.bucket, bucket.endLoan(returned.time, unspent: returned.tokens) {
            account.bucket = bucket
        }
    }

    /// Takes tokens back into the quotas. Returns the counters whose window has kept them, because it is final or gone.
    /// A sliding quota has no windows.
    @discardableResult
    package func putBack(_ returned: AccountReturn, to account: inout Account, returnsWhatItPaid: Bool = false)
        -> [BucketID]
    {
        if account.loans != nil { account.loans?.end(lentAt: returned.time) }
        if account.waitingCalls != nil { account.waitingCalls?.end(lentAt: returned.time) }
        if returned.time < account.erasedAt ?? 0 { return [] }
        // The clock was set back since, so nobody knows their window.
        if returned.time > now.time, !now.semantics.returnsFutureTokens { return returned.counterIDs }
        var limits: AccountLimits = returned.limits
        // A holder takes a plan without quotas for one that has only a rate, unless it knows the counters.
        if case .rateOfPlan(let rule, let plan) = limits, !returned.counters.isEmpty {
            limits = .rule(rule, plan: plan)
        }
        let present: ShortList<CounterTerms> = account.counters(under: limits, at: now.clock)
        var tokens = Tokens(count: returned.tokens, time: returned.time, plan: limits.plan.number)
        if !returnsWhatItPaid, now.semantics.ignoresMarks { tokens.earlierOverage = returned.earlier.overdraft }
        var (keeping, returned): ([BucketID], AccountReturn) = ([], returned)
        for id in returned.counters.isEmpty ? present.map(\.id) : returned.counterIDs {
            defer { returned.paid = 0 }
            let terms: CounterTerms? = present.first { $0.id == id }
            let credits: Credits = returnsWhatItPaid ? .paidByTurn(returned.paid) : .of(returned)
            let fate: Fate = putBack(tokens, to: id, terms, credits, &account)
            if case .freed(let credits) = fate {
                account.addCredits(credits)
                continue
            }
            if terms?.period?.isSliding == false { keeping.append(id) }
            // Credits outlive a reset, and the period in which they were spent.
            if case .gone = fate, returned.paid > 0,
                terms.map({ isClosed($0.end(ofWindowAt: returned.time), $0, to: .of(returned)) }) != true
            {
                account.addCredits(returned.paid)
                account.newCredits += returned.paid
            }
        }
        return keeping
    }

    /// Ends a lock-out that has begun after a node has stopped. Without a majority, that node has kept the tokens of
    /// its turns until now, so they may have caused it.
    package func endLockOut(of account: inout Account, since stoppedAt: Int64) {
        guard let block = account.block, block.isLockOut, let time = account.policy?.blockFor,
            block.until - time > stoppedAt
        else { return }
        account.block = nil
    }

    // MARK: Undo

    /// Takes a call off the bill. Its rate gets back only a turn that still waits. Call
    /// ``Account/noteHolds(at:credits:_:)`` first.
    package func undo(_ receipt: Receipt, of account: inout Account) -> UndoOutcome {
        if account.bucket?.hasTurns == true { account.bucket?.giveUp(turn: UInt64(receipt.time)) }
        guard receipt.tokens > 0 else { return .undone }
        var (outcome, credits): (UndoOutcome, Int64) = (.reset, receipt.credits)
        let tokens = Tokens(count: receipt.tokens, time: receipt.time, plan: receipt.plan)
        let plan: PlanID = account.policy?.tiers.first { $0.id.number == receipt.plan }?.id ?? .none
        for terms in account.counters(under: .rule(account.setting.rule, plan: plan), at: now.clock)
        where account.setting.had(terms, at: receipt.time)
            && !(terms.isFree && receipt.plan != 0 && terms.isSliding)
        {
            holdTurns(in: terms, of: &account)
            let paid: Credits = .paidByTurn(receipt.mayHavePaid(in: terms.id) ? credits : 0)
            switch putBack(tokens, to: terms.id, terms, paid, &account) {
            case .freed(let freed):
                account.addCredits(freed)
                (outcome, credits) = (.undone, max(0, credits - freed))
            case .final: if outcome == .reset { outcome = .final }
            case .gone:
                // A sliding quota has taken the tokens back, unless they have slid out by themselves.
                if case .sliding(let length)? = terms.period {
                    let hasCounted: Bool = account[counter: terms.id].counter?.start ?? .max <= receipt.time
                    let hasSlidOut: Bool =
                        now.time - receipt.time >= length
                        && !account.wasReset(terms.id, after: receipt.time, before: .max)
                    if hasCounted || hasSlidOut { outcome = .undone }
                } else if outcome == .reset, isClosed(terms.end(ofWindowAt: receipt.time), terms, to: .paidByTurn(0)) {
                    outcome = .final
                }
            }
        }
        return outcome
    }

    /// Makes the tokens of waiting calls as safe as those of reservations. A refund may have taken those of the call
    /// that is undone.
    private func holdTurns(in terms: CounterTerms, of account: inout Account) {
        guard let turns = account.bucket?.pledges.turns, !turns.isEmpty else { return }
        let window: Window = account.window(terms, at: now)
        let earliest: Int64 = account[counter: terms.id].startOfEnded(before: window, at: now) ?? window.counter.start
        for turn in turns where !turn.isDead && turn.id >= min(earliest, window.counter.start) {
            guard let counted = turn.counted, case let time = Int64(clamping: turn.id),
                account.setting.had(terms, at: time), !account.hasLost(turnAt: time, in: terms.id, before: now.time)
            else { continue }
            let which: WritableKeyPath<Tally, Held> = turn.id >= window.counter.start ? \.held : \.heldBefore
            let held: Held = account[counter: terms.id][keyPath: which]
            let credits: Int64 = counted.payer == terms.period?.counter ? counted.credits : 0
            account[counter: terms.id][keyPath: which] = (
                (Amount(held.tokens) + counted.tokens).value, (Amount(held.credits) + credits).value
            )
        }
    }

    // MARK: Reservations

    /// Notes where the tokens of a reservation's part were counted. `before` loads its key as it was until then.
    package func hold(_ part: inout Reserved.Part, in account: Account, before: () -> Account) {
        if part.time == 0 { part.time = now.time }
        guard var limits = part.limits else { return }
        if case .rule(let rule, let plan) = limits, let policy = account.policy {
            limits = .rule(rule, plan: account.tier(in: policy, requested: plan, at: now.time).tier.id)
        }
        var all: ShortList<CounterTerms> = account.counters(under: limits, at: now.clock)
        if let first = all.first, first.tokens == nil { all = ShortList(all.filter { $0.counts(after: first) }) }
        guard !all.isEmpty else { return }
        all.swapAt(0, all.firstIndex(where: \.takesCredits) ?? 0)
        (part.limits, part.counters) = (limits, all.map(\.id))
        guard now.semantics.ignoresMarks, !now.semantics.billsWholeWindows, part.credits > 0, all[0].takesCredits,
            let period = all[0].period
        else { return }
        let old: Account = before()
        part.earlierOverage = Splitter(at: now).rows(of: old.window(all[0], at: now), per: period, in: old).last.overage
    }

    /// Puts the rest of each part back into the rate and the windows that have counted it. `keys` has the place of
    /// each part's account, and `pastPeriods` gives all periods that the rule with a hash has had.
    package func end(
        _ reserved: Reserved, actual: ActualCosts, keys: [Int], on accounts: inout [Account],
        pastPeriods: (UInt64) -> [Period]
    ) -> [EndedReservation.Result] {
        let parts: [Reserved.Part] = reserved.parts
        precondition(keys.count == parts.count, "a part of a reservation has no account")
        for (i, part) in parts.enumerated() where part.cost > 0 {
            accounts[keys[i]].updateBucket { $0.takeBack(max(0, part.cost - actual[i]), of: reserved.place(ofPart: i)) }
        }
        var results: [EndedReservation.Result] = EndedReservation.Result.all(of: reserved, actual: actual)
        var returned: [Int64] = Array(repeating: 0, count: results.count)
        // Credits that it has held can be repaid now, even if it has no rest.
        let settles: Bool = !now.semantics.billsWholeWindows
        for (i, part) in parts.enumerated() where actual[i] < part.cost || settles && part.credits > 0 {
            let (tokens, isLate) = putBack(
                max(0, part.cost - actual[i]), of: part, to: &accounts[keys[i]], pastPeriods: pastPeriods)
            // One number for all permits has one result.
            let at: Int = min(i, results.count - 1)
            if isLate, actual[i] < part.cost { results[at].isAfterFinalBill = true }
            returned[at] = max(returned[at], tokens)
        }
        for i in results.indices where results[i].isAfterFinalBill && actual[i] <= results[i].tokens {
            results[i].tokens = actual[i] + returned[i]
        }
        return results
    }

    /// It is late if a quota of the plan that has admitted it keeps the tokens for its bill. Then only those count as
    /// returned that the plan's other quotas or the key's credits get back.
    private func putBack(
        _ rest: Int64, of part: Reserved.Part, to account: inout Account, pastPeriods: (UInt64) -> [Period]
    ) -> (returned: Int64, isLate: Bool) {
        var (credits, offBill, isLate, isBack): (Int64, Int64, Bool, Bool) = (min(rest, part.credits), 0, false, false)
        let present: ShortList<CounterTerms> = part.limits.map { account.counters(under: $0, at: now.clock) } ?? []
        var tokens = Tokens(count: rest, time: part.time, plan: part.plan.number, earlierOverage: part.earlierOverage)
        for case (let i, let id?) in part.counters.enumerated() {
            let terms: CounterTerms? = present.first { $0.id == id }
            let isLost: Bool = terms == nil && !now.semantics.reopensLostPeriods
            tokens.lostPeriod =
                isLost ? pastPeriods(part.rule).first { CounterTerms.id(of: $0, in: account.id) == id } : nil
            var isKept: Bool = terms?.period?.isSliding == false
            let own: Credits = .upTo(i == 0 ? credits : 0)
            switch putBack(tokens, to: id, terms, own, &account) {
            case .freed(let had):
                // Other tokens that came back to the window may have freed these credits already.
                if i == 0 { (credits, offBill) = (had, had) } else { account.addCredits(had) }
                isKept = false
            case .gone: if let terms, wasDropped(part.time, terms, account) { isKept = false }
            case .final: break
            }
            if terms?.tokens != nil { (isLate, isBack) = (isLate || isKept, isBack || !isKept) }
        }
        account.addCredits(credits)
        account.newCredits += credits - offBill
        return (isLate && !isBack ? credits : rest, isLate)
    }

    /// Whether the window of this time, which the key lacks, would still take tokens back and be kept. Then a change of
    /// the rule has dropped it, and no bill has its tokens.
    private func wasDropped(_ time: Int64, _ terms: CounterTerms, _ account: Account) -> Bool {
        guard !now.semantics.callsDroppedRowsFinal, let period = terms.period, !period.isSliding,
            let span = account.policy?.span(ofCounter: period.counter)
        else { return false }
        return now.time - time < span && !isClosed(terms.end(ofWindowAt: time), terms, to: .upTo(0))
    }

    // MARK: One window

    /// Takes tokens off the window in which they were counted, if that is still there. Without `terms`, the rule has
    /// lost the period.
    private func putBack(
        _ returned: Tokens, to id: BucketID, _ terms: CounterTerms?, _ credits: Credits, _ account: inout Account
    ) -> Fate {
        let (tally, tokens, time): (Tally, Int64, Int64) = (account[counter: id], returned.count, returned.time)
        guard var counter = tally.counter else {
            return putBack(returned, toKept: terms, credits, &account)
        }
        if let terms, counter.era != now.steps.era { counter = tally.datedAgain(counter, by: terms, now.steps) }
        if let length = tally.slide?.length {
            if time >= counter.start {
                account[counter: id].slide?.usage.giveBack(tokens, takenAt: time, for: length, now: now.time)
            }
            return .gone
        }
        let bill: Bill? = tally.bill(of: counter)
        let isLatest: Bool = time >= counter.start
        guard isLatest || isPrevious(time, to: counter, bill, terms) else {
            return putBack(returned, toKept: terms, credits, &account)
        }
        let billed: Bill.Window? = isLatest ? bill?.current : bill?.previous
        if !isLatest, wasReset(id, account, after: time, before: billed?.end ?? counter.start, credits) { return .gone }
        // How many windows ago they were counted.
        let age: Int = (isLatest ? 0 : 1) + (now.time < counter.end ? 0 : 1)
        let held: Held = age == 0 ? tally.held : age == 1 ? tally.heldBefore : (0, 0)
        var freed: Int64 = 0
        switch credits {
        case .upTo(let paid), .paidByTurn(let paid):
            if let terms,
                isClosed(isLatest ? counter.end : billed?.end ?? terms.end(ofWindowAt: time), terms, to: credits)
            {
                return .final
            }
            if let period = returned.lostPeriod, let end = isLatest ? counter.end : billed?.end,
                isClosed(end, of: period, to: credits)
            {
                return .final
            }
            freed = max(0, min((billed?.fromCredits ?? 0) - held.credits, paid))
        case .of(let returned):
            guard var billed else { break }
            if let terms, isClosed(isLatest ? counter.end : billed.end, terms, to: credits) { return .final }
            let used: Int64 = isLatest ? counter.used : counter.previousUsed
            // Later calls have paid for its room by the limit that they met.
            let ofOthers: Int64 =
                returned.paid == 0 && billed.limit >= 0 ? returned.credits(freedIn: billed, used: used, terms) : 0
            // The key may have changed plans since.
            if isLatest, terms?.takesCredits == true, let limit = terms?.limit(of: counter) { billed.limit = limit }
            freed = max(ofOthers, returned.credits(freedIn: billed, used: used, terms))
        }
        let used: Int64 = isLatest ? counter.used : counter.previousUsed
        var rest: Int64 = max(min(held.tokens, used), used - tokens)
        if !now.semantics.billsWholeWindows, let billed, billed.fromCredits > 0 || account.splits != nil,
            let period = (terms?.period ?? returned.lostPeriod)?.counter ?? account.period(ofCounter: id)
        {
            let before = KeptWindow(counter: period, used: used, billed: billed)
            // A replay can leave a reservation without its row, which then cannot protect its tokens.
            var unheld: Tokens = returned
            if !now.semantics.ignoresMarks { unheld.count = used - rest }
            let after: KeptWindow = takeOff(
                unheld, paid: credits.paid, from: before, since: isLatest ? counter.start : billed.start, &account)
            (rest, freed) = (after.used, billed.fromCredits - after.billed.fromCredits)
        }
        assert(rest <= used, "tokens that come back have raised a usage from \(used) to \(rest)")
        assert(freed <= 0 || bill != nil, "credits come back from a window without a bill")
        if isLatest { counter.used = rest } else { counter.previousUsed = rest }
        if freed > 0, var bill {
            if isLatest { bill.current.fromCredits -= freed } else { bill.previous.fromCredits -= freed }
            account[counter: id].ownBill = bill
            counter.outdateBill()
        }
        account[counter: id].counter = counter
        return .freed(credits: freed)
    }

    /// Takes tokens off their plan's row. Those that were counted before `start` are no longer in the window.
    private func takeOff(
        _ tokens: Tokens, paid: Int64, from window: KeptWindow, since start: Int64, _ account: inout Account
    )
        -> KeptWindow
    {
        let holds: [PlanHold] = account.holds(in: window, from: start, leaving: tokens.time)
        var returned = ReturnedTokens(count: tokens.count, plan: tokens.plan, paid: paid)
        if now.semantics.ignoresMarks {
            returned.earlierOverage = tokens.earlierOverage ?? .max
        } else {
            returned.earlierOverage = tokens.earlierOverage ?? 0
            returned.time = tokens.time
        }
        return Splitter(at: now).takeOff(returned, from: window, holds: holds, in: &account)
    }

    /// The same for a window that has left its counter. Only a very short window lets that still be open.
    private func putBack(_ tokens: Tokens, toKept terms: CounterTerms?, _ credits: Credits, _ account: inout Account)
        -> Fate
    {
        let time: Int64 = tokens.time
        guard let period = terms?.period ?? tokens.lostPeriod, let kept = account.kept, case var all = kept.all,
            let at = all.firstIndex(where: {
                $0.counter == period.counter && $0.billed.start <= time && time < $0.billed.end
            }), case let id = terms?.id ?? CounterTerms.id(of: period, in: account.id),
            !wasReset(id, account, after: time, before: all[at].billed.end, credits)
        else { return .gone }
        guard !isClosed(all[at].billed.end, of: period, to: credits) else { return .final }
        let before: KeptWindow = all[at]
        if now.semantics.billsWholeWindows {
            all[at].used = max(0, before.used - tokens.count)
            all[at].billed.fromCredits -= min(credits.paid, before.billed.fromCredits)
        } else {
            all[at] = takeOff(tokens, paid: credits.paid, from: before, since: before.billed.start, &account)
        }
        account.kept = KeptWindows(all, keptUntil: kept.keptUntil)
        return .freed(credits: before.billed.fromCredits - all[at].billed.fromCredits)
    }

    /// A reservation has lost the counters that were reset.
    private func wasReset(_ id: BucketID, _ account: Account, after time: Int64, before end: Int64, _ credits: Credits)
        -> Bool
    {
        if case .upTo = credits { return false }
        return account.wasReset(id, after: time, before: end)
    }

    private func isClosed(_ end: Int64, _ terms: CounterTerms, to credits: Credits) -> Bool {
        isClosed(end, of: terms.period, to: credits)
    }

    private func isClosed(_ end: Int64, of period: Period?, to credits: Credits) -> Bool {
        if case .upTo = credits { return now.closing.isClosedToReservations(end, of: period, at: now.clock) }
        return now.closing.isClosed(end, of: period, at: now.clock)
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

extension Account {
    /// The ``Period/counter`` behind a counter that its rule may have lost; nil if nothing names it.
    fileprivate func period(ofCounter counter: BucketID) -> UInt64? {
        let known: [UInt64] =
            (splits?.all.map(\.counter) ?? []) + CalendarUnit.allCases.map { Period.calendar($0).counter }
        return known.first { CounterTerms.id(ofCounter: $0, in: id) == counter }
    }
}

extension AccountReturn {
    /// The counters that it names.
    package var counterIDs: [BucketID] { counters.map { CounterTerms.id(ofCounter: $0, in: account) } }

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
