package import MillraceBasics
package import MillraceJudge
package import MillraceLimiterCore
import MillracePlainKeys
import MillraceTables

// What a node reads of its replica. It is as of the last batch.

extension AccountTable {
    package var clock: ClusterClock { books.now.clock }
    package var holds: Holds { _read { yield books.holds } }

    package var homes: RuleHomes {
        _read { yield books.rules.homes }
        _modify { yield &books.rules.homes }
    }

    package var journal: Journal {
        _read { yield books.journal }
        _modify { yield &books.journal }
    }

    /// Whether all nodes can read renewals and withdrawals, so that they may be proposed.
    var takesRenewalsAndWithdrawals: Bool { !semantics.lacksAudit }

    func hasJournal(_ rule: UInt64) -> Bool { books.rules.policies[rule]?.journal != nil }

    package func hash(ofRule name: String) -> UInt64 { books.now.hash(ofRule: name) }

    /// The number of the last batch of a process that has counted; 0 if there is none.
    package func lastBatch(of process: NodeProcessID) -> UInt64 { proposers.lastBatch(of: process) }

    // MARK: Whether a batch is due

    /// Whether work on many keys, a break in the journal or the end of a plan waits for a batch at this time.
    package func hasWork(at time: Int64) -> Bool {
        retention.review != nil || !chores.isEmpty || books.holds.hasOverdue(at: clock)
            || books.expired.hasOverdue(at: clock) || books.journal.owesBreaks
            || books.store.planEnds.earliest ?? .max <= time
    }

    /// Whether keys wait for their rules' new rates.
    package var hasChangedRules: Bool { !books.rules.changed.isEmpty }
    /// Whether a notice may come when a loan expires, or a turn is due.
    package var awaitsLoans: Bool { !books.store.awaitingNotices.isEmpty }
    /// False if the buckets of all keys in the log are full.
    package var mayHaveBuckets: Bool { books.store.keys.mayHaveBuckets(at: clock.refill.time) }

    // MARK: Requests

    /// What the log would say to a request at this time, or else at that of the last batch.
    package func ruling(on request: AccountRequest, at clock: ClusterClock? = nil, drift: DriftBound) -> Ruling {
        var ruling = Ruling()
        examine(request, at: clock ?? self.clock, drift: drift, into: &ruling)
        return ruling
    }

    func examine(_ request: AccountRequest, at clock: ClusterClock, drift: DriftBound, into ruling: inout Ruling) {
        var now: Moment = books.now
        now.clock = clock
        var account: Account = books.load(request.account, under: request.limits, at: clock)
        Examiner(at: now, drift: drift).examine(
            calls.permit(for: request, of: account, at: now), of: account, into: &ruling)
        books.notify(&account, of: ruling, on: request, at: now)
        if !account.effects.isEmpty { ruling.needsLog = true }
    }

    /// Tells a caller which of its key's tokens are only reserved, and so may be back before their window ends.
    ///
    /// No verdict depends on this. So only the node that answers the caller works it out, and not each replica.
    package func addReservations(to outcome: inout AccountOutcome, of operation: borrowing AccountOperation) {
        guard books.holds.count > 0 else { return }
        switch (copy operation, outcome) {
        case (.request(let request), .answer(var answer)) where books.holds.hasAny(of: request.account):
            addReservations(to: &answer, of: request)
            outcome = .answer(answer)
        case (.call(let call), .call(var answers)):
            for i in call.permits.indices { addReservations(to: &answers.permits[i], of: call.permits[i]) }
            outcome = .call(answers)
        default: break
        }
    }

    private func addReservations(to answer: inout AccountAnswer, of request: borrowing AccountRequest) {
        guard books.holds.hasAny(of: request.account) else { return }
        var limits: AccountLimits = request.limits
        if case .rule(let rule, _) = limits { limits = .rule(rule, plan: answer.plan) }
        let account: Account = books.load(request.account, under: limits)
        let held: [AccountAnswer.Held] = account.counters(under: limits, at: clock).filter { $0.tokens != nil }.map {
            terms in
            // Reserved tokens slide out of a quota like any others.
            let oldest: Int64 = terms.period.map { $0.isSliding ? clock.time - $0.length + 1 : 0 } ?? 0
            let start: Int64 = max(oldest, account.window(terms, at: books.now).counter.start)
            let deadline: Int64 = books.holds.firstDeadline(in: terms.id, since: start) ?? 0
            let end: Int64 = min((Amount(clock.time) + max(0, deadline - clock.steady)).value, Period.latestTime)
            return AccountAnswer.Held(tokens: books.holds.held(in: terms.id, since: start).tokens, firstEnd: end)
        }
        guard held.count == answer.windows.count, held.contains(where: { $0.tokens > 0 }) else { return }
        answer.held = held
    }

    /// Whether the key of a request is new, if the request will take one of the short ways; nil if it will not.
    func isNewOnShortWay(_ request: borrowing AccountRequest, at clock: ClusterClock) -> Bool? {
        var now: Moment = books.now
        now.clock = clock
        return precedents.follow(request, as: nil, books, calls, at: now)?.isNewKey
            ?? Increment(for: request, books, plain, at: clock)?.isNewKey
    }

    /// Makes a later request to an account faster. With many keys, its cell is in no cache, and the processor can wait
    /// for several at once.
    package func prefetch(_ bucket: borrowing RequestedBucket, _ step: LookUpStep) {
        if bucket.isAccount { books.store.keys.prefetch(bucket.id, isOfRule: bucket.ruleHash != 0, step) }
    }

    /// Whether the log would make a request's changes now, unless they are a repeat.
    package func accepts(_ request: KeyRequest) -> Bool {
        ChangeSteps(request, books).map { $0.refusal(books) == nil } ?? false
    }

    /// Whether a holder may borrow with this request. It may not under a meter, or under a slow rate.
    func lends(to request: borrowing AccountRequest, drift: DriftBound) -> Bool {
        guard case .rule(let rule, _) = request.limits, let policy = books.rules.policies[rule] else { return true }
        guard !policy.isMeter else { return false }
        return !policy.hasSlowRates || ruling(on: copy request, drift: drift).answer.rate?.terms.hasRareTokens != true
    }

    /// Whether a rule's keys may have usage that the log could not take over with their bounds.
    package func mayInherit(_ rule: UInt64) -> Bool { homes[rule]?.mayInherit(at: clock) ?? true }

    // MARK: Keys

    /// Whether any key may be blocked.
    package var hasBlocks: Bool { books.store.blocks.count > 0 }
    /// Whether ``forgetPlans(ofRules:)`` could free anything.
    package var hasPlansOrTerms: Bool {
        counts.plans + books.store.details.terms.count + books.store.planEnds.count > 0
    }

    package func mayBeBlocked(_ id: BucketID) -> Bool { books.store.blocks[id]?.until ?? 0 > clock.time }

    /// The plan that is stored for a key. Its rule may no longer have it.
    package func storedPlan(of id: BucketID) -> PlanID? {
        books.store.planEnds.count == 0
            ? books.store.plans[id]?.plan : books.load(id, rule: nil).storedPlan(at: clock.time)
    }

    /// The plan that decides for a key.
    package func tier(of id: BucketID, in policy: AccountPolicy, requested: PlanID) -> AccountPolicy.Tier {
        policy.tier(stored: storedPlan(of: id), requested: requested).tier
    }

    /// A key of a rule, with what its reservations hold.
    package func account(of key: [UInt8], rule name: String) -> Account {
        let rule: UInt64 = hash(ofRule: name)
        var account: Account = books.load(books.now.account(of: key.span.bytes, rule: rule), rule: rule)
        books.noteHolds(of: &account)
        return account
    }

    /// Whether anything is stored for a key.
    package func knows(_ id: BucketID, ofRule rule: UInt64) -> Bool {
        let account: Account = books.load(id, rule: rule)
        return account.name != nil || account.plan != nil || account.terms != nil || account.block != nil
            || account.bucket != nil || account.tallies.contains { $0.counter != nil }
    }

    /// Whether a refund would return more once the key's loans have come back, since some of them may be spent.
    package func loansHoldBack(_ request: KeyRequest) -> Bool {
        guard let item = request.items.first, case .refund(let tokens) = item.action else { return false }
        return KeyChanges(at: books.now).loansHoldBack(refundOf: tokens, to: account(of: item.key, rule: request.rule))
    }

    package func page(_ query: KeyQuery, ofRule name: String) -> KeyAnswer {
        KeyListing(query, ofRule: name, in: books)?.page(retention) ?? .noSuchRule
    }

    /// The number of keys for which a plan is stored. Those of earlier releases count for each rule with such a plan.
    package func keyCount(onPlan name: String, ofRule rule: String) -> Int {
        [hash(ofRule: rule), 0].reduce(0) {
            $0 + (books.store.keysByPlan[StoredPlan(plan: PlanID(name: name), rule: $1)] ?? 0)
        }
    }

    /// How many keys of a rule have a planned end, by the plan that follows it.
    package func plannedEnds(ofRule rule: String) -> [String?: Int] {
        books.store.planEnds.followers[hash(ofRule: rule)] ?? [:]
    }

    /// The time zones that keys have had as their own, by name.
    package var zonesOfKeys: [TimeZoneRules] { books.store.details.zones.values.sorted { $0.name < $1.name } }

    /// The last changes of keys, newest first.
    package var pastChanges: [PastKeyChange] { history.all.reversed() }

    package func notices(
        after cursor: Notice.Cursor?, top: Int, in cluster: UInt64, isWanted: (String) -> Bool
    )
        -> NoticePage
    {
        books.notices.page(after: cursor, top: top, in: cluster, isWanted: isWanted)
    }

    // MARK: Figures

    /// The number of counters, blocks and stored plans that this replica has.
    package var counts: (counters: Int, blocks: Int, plans: Int) {
        (books.store.keys.counterCount + plain.count, books.store.blocks.count, books.store.plans.count)
    }

    package var nameCount: Int { books.store.keys.customers.count }
    /// How many notices there have been.
    package var noticeCount: UInt64 { books.notices.count }
    /// See ``RememberedCalls/shortenedLife(at:)``.
    package var shortenedLifeOfIDs: Int64? { calls.ids.shortenedLife(at: clock) }
}
