import MillraceLimiterCore

// The short way for the commonest call: see ``Precedent``.

extension AccountTable {
    /// A call that a precedent admits.
    struct Followed {
        /// The place of the precedent.
        fileprivate let place: Int
        /// The key's cell before and after the call.
        fileprivate let before: CustomerCell
        fileprivate let after: CustomerCell
        let isNewKey: Bool
    }

    /// The maximum number of precedents. Callers choose plans, so their number needs a limit.
    private static let maximumPrecedents: Int = 4_096

    /// Nil unless the request is one call that only takes tokens, and its key has nothing but a cell and a plan.
    private func usualCase(of request: borrowing AccountRequest) -> Precedent.Case? {
        let account: BucketID = request.account
        guard case .rule(let rule, let plan) = request.limits, request.terms?.borrower == 0, request.purpose == .take,
            request.count == 1, request.cost > 0, request.want == 0, request.wait == 0,
            !blocks.contains(account), !books.terms.contains(account), overrides.place(of: account) == nil,
            !rates.hasPledges(of: account), !waitingCalls.contains(account)
        else { return nil }
        let stored: StoredPlan? = plans[account]
        return stored?.rule ?? rule == rule ? Precedent.Case(rule: rule, requested: plan, stored: stored?.plan) : nil
    }

    /// What a precedent says about a request; nil if the request needs the full ruling.
    func followPrecedent(for request: borrowing AccountRequest, at clock: ClusterClock) -> Followed? {
        guard let usual = usualCase(of: request), let place = precedents.place(of: usual),
            case let known = keys.customers.cells[request.account],
            let before = known ?? newCell(for: request, rule: usual.rule, byPrecedent: place, at: clock),
            before.shape == precedents[at: place].shape,
            let after = precedents[at: place].cell(before, after: request.cost, by: request.terms!.priority, at: clock)
        else { return nil }
        if let call = request.id {
            guard call.use == .record, ids.entry(identity(of: call.key, in: request.account), at: clock) == nil else {
                return nil
            }
        }
        return Followed(place: place, before: before, after: after, isNewKey: known == nil)
    }

    /// The cell of a key that has nothing at all yet; nil for any other key.
    private func newCell(
        for request: borrowing AccountRequest, rule: UInt64, byPrecedent place: Int, at clock: ClusterClock
    ) -> CustomerCell? {
        let id: BucketID = CounterTerms.id(of: precedents[at: place].unit, in: request.account)
        guard precedents[at: place].opensKeys, request.mayOpen, !keys.otherCounters.contains(id),
            !keys.otherRates.contains(request.account), !books.bills.contains(id), let key = request.key,
            key.withBytes({ account(of: $0.bytes, rule: rule) }) == request.account
        else { return nil }
        return CustomerCell(
            key: key.short, shape: precedents[at: place].shape, usedUntil: precedents[at: place].keptUntil,
            start: clock.time)
    }

    /// Counts a call that a precedent admits, and returns its answer.
    mutating func admit(_ request: borrowing AccountRequest, as followed: Followed, drift: DriftBound) -> AccountAnswer
    {
        var answer: AccountAnswer = precedents[at: followed.place].answer(
            to: request.cost, from: followed.before, at: clock)
        assert(answer == ruling(on: request, at: clock, drift: drift).answer, "a precedent differs from the ruling")
        if followed.isNewKey {
            keys.customers.add(
                followed.after, as: request.account, key: request.key!, limit: LimitNumber(request.limits))
        } else {
            keys.customers.replace(followed.after, as: request.account)
        }
        if request.id != nil { answer.firstResult = remember(request) }
        return answer
    }

    /// Keeps a ruling that was just stored as a precedent, if it can be one.
    mutating func learn(from ruling: Ruling, about request: AccountRequest) {
        guard let usual = usualCase(of: request), request.id == nil || !ruling.windows.contains(where: \.isSpared),
            !mayInherit(usual.rule), let open = keys.customers[request.account],
            var new = Precedent(ruling, leaving: open, of: request.account)
        else { return }
        if books.bills.contains(ruling.windows[0].terms.id) || open.shape.name?.plan != usual.requested {
            new.opensKeys = false
        }
        if precedents.count >= AccountTable.maximumPrecedents { forgetPrecedents() }
        keys.customers.hold(shape: new.shape)
        if let old = precedents.removeValue(forKey: usual) {
            if old.shape == new.shape, old.opensKeys { new.opensKeys = true }
            keys.customers.letGo(shape: old.shape)
        }
        precedents.insert(new, as: usual)
    }

    /// Call it when the rules change, or when the clock is set.
    mutating func forgetPrecedents() {
        for usual in precedents.keys() { keys.customers.letGo(shape: precedents[known: usual].shape) }
        precedents = WorkTable()
    }
}
