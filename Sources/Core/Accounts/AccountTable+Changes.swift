import MillraceBasics
package import MillraceLimiterCore

// What operators do to keys.

extension AccountTable {
    /// The last changes of keys, newest first.
    package var pastChanges: [PastKeyChange] { history.all.reversed() }

    /// About how many new places of the budget a request takes. Loading a file again takes none.
    package func places(for request: KeyRequest) -> Int {
        let rule: UInt64 = hash(ofRule: request.rule)
        var (places, named): (Int, Set<BucketID>) = (request.idempotencyKey == nil ? 0 : 1, [])
        for item in request.items {
            let id: BucketID = account(of: item.key.span.bytes, rule: rule)
            let name: AccountName? = keys.name(of: id, at: clock)
            switch item.action {
            case .plan(nil), .block(nil), .startDay(nil), .timeZone(nil), .quotas([]), .setCredits(0), .show, .reset,
                .until, .newWindow, .refund, .erase:
                continue
            case .plan: places += plans[id] == nil ? 1 : 0
            case .block: places += blocks[id] == nil ? 1 : 0
            case .grant, .used: places += clock.isPast(name?.usedUntil ?? 0) ? 2 : 0
            case .credit, .setCredits, .startDay, .timeZone, .quotas: places += books.terms[id] == nil ? 1 : 0
            }
            if name == nil, named.insert(id).inserted { places += 1 + 2 * item.key.count / AccountTable.bytesPerPlace }
        }
        return places
    }

    /// Makes all changes of a request, or none.
    mutating func change(_ request: KeyRequest, by origin: ChangeOrigin, at index: LogIndex) -> KeyAnswer {
        let rule: UInt64 = hash(ofRule: request.rule)
        guard let policy = policies[rule] else { return .noSuchRule }
        if let reason = policy.refusal(ofPlan: request.plan, rule: request.rule) { return .refused(reason) }
        let firstKey: [UInt8] = request.items[0].key
        let (call, first) = (CallID(of: request), account(of: firstKey.span.bytes, rule: rule))
        if let call, let known = recall(call, in: first, at: clock) {
            return known.refusal == .replayed ? .replayed(nil) : .conflict
        }
        if let refusal = refusal(of: request, rule: rule, policy) { return .refused(refusal) }
        var (changes, isGrant): ([(item: KeyRequest.Item, forgotten: [Quota])], Bool) = ([], false)
        for item in request.items {
            var forgotten: [Quota] = []
            let account: BucketID = account(of: item.key.span.bytes, rule: rule)
            let customer = Customer(account: account, rule: rule, key: KeyBytes(item.key))
            var limits: AccountLimits { self.limits(of: account, item, in: request, rule: rule, policy) }
            switch item.action {
            case .show, .until, .newWindow, .refund, .erase: continue
            case .reset:
                // A rule without rates resets none, so that of an earlier version still needs its rest.
                if policy.hasRates {
                    reservations.update(of: account) { $0.forgetRate(of: account) }
                    resetRate(of: account, rule: rule)
                }
                forgotten = reset(customer, by: knowsCalls ? limits : .rule(rule, plan: .none))
            case .plan(let name):
                store(name.map { StoredPlan(plan: PlanID(name: $0), rule: knowsCalls ? rule : 0) }, as: account)
                followPlan(name.map(PlanID.init(name:)) ?? policy.plan(ofAddress: item.key), of: account)
            case .block(let time):
                store(
                    time.map { Block(until: clock.time + $0, limit: LimitNumber(.rule(rule, plan: .none))) },
                    as: account)
            case .grant(let tokens):
                isGrant = true
                for terms in allCounters(of: account, by: limits) where terms.hasWindows {
                    grant(tokens, to: customer, in: terms)
                }
            case .credit, .setCredits, .startDay, .timeZone, .quotas:
                if case .credit = item.action { isGrant = true }
                changeTerms(of: customer, by: item.action, policy)
            case .used(let tokens, let period):
                let named: UInt64? = period.flatMap(policy.period)?.counter
                for terms in allCounters(of: account, by: limits)
                where named == nil ? terms.hasWindows : terms.period?.counter == named {
                    if let replaced = setUsage(of: customer, in: terms, to: tokens) { forgotten.append(replaced) }
                }
            }
            updateBooks(of: customer)
            changes.append((item, knowsCalls ? forgotten : []))
        }
        if let call { remember(call, in: first, rule: rule, result: 0, isGrant: isGrant) }
        history.add(changes, ofRule: request.rule, by: origin, version: index)
        return .done(nil)
    }

    private func refusal(of request: KeyRequest, rule: UInt64, _ policy: AccountPolicy) -> String? {
        var granted: Amount = .zero
        for item in request.items {
            if case .plan(let name) = item.action, let reason = policy.refusal(ofPlan: name, rule: request.rule) {
                return reason
            }
            guard case .grant(let tokens) = item.action else { continue }
            granted += tokens
            let id: BucketID = account(of: item.key.span.bytes, rule: rule)
            let all = allCounters(of: id, by: limits(of: id, item, in: request, rule: rule, policy))
            let quotas: [CounterTerms] = all.filter(\.hasWindows)
            if quotas.isEmpty, all.first?.tokens != nil {
                return "a sliding quota has no window to add tokens to: reset the key, or give it a quota of its own"
            }
            if quotas.isEmpty { return "the key has no quota to add tokens to: reset it, or give it another plan" }
            for terms in quotas {
                let known: Int64 = window(terms, at: clock).counter.granted
                guard (granted + known).value > Quota.maximumTokens else { continue }
                return "a window can be granted \(Quota.maximumTokens) tokens in all: grant fewer"
            }
        }
        return request.isOfFormat11 ? nil : refusal(ofTermsIn: request, rule: rule, policy)
    }

    /// The plan that a request names for a key, or that of its address.
    func plan(of item: KeyRequest.Item, in request: KeyRequest, _ policy: AccountPolicy) -> PlanID {
        if let name = request.plan { return PlanID(name: name) }
        return knowsCalls ? policy.plan(ofAddress: item.key) : request.onlyKey.map(policy.formerPlan) ?? .none
    }

    private func limits(
        of account: BucketID, _ item: KeyRequest.Item, in request: KeyRequest, rule: UInt64, _ policy: AccountPolicy
    ) -> AccountLimits {
        .rule(rule, plan: tier(of: account, in: policy, requested: plan(of: item, in: request, policy)).tier.id)
    }

    private mutating func grant(_ tokens: Int64, to customer: Customer, in terms: CounterTerms) {
        var window: Window = window(terms, at: clock)
        window.counter.granted = min(Quota.maximumTokens, window.counter.granted + tokens)
        store(window, of: customer)
    }

    /// Returns the usage that it forgets.
    private mutating func reset(_ customer: Customer, by limits: AccountLimits) -> [Quota] {
        let account: BucketID = customer.account
        store(nil as Block?, as: account)
        let own: ShortList<CounterTerms> = allCounters(of: account, by: limits)
        for end in CallerWindow.endsInRules {
            let id: BucketID = CounterTerms(end.period!, quota: nil, of: account, limit: LimitNumber(limits)).id
            guard !own.contains(where: { $0.id == id }) else { continue }
            reservations.update(of: account) { $0.forget(counter: id, since: 0) }
            keys.setCounter(id, of: account, to: nil)
        }
        var forgotten: [Quota] = []
        for terms in own where counter(terms.id, of: account, at: clock) != nil {
            var window: Window = window(terms, at: clock)
            var counter: Counter = window.counter
            if let usage = window.usage { forgotten.append(usage) }
            reservations.update(of: account) { $0.forget(counter: terms.id, since: counter.start) }
            (counter.used, counter.granted, counter.start, counter.isReset) = (0, 0, clock.time, knowsCalls)
            if knowsCalls { counter.lentUntil = 0 }
            (window.counter, window.fromCredits) = (counter, 0)
            // The window before stays, for its bill.
            if counter.previousUsed > 0, terms.isFixed || knowsCalls {
                store(window, of: customer)
            } else {
                keys.setCounter(terms.id, of: account, to: nil)
            }
        }
        return forgotten
    }
}
