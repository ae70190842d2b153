import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// A node's calls that no allowance and no owner can decide, on their way to the log and back: those with an
/// idempotency key, reservations, and the corrections of both (design, section 8).
///
/// Each call becomes one operation as it arrives, and that operation's outcome becomes its answer. The lane needs the
/// ``OpenAccounts`` only if a key is in use there as well. Then the key's allowance goes back first.
///
/// The calls for one permit of a key take effect in their order, also among the requests of the other lane. The log may
/// postpone a call, so the next one must not leave while an earlier one is under way, unless both leave together. Only
/// in that case does a call wait, in its account's queue.
struct DirectCalls: ~Copyable {
    /// A call whose operation has no outcome yet.
    private struct Sent {
        /// Nil for an operation that the lane has made by itself.
        let waiting: WaitingRequest?
        /// Empty for a correction, and for the usual call: one permit that may count.
        var permits: [PermitProgress] = []
        /// The key whose later requests wait for it.
        var account: BucketID?
        let since: ClockTime
        /// Whether its caller has been answered without the log.
        var isLate: Bool = false
        /// Whether it is sent a second time, because this holder's own loan had its tokens.
        var isAskedAgain: Bool = false
    }

    /// The holder's name in the log.
    private let borrower: UInt64
    /// The ``CallID/serial`` numbers of attempts follow this, so that those of two processes differ.
    private let serialBase: UInt64
    /// A node whose operation has had no outcome for this long is cut off from the log.
    private let isolationAfter: Int64
    private var directory: RuleDirectory?
    private var sent = NumberedList<Sent>(firstNumber: DirectCalls.firstNumber)
    private var unsent = OutgoingOperations.Direct(first: DirectCalls.firstNumber)
    /// For each key, how many calls for one permit are under way, and the number of the first one.
    private var underWay = WorkTable<BucketID, (count: Int, first: UInt64)>()
    /// The calls that ask again with the next tick. Those for one permit wait in their account's queue instead.
    private var postponed: [WaitingRequest] = []
    private var spareViews = SpareObjects<AccountView>()
    /// The number of callers that wait here.
    private(set) var waitingCount: Int = 0
    /// The number of sent calls that are late.
    private var lateCount: Int = 0
    private var nextReview = ClockTime(ns: .min)
    private let inPlace = InPlace()

    /// The number of the first operation. Those of open accounts have the lower numbers.
    static let firstNumber: UInt64 = 1 << 63
    /// How often the deadlines are looked at, in nanoseconds.
    private static let reviewInterval: Int64 = 20_000_000

    init(borrower: UInt64, isolationAfter: Int64) {
        (self.borrower, self.isolationAfter) = (borrower, isolationAfter)
        var random = SplitMix64(seed: borrower)
        serialBase = random.next()
    }

    mutating func follow(_ directory: RuleDirectory?) { self.directory = directory }

    /// Since when an operation has had no outcome; nil if all have one.
    var unansweredSince: ClockTime? { sent.numbers.first.flatMap { sent[$0]?.since } }

    /// False once the log has left a call unanswered for longer than a failover takes.
    func reachesLog(now: ClockTime) -> Bool { now - (unansweredSince ?? now) <= isolationAfter }

    /// Whether a call for this key has left already, so that later requests must wait for its outcome.
    func isAhead(of account: BucketID) -> Bool {
        !underWay.isEmpty && underWay.place(of: account).map { underWay[at: $0].first < unsent.first } == true
    }

    /// Whether the caller of an operation has been answered without its outcome.
    func isLate(_ number: UInt64) -> Bool {
        lateCount > 0 && sent.numbers.contains(number) && sent[number]?.isLate == true
    }

    // MARK: To the log

    /// Takes a call, for the first time or again.
    mutating func submit(
        _ waiting: WaitingRequest, isAskedAgain: Bool = false, accounts: inout OpenAccounts, callers: inout Callers,
        keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        guard reachesLog(now: now), accounts.operations.reachesLog(now: now) else {
            return callers.decideAlone(waiting)
        }
        if waiting.request.joint != nil, let correction = AccountOperation(correcting: waiting.request, in: directory) {
            return add(correction, Sent(waiting: waiting, since: now), before: accounts.operations.nextNumber)
        }
        guard let directory else { return callers.turnAway(waiting, .starting, now: now) }
        let permits: [PermitProgress] = permits(of: waiting)
        guard permits.count > 1 || waiting.reserves else {
            let (id, key): (BucketID, KeyBytes) =
                permits.isEmpty
                ? (waiting.request.bucket.id, waiting.request.keyBytes)
                : (permits[0].accountID(in: directory), permits[0].request.keyBytes)
            guard !accounts.isOpen(id), !isAhead(of: id) else {
                return accounts.enqueue(direct: waiting, at: id, key: key, now: now)
            }
            let isBusy: Bool = accounts.clearWay(to: id, isRequest: false, keys: &keys, store: store, now: now)
            return send(waiting, permits, to: id, isBusy: isBusy, before: accounts.operations.nextNumber, now: now)
        }
        let callID: CallID? = self.callID(of: waiting, numbered: sent.next)
        var call = LoggedCall([], reserving: Reserved(by: waiting.request, permits: permits, in: directory))
        call.permits.reserveCapacity(permits.count)
        permits.span.forEachInPlace { _, permit in
            let id: BucketID = permit.accountID(in: directory)
            let isBusy: Bool = accounts.clearWay(to: id, isRequest: callID == nil, keys: &keys, store: store, now: now)
            call.permits.append(question(permit.request, permit.need, to: id, as: callID, of: waiting, isBusy: isBusy))
        }
        add(
            .call(call), Sent(waiting: waiting, permits: permits, since: now, isAskedAgain: isAskedAgain),
            before: accounts.operations.nextNumber)
    }

    /// Sends a call for one permit whose turn in its account's queue has come. `follower` is the number of the next
    /// operation of open accounts.
    mutating func release(
        _ waiting: WaitingRequest, to id: BucketID, isBusy: Bool, before follower: UInt64, now: ClockTime
    ) {
        send(waiting, permits(of: waiting), to: id, isBusy: isBusy, before: follower, now: now)
    }

    private func permits(of waiting: WaitingRequest) -> [PermitProgress] {
        waiting.isUsualCall ? [] : PermitProgress.all(of: waiting.request, movingBy: directory)
    }

    private mutating func send(
        _ waiting: WaitingRequest, _ permits: [PermitProgress], to id: BucketID, isBusy: Bool, before follower: UInt64,
        now: ClockTime
    ) {
        if let at = underWay.place(of: id) {
            underWay[at: at].count += 1
        } else {
            underWay.insert((1, sent.next), as: id)
        }
        let callID: CallID? = self.callID(of: waiting, numbered: sent.next)
        let request: AccountRequest =
            permits.isEmpty
            ? question(waiting.request, waiting.need, to: id, as: callID, of: waiting, isBusy: isBusy)
            : question(permits[0].request, permits[0].need, to: id, as: callID, of: waiting, isBusy: isBusy)
        add(.request(request), Sent(waiting: waiting, permits: permits, account: id, since: now), before: follower)
    }

    /// The id of a call in the operation with this number.
    @inline(__always)
    private func callID(of waiting: WaitingRequest, numbered number: UInt64) -> CallID? {
        guard var id = waiting.callID else { return nil }
        if waiting.request.mayBeWithdrawn { id.serial = max(1, UInt32(truncatingIfNeeded: serialBase &+ number)) }
        return id
    }

    /// What the log is asked about one permit of a call. A call that may only be replayed counts nothing.
    @inline(__always)
    private func question(
        _ permit: PendingRequest, _ need: JointCall.Need, to id: BucketID, as callID: CallID?, of call: WaitingRequest,
        isBusy: Bool
    ) -> AccountRequest {
        var request = AccountRequest(
            account: id, limits: permit.bucket.limits(key: permit.keyBytes, in: directory), cost: 0, count: 1)
        if callID?.use != .check { (request.purpose, request.cost) = (permit.purpose, permit.cost) }
        (request.mayDrain, request.needsLog, request.id) = (permit.isDemand, true, callID)
        if callID != nil { request.note = call.request.note }
        if permit.bucket.ruleHash != 0 { request.key = permit.keyBytes }
        guard permit.bucket.isInLog else { return request }
        var terms = CallTerms(of: permit.bucket, need: need, wait: permit.purpose == .take ? permit.maximumWait : 0)
        if isBusy { terms.borrower = borrower }
        request.terms = terms
        return request
    }

    @inline(__always)
    private mutating func add(_ operation: consuming AccountOperation, _ call: consuming Sent, before follower: UInt64)
    {
        if call.waiting != nil { waitingCount += 1 }
        unsent.append(operation, before: follower)
        sent.append(call)
    }

    /// Takes back an attempt whose turn its caller has not waited for.
    mutating func withdraw(_ attempt: Withdrawal, before follower: UInt64, now: ClockTime) {
        add(.withdraw(attempt), Sent(waiting: nil, since: now), before: follower)
    }

    /// Nil unless the call is a proxy's, may wait for a turn, and has passed. Clients undo their own calls.
    private func withdrawal(
        ofProxy waiting: WaitingRequest, to id: BucketID, numbered number: UInt64, after outcome: AccountOutcome
    ) -> Withdrawal? {
        guard waiting.request.maximumWait > 0, waiting.request.attempt == nil,
            waiting.request.idempotencyKey?.isAutomatic == true
        else { return nil }
        let attempt: CallID? = callID(of: waiting, numbered: number)
        let asked: AccountRequest = question(
            waiting.request, waiting.need, to: id, as: attempt, of: waiting, isBusy: false)
        return Withdrawal(of: .request(asked), after: outcome)
    }

    var hasUnsent: Bool { !unsent.isEmpty }

    mutating func takeUnsent() -> OutgoingOperations.Direct { unsent.takeAll() }

    /// Reuses the memory of a list that is no longer needed.
    mutating func reuse(_ list: inout OutgoingOperations.Direct) { unsent.reuse(&list) }

    // MARK: From the log

    /// Takes the one outcome of an operation.
    mutating func receive(
        _ outcome: AccountOutcome, to number: UInt64, accounts: inout OpenAccounts, callers: inout Callers,
        turns: inout CallerTurns, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        guard let call = sent.take(number), let waiting = call.waiting else { return }
        if call.isLate { lateCount -= 1 } else { waitingCount -= 1 }
        switch outcome {
        case .answer(let answer):
            guard let id = call.account else {
                if !call.isLate { decide(correction: waiting, by: answer, callers: &callers, now: now) }
                return
            }
            let at: Int = underWay.place(of: id)!
            if underWay[at: at].count > 1 { underWay[at: at].count -= 1 } else { underWay.removeValue(forKey: id) }
            defer { accounts.resume(id, keys: &keys, store: store, now: now) }
            // The node withdraws a late call that has an id.
            guard !call.isLate else { return }
            if answer.result == .postponed {
                let key: KeyBytes = call.permits.first?.request.keyBytes ?? waiting.request.keyBytes
                accounts.repeatLater(direct: waiting, at: id, key: key, now: now)
            } else if call.permits.isEmpty {
                guard let withdrawal = withdrawal(ofProxy: waiting, to: id, numbered: number, after: outcome) else {
                    return decide(waiting, by: answer, accounts: &accounts, callers: &callers, keys: &keys, now: now)
                }
                let request: PendingRequest = waiting.request
                decide(waiting, by: answer, accounts: &accounts, callers: &callers, keys: &keys, now: now)
                callers.amendLastDecision { turns.note(withdrawal, of: request, to: &$0.decision, now: now) }
            } else {
                let whole = LoggedCall.Outcome(permits: [answer], reservation: nil)
                decide(
                    call, of: waiting, by: whole, accounts: &accounts, callers: &callers, keys: &keys, store: store,
                    now: now)
            }
        case .call(let whole) where call.isLate:
            // Its caller was told that nobody could decide. With an idempotency key, the node withdraws it.
            guard whole.reservation == .admitted, waiting.request.idempotencyKey == nil, call.permits.needTheLog,
                case .reserve(let id, _, _)? = waiting.request.joint?.kind
            else { return }
            let cancellation: AccountOperation = .end(reservation: id, actual: .all(0))
            add(cancellation, Sent(waiting: nil, since: now), before: accounts.operations.nextNumber)
        case .call(let whole):
            decide(
                call, of: waiting, by: whole, accounts: &accounts, callers: &callers, keys: &keys, store: store,
                now: now)
        case _ where call.isLate: break
        case .ended(let ended?):
            callers.answer(waiting, .admitted(limit: 0), JointAnswer(ended.actual, results: ended.results))
        case .ended(nil): postpone(waiting)
        case .notEnded(let why):
            guard let joint = JointAnswer(why, to: waiting.request.joint?.kind) else { return postpone(waiting) }
            let isReplayed: Bool = if case .replayed = why { true } else { false }
            callers.answer(waiting, Decision.admitted(limit: 0).showing(isReplayed ? .replayed : .admitted), joint)
        case .undone(let undo): callers.answer(waiting, .admitted(limit: 0), JointAnswer(undo))
        case .progressed(let progress): callers.answer(waiting, .admitted(limit: 0), JointAnswer(progress))
        case .renewed(let left): callers.answer(waiting, .admitted(limit: 0), JointAnswer(lifeLeft: left))
        case .changed, .journal, .plain, .unheard: preconditionFailure("no call comes to \(outcome)")
        }
    }

    /// Answers the usual call: one permit, with an idempotency key.
    private mutating func decide(
        _ waiting: WaitingRequest, by answer: AccountAnswer, accounts: inout OpenAccounts, callers: inout Callers,
        keys: inout HotKeys, now: ClockTime
    ) {
        let request: PendingRequest = waiting.request
        guard let result = result(of: request, by: answer, accounts: accounts, now: now) else {
            return callers.fail(waiting, answer.result.failure ?? .starting)
        }
        if answer.result.isRepeat {
            var permit = PermitProgress(request, need: .required)
            permit.account = AccountResult(view: result.view, spent: 0)
            callers.replay(answer, to: waiting, permits: [permit], now: now)
        } else {
            accounts.noteTraffic(of: result, request, keys: &keys, now: now)
            callers.decide(
                request, sink: waiting.sink, arrived: waiting.arrived, result.decision(about: request, now: now))
        }
        spareViews.add(result.view)
        callers.retire(waiting)
    }

    /// Answers a call that has a list of permits, or sends it again.
    private mutating func decide(
        _ call: Sent, of waiting: WaitingRequest, by outcome: LoggedCall.Outcome, accounts: inout OpenAccounts,
        callers: inout Callers, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        var permits: [PermitProgress] = call.permits
        var earlier: AccountAnswer?
        var mustWait: Bool = false
        for (i, answer) in outcome.permits.enumerated() {
            if answer.result == .undecided(.timeout) { return callers.decideAlone(waiting, cause: .timeout) }
            if answer.result == .postponed || answer.result == .withheld {
                mustWait = true
            } else if let result = result(of: permits[i].request, by: answer, accounts: accounts, now: now) {
                if answer.result.isRepeat, earlier?.result != .conflict { earlier = answer }
                permits[i].account = answer.result.isRepeat ? AccountResult(view: result.view, spent: 0) : result
                // An allowance that came meanwhile may have the tokens that the call lacks.
                if answer.admitted == 0 { accounts.resume(result.view.account.id, keys: &keys, store: store, now: now) }
                spareViews.add(result.view)
            } else {
                permits[i].alone = .unavailable(
                    answer.result.failure ?? .starting, limit: permits[i].request.bucket.burst)
            }
        }
        if let earlier, !waiting.onlyRecalls || earlier.result != .conflict {
            return callers.replay(earlier, to: waiting, permits: permits, now: now)
        }
        let failure: Decision? = outcome.reservation?.failure.map {
            .unavailable($0, limit: waiting.request.bucket.burst)
        }
        let ending = CallEnding(permits, reservation: failure)
        if mustWait, earlier == nil, ending.isAdmitted { return postpone(waiting) }
        guard !waiting.onlyRecalls else {
            let isKnown: Bool = permits.allSatisfy { $0.alone == nil }
            return callers.answer(waiting, isKnown ? .neverPasses(limit: 0) : .unavailable(.timeout, limit: 0), nil)
        }
        if call.account == nil, !call.isAskedAgain, permits.areRefusedOnlyByOwnLoans {
            return submit(
                waiting, isAskedAgain: true, accounts: &accounts, callers: &callers, keys: &keys, store: store, now: now
            )
        }
        permits.span.forEachInPlace { _, permit in
            if let result = permit.account { accounts.noteTraffic(of: result, permit.request, keys: &keys, now: now) }
        }
        ending.answer(waiting, callers: &callers, now: now)
        callers.retire(waiting)
    }

    /// What an answer means for its permit; nil if the log has not decided, or if the rule is gone.
    @inline(__always)
    private mutating func result(
        of request: PendingRequest, by answer: AccountAnswer, accounts: borrowing OpenAccounts, now: ClockTime
    ) -> AccountResult? {
        guard answer.result.failure == nil, let directory else { return nil }
        let account: RequestedBucket = directory.account(of: request.bucket, key: request.key)
        let policy: AccountPolicy? = directory.policy(of: account)
        guard policy != nil || account.isOfCaller else { return nil }
        let view: AccountView = directory.view(
            of: account, asked: request.bucket, key: request.keyBytes, policy, answer, spares: &spareViews, now: now)
        var result = AccountResult(view: view, spent: 0, tokens: answer.counted, isRefused: answer.admitted == 0)
        result.isOverRate = answer.rate?.isShort == true
        if accounts.hasLoans { result.metOwnLoan = accounts.discountOwnLoan(in: view) }
        if result.isRefused { view.noteRefusal(of: request.cost, after: 0) }
        return result
    }

    /// Takes an answer to a correction that has none of the outcomes of its kind.
    private mutating func decide(
        correction waiting: WaitingRequest, by answer: AccountAnswer, callers: inout Callers, now: ClockTime
    ) {
        switch answer.result {
        case .replayed, .conflict: callers.replay(answer, to: waiting, permits: [], now: now)
        case .admitted: callers.answer(waiting, .admitted(limit: 0), JointAnswer())
        case .postponed, .withheld: postpone(waiting)
        case .undecided(.timeout), .refused: callers.decideAlone(waiting, cause: .timeout)
        case .undecided(let cause):
            callers.answer(waiting, .unavailable(cause, limit: waiting.request.bucket.burst), JointAnswer())
        }
    }

    private mutating func postpone(_ waiting: WaitingRequest) {
        postponed.append(waiting)
        waitingCount += 1
    }

    // MARK: Time

    /// Sends the postponed calls again, and lets `onIsolation` decide those that have had no outcome in time.
    mutating func tick(
        accounts: inout OpenAccounts, callers: inout Callers, keys: inout HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) {
        for waiting in postponed.takeAll() {
            waitingCount -= 1
            if now < waiting.deadline {
                submit(waiting, accounts: &accounts, callers: &callers, keys: &keys, store: store, now: now)
            } else {
                callers.decideAlone(waiting, cause: .timeout)
            }
        }
        guard waitingCount > 0, now >= nextReview else { return }
        nextReview = now + DirectCalls.reviewInterval
        for number in sent.numbers where sent[number]?.isLate == false {
            guard let waiting = sent[number]?.waiting, waiting.deadline <= now else { continue }
            sent[number]?.isLate = true
            lateCount += 1
            waitingCount -= 1
            callers.decideAlone(waiting, cause: .timeout)
        }
    }
}

extension AccountOperation {
    /// The operation for an undo, or for the progress, renewal or end of a reservation; nil for any other call.
    fileprivate init?(correcting request: PendingRequest, in directory: RuleDirectory?) {
        guard let call = request.joint else { return nil }
        switch call.kind {
        case .acquire, .charge, .reserve: return nil
        case .end(let id, let actual):
            self = .end(reservation: id, actual: actual, id: CallID(of: request), labels: request.note)
        case .progress(let id, let used): self = .progress(reservation: id, used: used)
        case .renew(let id): self = .renew(reservation: id)
        case .undo:
            let keys: [Undo.Key] = call.permits.map { permit in
                Undo.Key(
                    account: directory?.account(of: permit.bucket, key: permit.key).id ?? permit.bucket.id,
                    rule: permit.bucket.ruleHash)
            }
            self = .undo(Undo(of: request, keys: keys))
        }
    }
}

extension Reserved {
    /// The reservation that a call makes; nil if it makes none.
    fileprivate init?(by request: PendingRequest, permits: [PermitProgress], in directory: RuleDirectory) {
        guard case .reserve(let id, let life, let caller)? = request.joint?.kind, !request.onlyRecalls else {
            return nil
        }
        let parts: [Part] = permits.map { permit in
            let (bucket, key) = (permit.request.bucket, permit.request.keyBytes)
            var part = Part(account: permit.accountID(in: directory), rule: bucket.ruleHash, cost: permit.request.cost)
            part.limits = bucket.limits(key: key, in: directory)
            if bucket.isWatched, key.count <= Part.maximumKeyBytes { part.watchedKey = key.array }
            return part
        }
        self.init(id: id, life: max(0, life), caller: caller, cost: parts.map(\.cost).max() ?? 0, parts: parts)
        billsProgress = request.billsProgress
    }
}

extension PermitProgress {
    fileprivate func accountID(in directory: RuleDirectory) -> BucketID {
        directory.account(of: request.bucket, key: request.key).id
    }
}
