import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// A call that a ``Precedent`` admits, with all that it is about to change.
struct UsualCall {
    private let precedent: Precedent
    /// The key's cell before the call; nil for a new key.
    private var cell: CustomerCell?
    /// The rest of the key's name; nil unless a counter gets a new bill.
    private var newName: CellShape.Name?
    /// Whether the plan has a rate, and the cell has none yet.
    private var lacksRate: Bool = false
    /// The place among the counts of the counter that the cell has.
    private var placeInCell: Int?
    /// The ``RateCell/tat`` before and after the call.
    private var oldTat: Int64 = 0
    private var tat: Int64 = 0
    private let oldCredits: Int64
    /// One for each of the precedent's quotas.
    private(set) var counts = ShortList<UsualCount>()
    /// The credits that it spends.
    private(set) var paid: Int64 = 0
    /// Whether one of its counters needs a place in the memory budget.
    private(set) var isNewKey: Bool = false
    /// The end of the last window that it opens for an address. See ``Account/Effect/keepBriefly(until:)``.
    private var briefUntil: Int64?
    /// The window that the rule's journal explains, with its place among the counts; nil without a journal.
    private var explained: (place: Int, window: Bill.Window)?
    /// The identity under which the call will be remembered; nil if it has no idempotency key.
    private let identity: BucketID?

    // MARK: Deciding

    @inline(__always)
    init(as identity: BucketID?, by precedent: Precedent, credits: Int64) {
        self.precedent = precedent
        self.identity = identity
        oldCredits = credits
    }

    /// Returns false if the request needs the judge. `own` are the terms of its key.
    ///
    /// This is no initialiser, since that would own its arguments, and so copy the whole store.
    mutating func decide(
        _ request: borrowing AccountRequest, for usual: Precedent.Case, with own: StoredTerms?, in store: AccountStore,
        at now: Moment
    ) -> Bool {
        let stored: CustomerCells.Open? = store.keys.customers[request.account]
        var (isNamed, inCell): (Bool, UInt64?) = (false, nil)
        if let stored {
            guard let name = stored.shape.name, name.rule == usual.rule else { return false }
            cell = stored.cell
            isNamed = !now.clock.isPast(max(name.heldUntil, stored.cell.usedUntil))
            inCell = stored.shape.unit.map { UInt64($0.rawValue) }
        }
        guard takeRate(for: request, over: stored?.shape.rate, in: store, at: now.clock) else { return false }
        let extras = UsualQuota.Extras(credits: oldCredits, cap: own?.terms.cap)
        let splits: SplitWindows? = store.splits.cells[request.account]
        let needsBills: Bool = own?.hasHadCredits == true || splits != nil
        for i in precedent.quotas.indices {
            let quota: UsualQuota = precedent.quotas[i]
            let id: BucketID = CounterTerms.id(ofCounter: quota.counter, in: request.account)
            let hasLine: Bool = quota.counter == precedent.journal
            if quota.counter == inCell { placeInCell = i }
            let known: Counter? = placeInCell == i ? stored!.shape.counter(in: cell!) : store.keys.otherCounters[id]
            var bill: Bill?
            let count: UsualCount?
            // The first line of a window may need a break before it, unless the key is new.
            if let counter = known, now.time < counter.end {
                guard isNamed, counter.used > 0 || !hasLine else { return false }
                if needsBills || hasLine { bill = store.details.bill(of: counter, id, at: now.clock) }
                count = quota.count(request.cost, in: counter, billed: bill, splits: splits, extras, at: now)
            } else {
                guard isNamed ? !hasLine : request.hasOwnName(in: usual.rule, at: now) else { return false }
                let ended: Tally = store.tally(id, of: request.account, in: stored, at: now.clock)
                count = open(quota, after: ended, for: request, at: now)
                bill = count?.newBill
            }
            guard let count else { return false }
            if hasLine {
                guard let bill, quota.isDated(count.counter, by: bill) else { return false }
                explained = (i, bill.current)
            }
            if count.hasNewBill {
                // Earlier formats have left the limit of a notice on the bill.
                guard store.told[id]?.limit != 0 else { return false }
                let isHeld: Bool = usual.stored != nil || usual.terms != .none || store.planEnds[request.account] != nil
                newName = CellShape.Name(rule: usual.rule, plan: usual.requested, heldUntil: isHeld ? .max : 0)
            }
            paid += count.paid
            counts.append(count)
        }
        return true
    }

    /// Takes the call's tokens from the key's bucket. Returns false unless that has them, and has the plan's rate.
    @inline(__always)
    private mutating func takeRate(
        for request: borrowing AccountRequest, over stored: RateCell?, in store: AccountStore, at clock: ClusterClock
    ) -> Bool {
        if stored != nil { oldTat = cell!.tat }
        tat = cell?.tat ?? 0
        guard let rate = precedent.rate else { return true }
        guard stored.map(rate.matches) ?? !store.keys.otherRates.contains(request.account),
            let after = rate.tat(oldTat, after: request.cost, by: request.terms!.priority, at: clock)
        else { return false }
        lacksRate = stored == nil
        tat = after
        return true
    }

    private mutating func open(
        _ quota: UsualQuota, after tally: Tally, for request: borrowing AccountRequest, at now: Moment
    ) -> UsualCount? {
        guard let name = request.key, tally.counter != nil || request.mayOpen else { return nil }
        let visitor: VisitorKey? = precedent.policy.ofVisitors == nil ? nil : VisitorKey(name)
        let policy: AccountPolicy = visitor == nil ? precedent.policy : precedent.policy.ofVisitors!
        guard let count = quota.open(for: request.cost, after: tally, keptBy: policy, at: now) else { return nil }
        if tally.counter == nil { isNewKey = true }
        if visitor == .address { briefUntil = max(briefUntil ?? 0, count.counter.end) }
        return count
    }

    // MARK: What it comes to

    func answer(to request: borrowing AccountRequest, at clock: ClusterClock) -> AccountAnswer {
        var answer: AccountAnswer = precedent.answer
        var end: Int64 = .max
        var left: Int64 = .max
        var countsRefused: Bool = false
        for i in counts.indices {
            let count: UsualCount = counts[i]
            if i < answer.windows.count {
                count.describe(in: &answer, at: i)
                left = min(left, count.left)
            }
            end = min(end, count.counter.end)
            if precedent.quotas[i].countsRefused { countsRefused = true }
        }
        answer.time = clock.time
        answer.counted = request.cost
        answer.firstResult = 0
        answer.life = Examiner.life(until: end, at: clock.time)
        answer.allowsRefusals = precedent.policy.blockFor == nil && !(countsRefused && left > 0)
        answer.rate?.usage = max(0, oldTat - clock.refill.time)
        return answer
    }

    func receipt(for request: borrowing AccountRequest, at time: Int64) -> Receipt {
        var receipt = Receipt(time: time, tokens: request.cost, credits: paid)
        receipt.plan = precedent.plan.id.number
        if paid > 0, let payer = counts.indices.first(where: { counts[$0].paid > 0 }) {
            receipt.payer = Receipt.name(of: counterID(payer, of: request))
        }
        return receipt
    }

    /// Adds its line, if its rule has a journal.
    func addLine(of request: borrowing AccountRequest, to books: inout Books) {
        guard let (place, window) = explained else { return }
        let count: UsualCount = counts[place]
        var line = JournalLine(.call, at: books.now.time, rule: precedent.ruleName)
        if let cell { line.keyBytes = books.store.keys.customers.names[cell.key] } else { line.keyBytes = request.key }
        line.note = request.note
        var row = JournalLine.Row(start: window.start, end: window.end, limit: window.limit < 0 ? nil : window.limit)
        row.overage = count.overageAfter - count.overageBefore
        row.fromCredits = count.paid
        var figures = JournalLine.Figures(
            window: window.start, tokens: request.cost, usedAfter: count.counter.used + request.cost, credits: -paid,
            creditsAfter: oldCredits - paid, plan: precedent.plan.name)
        if !books.now.semantics.lacksAudit { figures.row = row }
        line.figures = figures
        books.journal.add(line, of: request.account)
    }

    private func counterID(_ place: Int, of request: borrowing AccountRequest) -> BucketID {
        CounterTerms.id(ofCounter: precedent.quotas[place].counter, in: request.account)
    }

    // MARK: Counting

    /// Counts the call.
    func admit(_ request: borrowing AccountRequest, _ books: inout Books, _ calls: inout CallMemory) {
        addLine(of: request, to: &books)
        if !saveNumbers(of: request, in: &books.store.keys) {
            save(for: request, in: &books.store, at: books.now.clock)
        }
        if let briefUntil { books.keepBriefly(request.limits.rule!, until: briefUntil) }
        if let call = request.id, let identity {
            calls.remember(
                call, as: identity, under: precedent.policy, result: 0,
                receipt: receipt(for: request, at: books.now.time), at: books.now)
        }
        if precedent.hasNotices, mayBeDueNotice(request, books) {
            books.notify(request.account, spending: request.cost)
        }
    }

    /// Most calls change only the usage and the rate's time, so their cell keeps its shape. Returns false for others.
    private func saveNumbers(of request: borrowing AccountRequest, in keys: inout KeyStore) -> Bool {
        guard var cell, newName == nil, !lacksRate else { return false }
        if placeInCell != nil {
            guard let used = UInt32(exactly: Int64(cell.used) + request.cost) else { return false }
            cell.used = used
        }
        cell.tat = tat
        keys.customers.replace(cell, as: request.account)
        for i in counts.indices where i != placeInCell {
            keys.add(request.cost, toOtherCounter: counterID(i, of: request))
        }
        return true
    }

    private func save(for request: borrowing AccountRequest, in store: inout AccountStore, at clock: ClusterClock) {
        var open: CustomerCells.Open = store.keys.customers[request.account] ?? (CustomerCell(shape: 0), CellShape())
        if let newName { open.shape.name = newName }
        if lacksRate { open.shape.put(precedent.rate!.cell, into: &open.cell) }
        open.cell.tat = tat
        for i in counts.indices {
            let (count, id): (UsualCount, BucketID) = (counts[i], counterID(i, of: request))
            let counter: Counter = count.counterAfter
            store.keys.put(counter, as: id, of: request.account, into: &open)
            guard let bill = count.newBill else { continue }
            open.cell.usedUntil = max(open.cell.usedUntil, counter.keptUntil)
            let isShared: Bool = count.mayShareBill && store.details.share(bill, of: counter, at: clock)
            store.details.bills.set(id, to: isShared ? nil : bill)
            if precedent.plan.id != .none { store.details.name(precedent.plan.id, in: precedent.policy) }
        }
        if cell != nil {
            store.keys.customers.store(open, as: request.account)
        } else {
            store.keys.customers.add(open, as: request.account, key: request.key!)
        }
        guard paid > 0, var own = store.details.terms[request.account] else { return }
        own.terms.credits -= paid
        store.details.store(own, as: request.account)
    }

    /// False if the ``Notifier`` would find nothing to do after the call. It would have to load the whole key.
    private func mayBeDueNotice(_ request: borrowing AccountRequest, _ books: Books) -> Bool {
        let shares: [Int] = precedent.policy.bookkeeping.notifyAt
        for i in counts.indices
        where counts[i].mayBeDueNotice(at: shares, told: { books.store.told[counterID(i, of: request)] }) {
            return true
        }
        let levels: [Int64] = precedent.policy.bookkeeping.notifyAtCredits
        guard !levels.isEmpty, let own = books.store.details.terms[request.account] else { return false }
        // It tells of a level that the credits have reached, and arms those that they have risen above.
        return own.hasHadCredits && levels.contains { $0 < own.armedBelow && own.terms.credits <= $0 }
            || own.terms.credits > own.armedBelow - books.holds.credits(of: request.account)
    }
}

extension AccountRequest {
    /// Whether it has the name of its account. An embedded client could send any key with any account.
    fileprivate func hasOwnName(in rule: UInt64, at now: Moment) -> Bool {
        key?.withBytes { now.account(of: $0.bytes, rule: rule) } == account
    }
}
