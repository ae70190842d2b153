import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// The short way for the commonest calls: see ``Precedent``.
///
/// The judge spends most of its time on copying figures that are the same for all customers of a plan. A short way only
/// ever admits, and leaves everything else to the judge.
///
/// We could also let only the leader judge, and have the others store its results. But the leader's replica lacks the
/// entries that are still on their way, so it would need a second state that it can take back.
struct Precedents {
    private var known = WorkTable<Precedent.Case, Precedent>()

    /// The maximum number of precedents. Callers choose plans, so their number needs a limit.
    private static let maximumCount: Int = 4_096

    /// Nil unless the request only takes tokens, and its key has no limits but those of its plan. `own` are its terms.
    private func usualCase(
        of request: borrowing AccountRequest, with own: StoredTerms?, _ books: Books, at time: Int64
    ) -> Precedent.Case? {
        guard case .rule(let rule, let plan) = request.limits, request.terms?.borrower == 0, request.purpose == .take,
            request.count == 1, request.cost > 0, request.want == 0, request.wait == 0,
            own?.terms.quotas.isEmpty != false, books.store.isUsual(request.account, at: time),
            books.rules.overrides.place(of: request.account) == nil
        else { return nil }
        let stored: StoredPlan? = books.store.plans[request.account]
        guard stored?.rule ?? rule == rule else { return nil }
        let credits: Int64? = own?.terms.credits
        return Precedent.Case(
            rule: rule, requested: plan, stored: stored?.plan,
            terms: credits.map { $0 > 0 ? .withCredits : .withoutCredits } ?? .none)
    }

    /// What a precedent says about a request; nil if the request needs the judge. `prefetched` is its identity in
    /// the ``CallMemory``, if that has been worked out.
    func follow(
        _ request: borrowing AccountRequest, as prefetched: BucketID?, _ books: Books, _ calls: borrowing CallMemory,
        at now: Moment
    )
        -> UsualCall?
    {
        guard case .rule = request.limits, known.count > 0 else { return nil }
        let own: StoredTerms? = books.store.details.terms[request.account]
        guard let usual = usualCase(of: request, with: own, books, at: now.time), let precedent = known[usual],
            precedent.journal == nil || books.journal.room == .forAll
        else { return nil }
        let identity: BucketID? = prefetched ?? CallMemory.identity(of: request, at: now)
        if let call = request.id, let identity {
            guard call.use == .record, call.reservation == 0, calls.isNew(call, as: identity, at: now, clock: now.clock)
            else { return nil }
        }
        var call = UsualCall(as: identity, by: precedent, credits: own?.terms.credits ?? 0)
        guard call.decide(request, for: usual, with: own, in: books.store, at: now) else { return nil }
        return consume call
    }

    /// Keeps a ruling that was just saved as a precedent, if it can be one.
    mutating func learn(from ruling: Ruling, about request: AccountRequest, _ books: Books) {
        // Formats without rows are only replayed, so their entries need no short way.
        guard !books.now.semantics.billsWholeWindows, Precedent.mayFollow(from: ruling),
            var usual = usualCase(
                of: request, with: books.store.details.terms[request.account], books, at: books.now.time)
        else { return }
        // The call may have spent its key's last credits.
        if ruling.paid > 0 { usual.terms = .withCredits }
        guard known.place(of: usual) == nil, books.rules.homes[usual.rule]?.mayInherit(at: books.now.clock) == false,
            let policy = books.rules.policies[usual.rule], let open = books.store.keys.customers[request.account],
            let new = Precedent(ruling, about: usual, under: policy, leaving: open.shape, at: books.now)
        else { return }
        if known.count >= Precedents.maximumCount { forget() }
        known.insert(new, as: usual)
    }

    /// It must be called when the rules or the format change, and when the clock is set.
    mutating func forget() { known = WorkTable() }
}
