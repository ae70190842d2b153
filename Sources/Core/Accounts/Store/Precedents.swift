import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// The short way for the commonest call: see ``Precedent``.
///
/// The judge spends most of its time on copying figures that are the same for all customers of a plan. A short way only
/// ever admits, and leaves everything else to the judge. Debug builds compare each of its answers with the judge's.
///
/// We could also let only the leader judge, and have the others store its results. But the leader's replica lacks the
/// entries that are still on their way, so it would need a second state that it can take back.
struct Precedents {
    /// A call that a precedent admits.
    struct Followed {
        fileprivate let precedent: Precedent
        /// The key's cell before and after the call.
        fileprivate let before: CustomerCell
        fileprivate let after: CustomerCell
        let isNewKey: Bool
        /// The identity under which the call will be remembered; nil if it has no idempotency key.
        fileprivate let identity: BucketID?

        func answer(to request: borrowing AccountRequest, at clock: ClusterClock) -> AccountAnswer {
            precedent.answer(to: request.cost, from: before, at: clock)
        }

        /// Counts the call.
        func admit(_ request: borrowing AccountRequest, _ books: inout Books, _ calls: inout CallMemory) {
            if isNewKey {
                books.store.keys.customers.add(
                    after, as: request.account, key: request.key!, limit: LimitNumber(request.limits))
            } else {
                books.store.keys.customers.replace(after, as: request.account)
            }
            if let unit = precedent.second?.unit {
                books.store.keys.add(request.cost, toOtherCounter: CounterTerms.id(of: unit, in: request.account))
            }
            if let call = request.id, let identity {
                var receipt = Receipt(time: books.now.time, tokens: request.cost)
                receipt.plan = precedent.row?.number ?? 0
                calls.remember(call, as: identity, under: precedent.policy, result: 0, receipt: receipt, at: books.now)
            }
            if let period = precedent.policy.journal { addLine(of: request, in: period, &books) }
            if after.used >= precedent.firstShare { books.notify(request.account, spending: request.cost) }
        }

        private func addLine(of request: borrowing AccountRequest, in period: UInt64, _ books: inout Books) {
            let (id, open) = (
                CounterTerms.id(ofCounter: period, in: request.account), books.store.keys.customers[request.account]!
            )
            let tally: Tally = books.store.tally(id, of: request.account, in: open, at: books.now.clock)
            var line = JournalLine(.call, at: books.now.time, rule: precedent.policy.name)
            (line.keyBytes, line.note) = (books.store.keys.customers.names[open.cell.key], request.note)
            line.figures = JournalLine.Figures(
                window: tally.bill(of: tally.counter!)?.current.start ?? tally.counter!.start, tokens: request.cost,
                usedAfter: tally.counter!.used, credits: 0, creditsAfter: 0, plan: precedent.row?.name)
            books.journal.add(line, of: request.account)
        }
    }

    private var known = WorkTable<Precedent.Case, Precedent>()

    /// The maximum number of precedents. Callers choose plans, so their number needs a limit.
    private static let maximumCount: Int = 4_096

    /// Nil unless the request only takes tokens, and its key has at most a cell, a plan and a calendar of its own.
    private func usualCase(
        of request: borrowing AccountRequest, in cell: CustomerCell?, _ books: Books, at time: Int64
    ) -> Precedent.Case? {
        guard case .rule(let rule, let plan) = request.limits, request.terms?.borrower == 0, request.purpose == .take,
            request.count == 1, request.cost > 0, request.want == 0, request.wait == 0,
            books.store.isUsual(request.account, at: time), books.rules.overrides.place(of: request.account) == nil
        else { return nil }
        let (stored, own) = (books.store.plans[request.account], books.store.details.terms[request.account])
        if let own, !own.isOnlyCalendar || books.now.semantics.movesWindowEnds { return nil }
        guard stored?.rule ?? rule == rule else { return nil }
        return Precedent.Case(
            rule: rule, requested: plan, stored: stored?.plan, hasCalendar: own != nil, shape: cell?.shape,
            visitor: cell == nil ? request.key.flatMap(VisitorKey.init) : nil)
    }

    /// What a precedent says about a request; nil if the request needs the judge. `prefetched` is its identity in
    /// the ``CallMemory``, if that has been worked out.
    func follow(
        _ request: borrowing AccountRequest, as prefetched: BucketID?, _ books: Books, _ calls: borrowing CallMemory,
        at clock: ClusterClock
    )
        -> Followed?
    {
        guard case .rule = request.limits, known.count > 0 else { return nil }
        let cell: CustomerCell? = books.store.keys.customers.cells[request.account]
        guard let usual = usualCase(of: request, in: cell, books, at: clock.time), let precedent = known[usual],
            precedent.policy.journal == nil || books.journal.room == .forAll,
            let before = cell ?? newCell(for: request, rule: usual.rule, by: precedent, books, at: clock),
            let after = precedent.cell(before, after: request.cost, by: request.terms!.priority, at: clock)
        else { return nil }
        if let (unit, common) = precedent.second {
            let own: Counter? = books.store.keys.otherCounters[CounterTerms.id(of: unit, in: request.account)]
            guard own?.withoutUsage == common else { return nil }
        }
        let identity: BucketID? = prefetched ?? CallMemory.identity(of: request, at: books.now)
        if let call = request.id, let identity {
            guard call.use == .record, call.reservation == 0,
                calls.isNew(call, as: identity, at: books.now, clock: clock)
            else { return nil }
        }
        return Followed(precedent: precedent, before: before, after: after, isNewKey: cell == nil, identity: identity)
    }

    /// The cell of a key that has nothing at all yet; nil for any other key.
    private func newCell(
        for request: borrowing AccountRequest, rule: UInt64, by precedent: Precedent, _ books: Books,
        at clock: ClusterClock
    ) -> CustomerCell? {
        let id: BucketID = CounterTerms.id(of: precedent.unit, in: request.account)
        guard request.mayOpen, !books.store.keys.otherCounters.contains(id),
            !books.store.keys.otherRates.contains(request.account), !books.store.details.bills.contains(id),
            let key = request.key, key.withBytes({ books.now.account(of: $0.bytes, rule: rule) }) == request.account
        else { return nil }
        return CustomerCell(shape: precedent.shape, usedUntil: precedent.keptUntil, start: clock.time)
    }

    /// Keeps a ruling that was just saved as a precedent, if it can be one.
    mutating func learn(from ruling: Ruling, about request: AccountRequest, _ books: inout Books) {
        guard Precedent.mayFollow(from: ruling), let cell = books.store.keys.customers.cells[request.account],
            var usual = usualCase(of: request, in: cell, books, at: books.now.time),
            books.rules.homes[usual.rule]?.mayInherit(at: books.now.clock) == false,
            let policy = books.rules.policies[usual.rule],
            let new = Precedent(
                ruling, about: usual, under: policy, of: request.account, in: books.store.keys, books.now.semantics)
        else { return }
        keep(new, for: usual, in: &books.store.keys)
        // The call may also have shown that a new key gets this shape, and shares its bill.
        guard ruling.windows[0].stored == nil, usual.stored == nil, !usual.hasCalendar, new.second == nil,
            !books.store.details.bills.contains(ruling.windows[0].terms.id)
        else { return }
        (usual.shape, usual.visitor) = (nil, request.key.flatMap(VisitorKey.init))
        keep(new, for: usual, in: &books.store.keys)
    }

    private mutating func keep(_ new: Precedent, for usual: Precedent.Case, in keys: inout KeyStore) {
        if known.count >= Precedents.maximumCount { forget(in: &keys) }
        keys.customers.hold(shape: new.shape)
        if let old = known.removeValue(forKey: usual) { keys.customers.letGo(shape: old.shape) }
        known.insert(new, as: usual)
    }

    /// It must be called when the rules change, and when the clock is set.
    mutating func forget(in keys: inout KeyStore) {
        for usual in known.keys() { keys.customers.letGo(shape: known[known: usual].shape) }
        known = WorkTable()
    }
}
