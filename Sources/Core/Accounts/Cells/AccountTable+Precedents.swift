import MillraceLimiterCore

// The short way for the commonest call: see ``Precedent``.

extension AccountTable {
    /// A call that a precedent admits.
    struct Followed {
        fileprivate let precedent: Precedent
        /// The key's cell before and after the call.
        fileprivate let before: CustomerCell
        fileprivate let after: CustomerCell
        let isNewKey: Bool
    }

    /// The maximum number of precedents. Callers choose plans, so their number needs a limit.
    private static let maximumPrecedents: Int = 4_096

    /// Nil unless the request is one call that only takes tokens, and its key has nothing but a cell and a plan.
    /// Shortly before a plan ends, answers have a shorter life.
    private func usualCase(of request: borrowing AccountRequest, at time: Int64) -> Precedent.Case? {
        let account: BucketID = request.account
        guard case .rule(let rule, let plan) = request.limits, request.terms?.borrower == 0, request.purpose == .take,
            request.count == 1, request.cost > 0, request.want == 0, request.wait == 0,
            !blocks.contains(account), !books.terms.contains(account), overrides.place(of: account) == nil,
            !rates.hasPledges(of: account), !waitingCalls.contains(account),
            planEnds.time(of: account) - time >= AccountAnswer.maximumLife + AccountTable.endingMargin
        else { return nil }
        let stored: StoredPlan? = plans[account]
        return stored?.rule ?? rule == rule ? Precedent.Case(rule: rule, requested: plan, stored: stored?.plan) : nil
    }

    /// What a precedent says about a request; nil if the request needs the full ruling.
    func followPrecedent(for request: borrowing AccountRequest, at clock: ClusterClock) -> Followed? {
        guard let usual = usualCase(of: request, at: clock.time), let precedent = precedents[usual],
            case let known = keys.customers.cells[request.account],
            let before = known ?? newCell(for: request, rule: usual.rule, by: precedent, at: clock),
            before.shape == precedent.shape,
            let after = precedent.cell(before, after: request.cost, by: request.terms!.priority, at: clock)
        else { return nil }
        if let call = request.id {
            guard call.use == .record, call.reservation == 0,
                ids.entry(identity(of: call.key, in: request.account), at: clock) == nil
            else {
                return nil
            }
        }
        return Followed(precedent: precedent, before: before, after: after, isNewKey: known == nil)
    }

    /// The cell of a key that has nothing at all yet; nil for any other key.
    private func newCell(
        for request: borrowing AccountRequest, rule: UInt64, by precedent: Precedent, at clock: ClusterClock
    ) -> CustomerCell? {
        let id: BucketID = CounterTerms.id(of: precedent.unit, in: request.account)
        guard precedent.opensKeys, request.mayOpen, !keys.otherCounters.contains(id),
            !keys.otherRates.contains(request.account), !books.bills.contains(id), let key = request.key,
            key.withBytes({ account(of: $0.bytes, rule: rule) }) == request.account
        else { return nil }
        return CustomerCell(shape: precedent.shape, usedUntil: precedent.keptUntil, start: clock.time)
    }

    /// Counts a call that a precedent admits.
    mutating func admit(_ request: borrowing AccountRequest, as followed: Followed, drift: DriftBound) {
        assert(
            answer(to: request, as: followed) == ruling(on: request, at: clock, drift: drift).answer,
            "a precedent differs from the ruling")
        if followed.isNewKey {
            keys.customers.add(
                followed.after, as: request.account, key: request.key!, limit: LimitNumber(request.limits))
        } else {
            keys.customers.replace(followed.after, as: request.account)
        }
        if request.id != nil { remember(request) }
        if followed.after.used >= followed.precedent.firstShare { giveNotices(to: request.account) }
    }

    func answer(to request: borrowing AccountRequest, as followed: Followed) -> AccountAnswer {
        followed.precedent.answer(to: request.cost, from: followed.before, at: clock)
    }

    /// Keeps a ruling that was just stored as a precedent, if it can be one.
    mutating func learn(from ruling: Ruling, about request: AccountRequest) {
        guard let usual = usualCase(of: request, at: clock.time), let window = ruling.windows.first, !window.isSpared,
            !mayInherit(usual.rule), let open = keys.customers[request.account]
        else { return }
        let old: Precedent? = precedents[usual]
        let opensKeys: Bool =
            old?.shape == open.cell.shape && old?.opensKeys == true
            || window.stored == nil && usual.stored == nil && !books.bills.contains(window.terms.id)
        let share: Int? = policies[usual.rule]?.bookkeeping.notifyAt.first
        guard let new = Precedent(ruling, leaving: open, of: request.account, opensKeys: opensKeys, firstShare: share)
        else { return }
        if precedents.count >= AccountTable.maximumPrecedents { forgetPrecedents() }
        keys.customers.hold(shape: new.shape)
        if let old = precedents.removeValue(forKey: usual) { keys.customers.letGo(shape: old.shape) }
        precedents.insert(new, as: usual)
    }

    /// Call it when the rules change, or when the clock is set.
    mutating func forgetPrecedents() {
        for usual in precedents.keys() { keys.customers.letGo(shape: precedents[known: usual].shape) }
        precedents = WorkTable()
    }
}
