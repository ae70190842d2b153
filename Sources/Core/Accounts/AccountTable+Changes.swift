import MillraceBasics
package import MillraceLimiterCore

// What operators do to keys.

extension AccountTable {
    /// The last changes of keys, newest first.
    package var pastChanges: [PastKeyChange] { history.all.reversed() }

    /// Makes all changes of a request, or none.
    mutating func change(_ request: KeyRequest, by origin: ChangeOrigin, at index: LogIndex) -> KeyAnswer {
        let rule: UInt64 = hash(ofRule: request.rule)
        guard let policy = policies[rule] ?? deletedPolicy(for: request) else { return .noSuchRule }
        if let reason = policy.refusal(ofPlan: request.plan, rule: request.rule) { return .refused(reason) }
        let firstKey: [UInt8] = request.items[0].key
        let (call, first) = (CallID(of: request), account(of: firstKey.span.bytes, rule: rule))
        if let call, let known = recall(call, in: first, at: clock) {
            return known.refusal == .replayed
                ? request.answer(returning: Int64(clamping: known.firstResult), isReplayed: true) : .conflict
        }
        guard knowsRates || request.isOfFormat12 else { return .lacksFormat13 }
        let customers: [Customer] = request.items.map {
            Customer(account: account(of: $0.key.span.bytes, rule: rule), rule: rule, key: KeyBytes($0.key))
        }
        for customer in customers { endPlanIfDue(of: customer.account) }
        if let refusal = refusal(of: request, rule: rule, policy) { return .refused(refusal) }
        if case .refund = request.items[0].action, !semantics.losesCountOfLoans, hidesSpentTokens(of: customers[0]) {
            return .unavailable("the key has more loans or waiting calls than the cluster can tell apart: try again")
        }
        // A window that is about to end keeps the bill that it has now.
        var ending: Set<BucketID> = []
        for (item, customer) in zip(request.items, customers) where item.action == .newWindow {
            if ending.insert(customer.account).inserted { updateBooks(of: customer) }
        }
        var changes: [KeyHistory.Change] = []
        for (item, customer) in zip(request.items, customers) where item.action != .show {
            changes += apply(item, to: customer, in: request, policy)
            if item.action == .newWindow { ending.remove(customer.account) }
            if item.action != .erase, !ending.contains(customer.account) { updateBooks(of: customer) }
        }
        for (item, customer) in zip(request.items, customers) where item.action != .show {
            giveNotices(to: customer.account)
        }
        let returned: Int64 = if case .refund(let tokens)? = changes.first?.item.action { tokens } else { 0 }
        let isGrant: Bool = request.items.contains(where: \.action.isLikeGrant)
        if let call { remember(call, in: first, rule: rule, result: UInt64(returned), isGrant: isGrant) }
        history.add(changes, ofRule: request.rule, by: origin, version: index)
        return request.answer(returning: returned, isReplayed: false)
    }

    /// Makes one change, and returns what the history says of it.
    private mutating func apply(
        _ item: KeyRequest.Item, to customer: Customer, in request: KeyRequest, _ policy: AccountPolicy
    ) -> [KeyHistory.Change] {
        let (account, rule): (BucketID, UInt64) = (customer.account, customer.rule)
        var limits: AccountLimits { self.limits(of: account, item, in: request, rule: rule, policy) }
        var (done, forgotten): (KeyRequest.Item, [Quota]) = (item, [])
        switch item.action {
        case .show: break
        case .reset:
            // A rule without rates resets none, so that of an earlier version still needs its rest.
            if policy.hasRates {
                holds.update(of: account) { $0.forgetRate(of: account) }
                resetRate(of: account, rule: rule)
            }
            forgotten = reset(customer, by: knowsCalls ? limits : .rule(rule, plan: .none))
        case .plan(let name): setPlan(name, of: customer)
        case .until(let time, let then):
            planEnd(time, then: then, of: customer, by: limits)
            // The key's time zone may change later, so the history has the time that a date has meant.
            if case .date? = time { done.action = .until(.at(planEnds.time(of: account)), then: then) }
        case .block(let time):
            store(time.map { Block(until: clock.time + $0, limit: LimitNumber(.rule(rule, plan: .none))) }, as: account)
        case .grant(let tokens):
            for terms in allCounters(of: account, by: limits) where terms.hasWindows {
                grant(tokens, to: customer, in: terms)
            }
        case .credit, .setCredits, .startDay, .timeZone, .quotas: changeTerms(of: customer, by: item.action, policy)
        case .used(let tokens, let period):
            let named: UInt64? = period.flatMap(policy.period)?.counter
            for terms in allCounters(of: account, by: limits)
            where named == nil ? terms.hasWindows : terms.period?.counter == named {
                if let replaced = setUsage(of: customer, in: terms, to: tokens) { forgotten.append(replaced) }
            }
        case .newWindow: beginWindows(of: customer, by: limits)
        case .refund(let tokens):
            done.action = .refund(refund(tokens, to: customer, by: limits))
            // The key may have been erased.
            if !semantics.erasesInPart, done.action == .refund(0), keys.name(of: account, at: clock) == nil {
                return []
            }
        case .erase:
            if !semantics.erasesInPart { erasedKeys.append(request) }
            return erase(item.key, as: account, rule: rule, policy)
        }
        return [(done, knowsCalls ? forgotten : [])]
    }

    private func refusal(of request: KeyRequest, rule: UInt64, _ policy: AccountPolicy) -> String? {
        var granted: Amount = .zero
        for item in request.items {
            switch item.action {
            case .plan(let name), .until(_, let name):
                if let reason = policy.refusal(ofPlan: name, rule: request.rule) { return reason }
            default: break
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
            holds.update(of: account) { $0.forget(counter: id, since: 0) }
            keys.setCounter(id, of: account, to: nil)
        }
        var forgotten: [Quota] = []
        for terms in own where counter(terms.id, of: account, at: clock) != nil {
            var window: Window = window(terms, at: clock)
            var counter: Counter = window.counter
            if let usage = window.usage { forgotten.append(usage) }
            holds.update(of: account) { $0.forget(counter: terms.id, since: counter.start) }
            (counter.used, counter.granted, counter.start, counter.isReset) = (0, 0, clock.time, knowsCalls)
            if knowsCalls { counter.lentUntil = 0 }
            (window.counter, window.fromCredits) = (counter, 0)
            // The window before stays, for its bill.
            if counter.previousUsed > 0, terms.isFixed || knowsCalls {
                store(window, of: customer)
            } else {
                keep(windows(displacedBy: window), of: customer)
                keys.setCounter(terms.id, of: account, to: nil)
            }
        }
        return forgotten
    }
}

extension KeyRequest {
    fileprivate func answer(returning tokens: Int64, isReplayed: Bool) -> KeyAnswer {
        if case .refund = items[0].action { return .refunded(tokens, isReplayed: isReplayed) }
        return isReplayed ? .replayed(nil) : .done(nil)
    }
}

extension KeyRequest.Action {
    /// Whether it is worth money each time. Its id is then remembered for a week, since such repeats may come late.
    fileprivate var isLikeGrant: Bool {
        switch self {
        case .grant, .credit, .refund, .newWindow: true
        case .show, .reset, .block, .plan, .setCredits, .startDay, .timeZone, .quotas, .used, .until, .erase: false
        }
    }
}
