import MillraceAccounts
import MillraceBasics
import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners

// Operators' requests about keys. A request has up to three steps: the key's owner resets its rate, the log changes
// its account, and a look finds its state for the answer. A list only waits for the log. A refund may first
// wait for the key's loans.

/// The requests about keys that have no answer yet.
struct KeyRequests {
    struct Open {
        var request: KeyRequest
        var origin: ChangeOrigin
        /// Nil for the node's own callers.
        var client: ClientID?
        var number: UInt64
        var deadline: ClockTime
        /// Whether the log has its changes.
        var isCommitted: Bool = false
        var isReplayed: Bool = false
        /// Set while a refund waits for loans.
        var resumesAt: ClockTime?
    }

    var open: [UInt64: Open] = [:]
    var nextNumber: UInt64 = 1
    /// The size of the open requests' keys.
    var bytes: Int = 0

    /// By then, the loans that were open when a refund came have ended, and the log knows what was spent of them.
    static let waitForLoans: Int64 = AccountAnswer.maximumLife + AccountAnswer.returningTime + 100_000_000
    static let maximumCount: Int = 16_384
    static let maximumBytes: Int = 16 << 20
}

extension NodeRuntime {
    /// Takes a request about keys. Its answer in ``Outputs/keyAnswers`` will have the same number.
    public mutating func submit(_ request: KeyRequest, number: UInt64, by origin: ChangeOrigin, now: ClockTime) {
        begin(request, number: number, from: nil, by: origin, now: now)
    }

    /// Takes an embedded client's request about keys, whose token allows it.
    public mutating func receive(
        _ request: KeyRequest, number: UInt64, from client: ClientID, by origin: ChangeOrigin, now: ClockTime
    ) {
        begin(request, number: number, from: client, by: origin, now: now)
    }

    private mutating func begin(
        _ asked: KeyRequest, number: UInt64, from client: ClientID?, by origin: ChangeOrigin, now: ClockTime
    ) {
        let request: KeyRequest = state.named(asked)
        let open = KeyRequests.Open(
            request: request, origin: origin, client: client, number: number,
            deadline: now + AccountBatcher.changeTimeout)
        if client != nil, request.items.contains(where: \.action.isReplay) {
            return tell(.refused("only an operator can replay lines: use POST /v1/journal/replay"), about: open)
        }
        if let refusal = refusal(of: request, now: now) { return tell(refusal, about: open) }
        let own: UInt64 = keyRequests.nextNumber
        keyRequests.nextNumber += 1
        keyRequests.open[own] = open
        keyRequests.bytes += request.textBytes
        if request.query != nil { return submit(.readClock, for: .keyRequest(own), now: now) }
        // The replica must know all loans from which the refunded call may have been served.
        if case .refund = request.items[0].action { return submit(.readClock, for: .keyRequest(own), now: now) }
        // A repeat must not reset the rate again.
        if request.items[0].action.resetsRate, var id = CallID(of: request), let rate = anyRate(for: request),
            let account = directory?.account(of: rate, key: request.items[0].key)
        {
            var recall = AccountRequest(account: account.id, limits: account.accountLimits, cost: 0, count: 1)
            id.use = .check
            (recall.id, recall.needsLog) = (id, true)
            return submit(.request(recall), for: .keyRequest(own), now: now)
        }
        change(own, now: now)
    }

    private mutating func change(_ own: UInt64, now: ClockTime) {
        let (request, origin) = (keyRequests.open[own]!.request, keyRequests.open[own]!.origin)
        guard request.items[0].action.resetsRate, let rate = anyRate(for: request) else {
            // A request that only shows a key goes through the log too, so that it sees all earlier changes.
            return submit(.change(state.accounts.fitted(request)!, by: origin), for: .keyRequest(own), now: now)
        }
        let reset = PendingRequest(bucket: rate, key: request.items[0].key, cost: 0, purpose: .reset, number: own)
        holder.submit(reset, sink: Holder.operatorSink, now: now)
    }

    private func refusal(of request: KeyRequest, now: ClockTime) -> KeyAnswer? {
        if let fault = request.fault { return .refused(fault) }
        guard Rule.isName(request.rule) else { return .noSuchRule }
        guard directory != nil else { return .unavailable("the cluster has not been formed yet: try again") }
        guard state.accounts.fitted(request) != nil else {
            return .unavailable(
                "not all nodes run this version yet, and the older ones do not know such changes: upgrade them first")
        }
        guard keyRequests.open.count < KeyRequests.maximumCount, keyRequests.bytes < KeyRequests.maximumBytes else {
            return .unavailable("too many requests about keys are waiting: try again")
        }
        let budget: AccountBudget = state.accounts.budget(of: accountRoom)
        if budget.hasPlaces(state.accounts.places(forNewKeysOf: request), forOneKey: request.onlyKey != nil) {
            let recent: Int = accountBatcher.grants(of: state.accounts.hash(ofRule: request.rule), at: now)
            return state.accounts.shortage(forIDOf: request, in: budget, recentGrants: recent).map { .unavailable($0) }
        }
        if request.idempotencyKey != nil {
            return .unavailable("the memory for keys is used up: try again, or raise --key-memory")
        }
        return .refused(
            "the memory for keys is used up, with \(state.accounts.counts.plans) stored plans: raise --key-memory")
    }

    /// One of the token buckets of the request's key; nil if no owner has any. They all share the owner's record. That
    /// of its own plan comes first, since a crash costs each rate another time.
    private func anyRate(for request: KeyRequest) -> RequestedBucket? {
        guard let directory = directory(for: request), let place = directory.rules.place(ofRule: request.rule),
            !directory.rules[place].isInLog
        else { return nil }
        let policy: AccountPolicy = directory.policies[place]
        // A reset must not happen by half, so what the log would refuse does not reach the owner.
        if let plan = request.plan, policy.index(of: PlanID(name: plan)) == nil { return nil }
        let hasOverrides: Bool = !directory.rules[place].rule.overrides.isEmpty
        let own: Int? = bucket(of: request).flatMap {
            policy.index(of: state.accounts.tier(of: $0.id, in: policy, requested: $0.plan).id)
        }
        let tiers: [Int] = [own ?? 0] + policy.tiers.indices
        let tier: Int? = tiers.first { policy.tiers[$0].limit != nil } ?? (hasOverrides ? 0 : nil)
        return tier.map { directory.rate(ofRule: place, tier: $0, key: request.items[0].key) }
    }

    /// The rules in force, or else the deleted rule of a key that is erased: its bucket goes on if the rule comes back.
    private func directory(for request: KeyRequest) -> RuleDirectory? {
        guard let directory, request.items[0].action == .erase, state.home(ofRule: request.rule) == nil,
            let deleted = state.deletedRule(named: request.rule)
        else { return directory }
        return RuleDirectory(rules: [deleted], hash: directory.hash, drift: directory.drift)
    }

    /// Takes the decision about a request's reset or look.
    mutating func continueKeyRequest(after decided: Holder.Decided, now: ClockTime) {
        // Expected: it may have timed out.
        guard let open = keyRequests.open[decided.number] else { return }
        let isKnown: Bool = decided.decision.outcome != .unavailable && !decided.decision.isIsolated
        if open.isCommitted {
            var state: KeyState? = isKnown ? keyState(by: decided.decision, for: open.request) : nil
            let account: Account = self.state.accounts.account(of: open.request.items[0].key, rule: open.request.rule)
            state?.terms = account.ownTerms ?? KeyTerms()
            state?.planEnd = account.endOfPlan(after: self.state.accounts.clock.time)
            let isLost: Bool = state == nil && open.request.isReadOnly
            answer(decided.number, isLost ? .unavailable("the key's owner cannot be reached: try again") : .done(state))
        } else if isKnown {
            submit(.change(open.request, by: open.origin), for: .keyRequest(decided.number), now: now)
        } else {
            answer(decided.number, .unknown)
        }
    }

    /// Takes the log's answer to what comes before a list, a refund or a reset.
    mutating func continueKeyRequest(_ number: UInt64, afterReading found: AccountAnswer, now: ClockTime) {
        guard let request = keyRequests.open[number]?.request else { return }
        switch (found.refusal, request.query) {
        case (.quota, let query?): answer(number, state.page(query, ofRule: request.rule))
        case (.quota, nil) where state.accounts.loansHoldBack(request):
            keyRequests.open[number]!.resumesAt = now + KeyRequests.waitForLoans
        case (.quota, nil): change(number, now: now)
        case (.replayed, _): continueKeyRequest(number, after: .replayed(nil), now: now)
        case (.conflict, _): answer(number, .conflict)
        case (.noRule, _): answer(number, .noSuchRule)
        default: answer(number, .unknown)
        }
    }

    /// Takes the log's word about a request's changes.
    mutating func continueKeyRequest(_ number: UInt64, after result: KeyAnswer, now: ClockTime) {
        guard let request = keyRequests.open[number]?.request else { return }
        keyRequests.open[number]!.isReplayed = result == .replayed(nil)
        guard result == .done(nil) || result == .replayed(nil), let key = request.onlyKey,
            request.items[0].action != .erase
        else {
            return answer(number, result)
        }
        // Clients change keys after each login, and do not read the state afterwards.
        guard request.isReadOnly || keyRequests.open[number]!.client == nil else { return answer(number, result) }
        guard var bucket = bucket(of: request) else { return answer(number, request.isReadOnly ? .noSuchRule : result) }
        keyRequests.open[number]!.isCommitted = true
        (bucket.listsLimits, bucket.isShadow) = (true, false)
        var look = PendingRequest(bucket: bucket, key: key, cost: 0, number: number)
        look.mayBeBlocked = mayBeBlocked(bucket, key: look.keyBytes)
        holder.submit(look, sink: Holder.operatorSink, now: now)
    }

    /// The bucket of a request's first key, with all of its burst.
    private func bucket(of request: KeyRequest) -> RequestedBucket? {
        let (name, key) = (Array(request.rule.utf8), request.items[0].key)
        guard let directory, let bucket = directory.bucket(rule: name.span.bytes, key: key.span.bytes) else {
            return nil
        }
        return (request.plan.flatMap { directory.bucket(bucket, plan: $0) } ?? bucket).with(.critical)
    }

    private func keyState(by decision: Decision, for request: KeyRequest) -> KeyState? {
        if let account = decision.account {
            return KeyState(
                plan: account.plan, isPlanStored: account.isPlanStored, blockedUntil: account.blockedUntil,
                limits: account.limits)
        }
        guard let bucket = bucket(of: request), let rule = directory?.rule(of: bucket) else { return nil }
        return KeyState(limits: rule.limitsRate ? [LimitStanding(rate: bucket, decision)] : [])
    }

    /// Makes a committed change act at this node, and tells its clients of blocks.
    mutating func changed(by request: KeyRequest, now: ClockTime) {
        holder.forget(after: request, store: store, now: now)
        if request.items[0].action == .erase {
            holder.forget(name: request.items[0].key, ofRule: state.accounts.hash(ofRule: request.rule))
        }
        followPlans(of: request, now: now)
        let blocks: [KeyRequest.Item] = request.items.filter {
            if case .block(.some) = $0.action { true } else { false }
        }
        if !blocks.isEmpty { outputs.blockedKeys.append(KeyRequest(rule: request.rule, items: blocks)) }
    }

    /// Lets the keys whose plans have changed drain at their new rates. Those may be from an earlier or later rule.
    private mutating func followPlans(of request: KeyRequest, now: ClockTime) {
        guard let directory, let place = directory.rules.place(ofRule: request.rule), !directory.rules[place].isInLog
        else { return }
        let name: [UInt8] = Array(request.rule.utf8)
        for item in request.items {
            guard case .plan(let stored) = item.action,
                let account = directory.bucket(rule: name.span.bytes, key: item.key.span.bytes), account.isAccount
            else { continue }
            let plan: PlanID = stored.map(PlanID.init(name:)) ?? directory.policies[place].plan(ofAddress: item.key)
            owner.follow(plan, of: account.id, in: account.range, state: state, now: now)
        }
    }

    mutating func expireKeyRequests(now: ClockTime) {
        guard !keyRequests.open.isEmpty else { return }
        for number in keyRequests.open.compactMap({ $0.value.resumesAt.map { $0 <= now } == true ? $0.key : nil })
            .sorted()
        {
            keyRequests.open[number]!.resumesAt = nil
            change(number, now: now)
        }
        for number in keyRequests.open.compactMap({ $0.value.deadline <= now ? $0.key : nil }).sorted() {
            let open: KeyRequests.Open = keyRequests.open[number]!
            answer(number, open.isCommitted && !open.request.isReadOnly ? .done(nil) : .unknown)
        }
    }

    private mutating func answer(_ number: UInt64, _ answer: KeyAnswer) {
        let open: KeyRequests.Open = keyRequests.open.removeValue(forKey: number)!
        keyRequests.bytes -= open.request.textBytes
        if open.isReplayed, case .done(let state) = answer { return tell(.replayed(state), about: open) }
        let isLost: Bool = answer == .unknown && open.request.isReadOnly
        tell(isLost ? .unavailable("no leader has answered in time: try again") : answer, about: open)
    }

    private mutating func tell(_ answer: KeyAnswer, about open: KeyRequests.Open) {
        guard let client = open.client else { return outputs.keyAnswers.append((open.number, answer)) }
        // The client drops what it knows of the key with this answer, so no earlier one may follow it.
        answerAccountClients()
        outputs.clientMessages.append((client, .keyAnswer(number: open.number, answer)))
    }
}
