package import MillraceBasics
package import MillraceJudge
package import MillraceLimiterCore
import MillracePlainKeys
import MillraceTables

/// The accounts of all keys, as a state machine. It is part of the replicated state, so all nodes come to the same
/// decisions, and a crash loses none (design, section 10).
///
/// It moves the clock, does what has fallen due, and hands each operation to its step.
package struct AccountTable: ~Copyable {
    var books = Books()
    var calls = CallMemory()
    var history = KeyHistory()
    var plain = PlainKeys()
    var proposers = Proposers()
    var retention = Retention()
    var chores = Chores()
    /// No part of the state: a cache of rulings.
    var precedents = Precedents()
    /// No part of the state: the rules that calls have moved to the log, until the caller takes them.
    package var movedRules: [UInt64] = []
    /// The same for the plans that have ended under rules at the owners, each as the change that it amounts to.
    package var endedPlans: [KeyRequest] = []
    /// The same for the requests that have erased a key.
    package var erasedKeys: [KeyRequest] = []

    /// For the operations that were prefetched together: each request's identity in the ``CallMemory``.
    private typealias Identities = InlineArray<16, BucketID?>

    /// The maximum number of ended plans that one batch writes down, beside those of the keys that it uses.
    static let endedAtOnce: Int = 4_096
    /// The most keys that get a new rate in one batch.
    static let convertedAtOnce: Int = 4_096

    package init() {}

    // MARK: Formats and rules

    package var semantics: Semantics {
        get { books.now.semantics }
        set {
            let old: Semantics = semantics
            books.now.semantics = newValue
            // Earlier snapshots have no loans, so replicas may know different ones.
            if old.lacksCalls != newValue.lacksCalls { books.store.loans = OpenLoans() }
            history.follow(newValue)
            books.journal.lacksReaders = newValue.lacksReaders
            if old != newValue { precedents.forget() }
            guard old.keepsOneWindow != newValue.keepsOneWindow else { return }
            retention = Retention()
            retention.follow(books.rules.policies.keys(), &books, afterOneWindow: true)
        }
    }

    /// Takes the rules in force.
    package mutating func follow(_ rules: [VersionedRule], hash: KeyedHash) {
        books.now.hash = hash
        precedents.forget()
        let changed: [UInt64] = books.rules.follow(rules, at: books.now)
        chores.follow(books.rules)
        retention.follow(changed, &books)
        books.journal.follow(books.rules.policies.keys { $0.journal != nil }.map { books.rules.policies[known: $0] })
    }

    /// Remembers earlier versions of rules, so that an erasure finds all counters of a key.
    package mutating func notePeriods(of rules: [Rule]) { books.rules.notePeriods(of: rules, at: books.now) }

    /// Notes that these rules may have other rates.
    package mutating func noteChange(ofRules names: [String]) {
        let rules: [UInt64] = names.map { hash(ofRule: $0) }.filter { homes[$0] != nil }
        books.rules.changed.formUnion(rules)
        if !rules.isEmpty { books.rules.lastConverted = nil }
    }

    /// Frees the stored plans and terms of rules that no rollback can bring back.
    package mutating func forgetPlans(ofRules names: Set<String>) {
        guard !semantics.keepsNoNames, !names.isEmpty else { return }
        chores.forgetPlans(ofRules: Set(names.map { hash(ofRule: $0) }), &books)
    }

    /// Replaces the offsets of the time zones that keys have. Open windows keep their ends.
    package mutating func renew(_ zones: [TimeZoneRules]) {
        for zone in zones where books.store.details.zones[zone.name] != nil {
            books.store.details.zones[zone.name] = zone
        }
    }

    /// Forgets the nodes' batches and the readers' cursors, because the accounts go from this cluster to a new one.
    package mutating func leave(cluster: UInt64) {
        books.journal.leave(cluster: cluster)
        proposers = Proposers()
        books.notices.beginCluster()
    }

    // MARK: A batch

    /// Applies a batch, and returns the outcome of each operation; nil if the batch does not count. Unless the
    /// batch `isAnswered` here, outcomes may be ``AccountOutcome/unheard``.
    package mutating func apply(_ batch: AccountBatch, at index: LogIndex, drift: DriftBound, isAnswered: Bool = true)
        -> [AccountOutcome]?
    {
        advance(by: batch.clock, operations: batch.operations.count)
        // A snapshot without calls would lack what a batch with a deadline does.
        guard batch.deadline.map({ !semantics.lacksCalls && clock.steady <= $0 }) ?? true,
            proposers.accept(batch, at: index)
        else { return nil }
        var outcomes: [AccountOutcome] = []
        outcomes.reserveCapacity(batch.operations.count)
        let operations: Span<AccountOperation> = batch.operations.span
        var identities = Identities(repeating: nil)
        for i in operations.indices {
            // Each operation has a time of its own. So a time tells whether tokens were counted before a reset.
            books.now.clock.time += 1
            if i % Identities.count == 0 {
                identities = Identities(repeating: nil)
                if books.store.keys.isLarge { prefetch(operations.extracting(droppingFirst: i), noting: &identities) }
            }
            if case .request(let request) = operations[i],
                let outcome = admitQuickly(
                    request, as: identities[i % Identities.count], drift: drift, isAnswered: isAnswered)
            {
                outcomes.append(outcome)
            } else {
                outcomes.append(apply(operations[i], at: index, drift: drift, isAnswered: isAnswered))
            }
        }
        return outcomes
    }

    /// Moves the clock, and does what has fallen due since the last batch.
    private mutating func advance(by reading: ClockReading, operations: Int) {
        let before: ClusterClock = clock
        books.now.advance(by: reading)
        if books.journal.owesBreaks { books.journal.addOwedBreaks(at: clock.time) }
        endPlans(since: before)

        let expired: [(reserved: Reserved, time: Int64)] = books.holds.takeExpired(at: books.now)
        for (reserved, time) in expired { ReturnStep.expire(reserved, at: time, &books, &calls) }
        books.expired.sweep(at: books.now.clock)
        // About 250,000 values a second, and more than new keys can add.
        let steps: Int = 4 * operations + Int(min(1 << 18, (clock.time - before.time) >> 12))
        // About once an hour. Otherwise precedents would go on remembering a new key's window after it has ended.
        if before.time >> 42 != clock.time >> 42 { precedents.forget() }
        books.store.sweep(steps, from: before, to: books.now.clock)
        plain.sweep(steps, at: books.now.clock)
        calls.sweep(steps, at: books.now.clock)
        if hasChangedRules { followChangedRules() }
        retention.continueReview(&books)
        chores.step(&books)
        // Tokens count as spent if nobody has returned them in time.
        for (reserved, _) in expired { books.notify(ofEnd: reserved, actual: reserved.billedAtExpiry) }
        guard awaitsLoans, before.steady >> 30 != clock.steady >> 30 else { return }
        let awaiting: [BucketID] = books.store.awaitingNotices.sorted()
        books.store.awaitingNotices = []
        for id in awaiting { books.notify(id) }
    }

    /// The short ways of the commonest calls; nil if the request needs the judge.
    private mutating func admitQuickly(
        _ request: borrowing AccountRequest, as identity: BucketID?, drift: DriftBound, isAnswered: Bool
    )
        -> AccountOutcome?
    {
        if let followed = precedents.follow(request, as: identity, books, calls, at: books.now) {
            compare(followed, about: request, drift: drift)
            admit(request, by: followed)
            return isAnswered ? .answer(followed.answer(to: request, at: books.now.clock)) : .unheard
        }
        guard let increment = Increment(for: request, books, plain, at: books.now.clock) else { return nil }
        assert(
            increment.answer(to: request, at: clock) == ruling(on: request, drift: drift).answer, "a wrong increment")
        increment.admit(request, &books.store.keys)
        return isAnswered ? .answer(increment.answer(to: request, at: books.now.clock)) : .unheard
    }

    /// Admits a call for several keys if a precedent admits each of them; nil if it needs the judge.
    private mutating func admitQuickly(_ call: LoggedCall, drift: DriftBound, isAnswered: Bool) -> AccountOutcome? {
        guard call.reservation == nil else { return nil }
        var found: [UsualCall] = []
        found.reserveCapacity(call.permits.count)
        for i in call.permits.indices {
            guard !(0..<i).contains(where: { call.permits[$0].account == call.permits[i].account }),
                let followed = precedents.follow(call.permits[i], as: nil, books, calls, at: books.now)
            else { return nil }
            found.append(followed)
        }
        // The judge sees all permits before it remembers the call's id.
        call.permits.span.forEachInPlace { compare(found[$0], about: $1, drift: drift) }
        call.permits.span.forEachInPlace { admit($1, by: found[$0]) }
        guard isAnswered else { return .unheard }
        let answers: [AccountAnswer] = found.indices.map { found[$0].answer(to: call.permits[$0], at: books.now.clock) }
        return .call(LoggedCall.Outcome(permits: answers, reservation: nil))
    }

    /// Traps in a debug build if the judge would do anything else.
    @inline(__always)
    private func compare(_ followed: borrowing UsualCall, about request: borrowing AccountRequest, drift: DriftBound) {
        if _isDebugAssertConfiguration(),
            let difference = followed.difference(fromJudgeOf: copy request, books, calls, drift: drift)
        {
            preconditionFailure("a wrong precedent: \(difference)")
        }
    }

    @inline(__always)
    private mutating func admit(_ request: borrowing AccountRequest, by followed: borrowing UsualCall) {
        books.checking(request.account, rule: request.limits.rule, credits: followed.paid) {
            followed.admit(request, &$0, &calls)
        }
    }

    private mutating func apply(_ operation: AccountOperation, at index: LogIndex, drift: DriftBound, isAnswered: Bool)
        -> AccountOutcome
    {
        if case .call(let call) = operation, let outcome = admitQuickly(call, drift: drift, isAnswered: isAnswered) {
            return outcome
        }
        if books.store.planEnds.earliest ?? .max <= clock.time {
            for id in accounts(of: operation) { endPlanIfDue(of: id) }
        }
        switch operation {
        case .request(let request) where plain.has(request, at: clock):
            return .answer(plain.decide(withoutLending: request, in: &books, drift: drift))
        case .request(let request):
            return .answer(decide(LoggedCall([request]), isAlone: true, at: index, drift: drift).permits[0])
        case .call(let call) where call.permits.contains { $0.terms != nil }:
            return .call(decide(call, isAlone: false, at: index, drift: drift))
        case .call(let call):
            let outcome: LoggedCall.Outcome = QuotaCallStep(drift: drift).apply(call, &books, &calls)
            for (request, answer) in zip(call.permits, outcome.permits) where answer.counted > 0 || answer.lent > 0 {
                books.notify(request.account)
            }
            return .call(outcome)
        default:
            let changed: [BucketID] = books.rules.hasNotices ? accounts(of: operation) : []
            var ending: (reserved: Reserved, actual: ActualCosts)?
            if !changed.isEmpty, case .end(let id, let actual, _, _) = operation {
                ending = books.holds[id].map { ($0, actual) }
            }
            let outcome: AccountOutcome = apply(other: operation, at: index, drift: drift)
            if let ending, !books.holds.contains(ending.reserved.id) {
                books.notify(ofEnd: ending.reserved, actual: ending.actual)
            } else {
                for id in changed { books.notify(id) }
            }
            return outcome
        }
    }

    /// The accounts in which an operation counts.
    private func accounts(of operation: AccountOperation) -> [BucketID] {
        switch operation {
        case .call(let call): call.permits.map(\.account)
        case .end(let id, _, _, _): books.reservation(id)?.parts.map(\.account) ?? []
        case .undo(let undo): undo.keys.map(\.account)
        case .withdraw(let withdrawal): withdrawal.keys.map(\.account)
        default: operation.account.map { [$0] } ?? []
        }
    }

    /// Lets the judge decide a call, or a request that `isAlone`.
    private mutating func decide(_ call: LoggedCall, isAlone: Bool, at index: LogIndex, drift: DriftBound)
        -> LoggedCall.Outcome
    {
        let step: CallStep.Result = CallStep(drift: drift, isAlone: isAlone).apply(call, &books, &calls)
        for i in call.permits.indices where step.decision.rulings[i].movesRule {
            move(for: call.permits[i], reserves: call.reservation != nil, at: index)
        }
        if step.decision.result == .admitted, call.reservation == nil, step.keys == call.permits.count {
            step.decision.rulings.span.forEachInPlace { precedents.learn(from: $1, about: call.permits[$0], books) }
        }
        return step.outcome
    }

    private mutating func apply(other operation: AccountOperation, at index: LogIndex, drift: DriftBound)
        -> AccountOutcome
    {
        switch operation {
        case .request, .call: preconditionFailure("the judge decides calls")
        case .plain(let commands):
            return plain.execute(commands, in: &books, drift: drift).map { .plain($0) }
                ?? .answer(AccountAnswer(.postponed))
        case .change(let request, let origin): return .changed(change(request, by: origin, at: index))
        case .end(let id, let actual, let call, let labels):
            return ReturnStep.end(
                reservation: id, actual: actual, labels: labels, once: call, drift: drift, &books, &calls)
        case .progress(let id, let used):
            if let obstacle = books.holds.obstacle(to: used, of: id) { return .notEnded(obstacle) }
            return .progressed(books.holds.noteProgress(used, of: id))
        case .renew(let id): return books.holds.renew(id, at: clock)
        case .undo(let undo): return UndoStep(undo, at: books.now).apply(&books, &calls)
        case .withdraw(let withdrawal): WithdrawalStep(withdrawal: withdrawal).apply(&books, &calls)
        case .acknowledge(let last, let reader): return .journal(books.journal.acknowledge(through: last, by: reader))
        case .changeJournal(let change): return .journal(books.journal.apply(change))
        case .giveUp(let turn): return .ended(ReturnStep.giveUp(turn, &books, &calls))
        case .putBack(let returned): ReturnStep.endLoan(returned, &books)
        case .drains(let account, let interval, let unit):
            books.holds.update(of: account) { $0.drain(account, interval: interval, unit: unit) }
        case .lockOut(let id, let rule, let key):
            books.update(id, rule: rule) { account, now in
                guard let time = account.policy?.blockFor, account.block == nil else { return }
                account.block = Block(lockOutFor: time, rule: rule, at: now)
                Bookkeeper(at: now).name(&account, as: Customer(key: key.map { KeyBytes($0) }))
            }
        case .release(let ids): calls.release(ids, at: books.now)
        case .forgetIDs(let second): calls.ids.forget(before: second, at: books.now.clock)
        case .forgetNotices(let number): books.notices.drop(through: number)
        case .forgetWindows(let time):
            if semantics.dropsUsageEarly, !semantics.keepsOneWindow { retention.beginReview(cutting: time) }
        case .setClock: setClockToWall()
        case .readClock: break
        }
        return .answer(AccountAnswer())
    }

    private mutating func change(_ request: KeyRequest, by origin: ChangeOrigin, at index: LogIndex) -> KeyAnswer {
        guard let steps = ChangeSteps(request, by: origin.author, books) else { return .noSuchRule }
        if let answer = steps.all[0].earlyAnswer(calls, at: books.now) { return answer }
        for id in steps.all.flatMap(\.accounts) { endPlanIfDue(of: id) }
        if let refusal = steps.refusal(books) { return refusal }
        return steps.all.map { change(by: $0, of: origin, at: index) }[0]
    }

    private mutating func change(by step: ChangeStep, of origin: ChangeOrigin, at index: LogIndex) -> KeyAnswer {
        let (request, (answer, records)) = (step.request, step.apply(&books, &calls))
        if request.items[0].action == .erase {
            history.forget(request.items[0].key, ofRule: request.rule)
            if !semantics.erasesInPart { erasedKeys.append(request.parts[0]) }
        }
        history.add(records, ofRule: request.rule, by: origin, version: index)
        return answer
    }

    /// Erases a key from a trial, which may have been deleted. The history has the erasure under the tried rule.
    package mutating func erase(fromTrial request: KeyRequest) {
        guard let step = ChangeStep(request, books) else { return }
        _ = step.apply(request.items[0], to: step.accounts[0], updatesBills: false, &books)
        history.forget(request.items[0].key, ofRule: request.rule)
    }

    /// Sets the cluster's clock to the wall clocks.
    private mutating func setClockToWall() {
        let (old, step): (ClusterClock, Int64) = (clock, -clock.offset)
        defer { books.now.clock.retentionLimit = .max }
        guard abs(step) >= ClockStep.smallest else { return }
        precedents.forget()
        let before: [Account] = books.accountsToCheck()
        defer { books.check(since: before) }
        books.store.move(by: step, from: books.now)
        let moved = { (time: Int64) -> Int64 in time.moved(by: old.part(of: step, forTimesFrom: time)) }
        books.holds.moveTimes(moved)
        books.expired.moveTimes(moved)
        books.rules.pastPeriods.moveTimes(moved)
        calls.ids.moveTimes(moved)
        plain.move(by: step, from: old)
        retention.move(by: step, from: old)
        books.now.setClock(by: step)
        books.journal.noteStepOfClock(to: clock.time)
        guard step < 0, !semantics.dropsUsageEarly else { return }
        undoSkippedEnds()
        chores.reopenWindows(&books)
    }

    // MARK: Planned ends

    /// Writes down the ends since the last batch, each as of its own time. Call it before anything is swept.
    private mutating func endPlans(since before: ClusterClock) {
        if clock.retentionLimit == .max, !books.skippedEnds.isEmpty { books.skippedEnds = SkippedEnds() }
        guard books.store.planEnds.earliest ?? .max <= clock.time else { return }
        let now: ClusterClock = clock
        defer { books.now.clock = now }
        for _ in 0..<AccountTable.endedAtOnce {
            guard let id = books.store.planEnds.takeDue(at: now.time) else { return }
            let time: Int64 = max(before.time, books.store.planEnds.time(of: id))
            if !semantics.losesPlansToLeaps, time > now.retentionTime, now.time - time > ClusterClock.tolerance {
                let end: PlannedEnd = books.store.planEnds[id]!
                let plan = EndedPlan(of: books.load(id, rule: end.rule), by: end.end, semantics)
                books.skippedEnds.add(end, of: plan, for: id)
            }
            books.now.clock.time = time
            books.now.clock.refill.time = max(before.refill.time, now.refill.time - (now.time - time))
            endPlanIfDue(of: id)
        }
    }

    private mutating func endPlanIfDue(of id: BucketID) {
        guard let entry = books.store.planEnds[id], entry.end.until <= clock.time else { return }
        var account: Account = books.load(id, rule: entry.rule)
        let key: KeyBytes? = account.name?.key
        KeyChanges(at: books.now).endPlan(of: &account, by: entry.end)
        books.notify(&account)
        books.save(account)
        guard account.setting.home == nil, let rule = account.policy?.name, let key else { return }
        endedPlans.append(KeyRequest(rule: rule, key: key.array, action: .plan(entry.end.then)))
    }

    /// Takes back the ends that lie ahead again, now that an operator has set the clock back.
    private mutating func undoSkippedEnds() {
        for (id, end, plan) in books.skippedEnds.all(after: clock.time) {
            var account: Account = books.load(id, rule: end.rule)
            guard let policy = account.policy else { continue }
            KeyChanges(at: books.now).undo(end, of: plan, in: &account)
            books.save(account)
            guard account.setting.home == nil, let key = account.name?.key else { continue }
            endedPlans.append(
                KeyRequest(rule: policy.name, key: key.array, action: .plan(plan.stored.flatMap(policy.name(of:)))))
        }
        books.skippedEnds = SkippedEnds()
    }

    // MARK: Rates that change or move

    /// Gives the next keys of the changed rules their new rates. Two million in one batch would cost an election.
    private mutating func followChangedRules() {
        let most: Int = semantics.lacksLedger ? .max : AccountTable.convertedAtOnce
        let draining: [(id: BucketID, rule: UInt64)] = books.store.keys.draining(
            under: books.rules.changed, after: books.rules.lastConverted, most: most, at: clock.refill.time)
        for (id, rule) in draining { books.update(id, rule: rule) { KeyRate.followRule(&$0, at: $1) } }
        books.rules.lastConverted = draining.count == most ? draining.last!.id : nil
        if draining.count < most { books.rules.changed = [] }
    }

    /// Moves a rule because a request needs the log.
    private mutating func move(for request: AccountRequest, reserves: Bool, at index: LogIndex) {
        guard let rule = request.limits.rule else { return }
        let cause: MoveCause =
            switch request.limits {
            case .ownRate: .ownLimit
            default: reserves ? .reservation : request.id != nil ? .idempotencyKey : .severalPermits
            }
        if homes.move(rule, for: cause, at: index) { movedRules.append(rule) }
    }

    /// Takes over what a key has used at its owner, as virtual time from now on. Call it right after a batch, whose
    /// time is later than the owner's grants.
    package mutating func inherit(
        _ time: Int64, queued: Int64 = 0, at rate: TokenTime, of id: BucketID, rule: UInt64, plan: UInt32
    ) {
        books.update(id, rule: rule) { KeyRate.inherit(time, queued: queued, at: rate, plan: plan, &$0, at: $1) }
    }

    /// Notes that the log has taken over these rules' keys in one range. For `doubt` more nanoseconds, requests may
    /// bring usage that had no bound.
    package mutating func tookOver(_ rules: [UInt64], from range: RangeID, doubt: Int64) {
        let until: Int64 = doubt > 0 ? clock.refill.time + min(doubt, Limit.maximumTolerance) : 0
        for rule in rules { homes.arrived(rule, from: range, inheritsUntil: until) }
    }

    /// Makes the look-ups of the first sixteen operations faster. All take one step before any takes the next, so
    /// their waits overlap.
    @inline(never)
    private func prefetch(_ operations: Span<AccountOperation>, noting identities: inout Identities) {
        var wanted = InlineArray<32, (account: BucketID, isOfRule: Bool, hasLine: Bool)?>(repeating: nil)
        var count: Int = 0
        func want(_ request: borrowing AccountRequest) {
            guard count < 32 else { return }
            wanted[count] = (request.account, request.limits.rule != nil, request.note != nil)
            count += 1
        }
        operations.extracting(first: Identities.count).forEachInPlace { i, operation in
            switch operation {
            case .request(let request):
                want(request)
                identities[i] = CallMemory.identity(of: request, at: books.now)
            case .call(let call): call.permits.span.forEachInPlace { want($1) }
            default: break
            }
        }
        for i in 0..<count {
            guard let key = wanted[i] else { continue }
            books.store.prefetch(key.account, isOfRule: key.isOfRule, hasLine: key.hasLine, .chunk)
        }
        for i in identities.indices { if let id = identities[i] { calls.ids.prefetch(id, .chunk) } }
        for i in 0..<count {
            guard let key = wanted[i] else { continue }
            books.store.prefetch(key.account, isOfRule: key.isOfRule, hasLine: key.hasLine, .page)
        }
        for i in identities.indices { if let id = identities[i] { calls.ids.prefetch(id, .page) } }
        for i in 0..<count {
            if let key = wanted[i], key.hasLine { books.store.prefetchName(of: key.account) }
        }
    }
}
