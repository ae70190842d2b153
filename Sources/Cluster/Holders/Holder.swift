public import MillraceBasics
public import MillraceLimiterCore
package import MillraceOperations

/// The part of a node or an embedded client that handles misses: the requests that its allowance table cannot decide
/// (design, sections 4, 5 and 8).
///
/// `submit` sends each miss to its rule's home. For a rule at the owners, the request waits in the owner's queue,
/// leaves with the next report (`reportsDue`), and is decided by a verdict (`receive`). For a rule in the log, it
/// becomes an operation (`takeOperations`). Either answer may bring an allowance for the table. `takeDecided`
/// returns the decisions. A node's calls that no allowance can decide take a lane of their own, ``DirectCalls``.
///
/// The holder only passes each event to the parts that it concerns. A part can touch another only if that one is among
/// its arguments. It has no clock and does no I/O. `now` is this process's clock, read after the event's bytes arrived.
public struct Holder: ~Copyable {
    private let role: Role
    /// How long a request waits before the rule's `onIsolation` decides, in nanoseconds.
    private let requestTimeout: Int64
    /// The rules in force; nil until they are known.
    public var directory: RuleDirectory? {
        didSet {
            callers.follow(directory)
            turns.follow(directory)
            accounts.follow(directory)
            direct.follow(directory)
            loans.follow(directory, keys: &keys)
        }
    }
    private var callers: Callers
    private var turns: CallerTurns
    private var shares: IsolationShares
    private var keys: HotKeys
    private var conversations: OwnerConversations
    private var loans: OwnerLoans
    private var accounts: OpenAccounts
    private var direct: DirectCalls
    private var reservations = LocalReservations()
    private let inPlace = InPlace()

    /// The maximum number of requests that wait at a node.
    public static let maximumWaiting = 65_536
    /// The sink of requests that a node's ``Lender`` makes for embedded clients. Callers' sinks are numbered from 0.
    public static let clientSink = -1
    /// The sink of the resets and looks that a node makes for operators.
    package static let operatorSink = -2
    /// The sink of the calls that embedded clients have passed to their node.
    package static let callSink: Int = -3
    /// How long an owner waits for the report of a token that was spent, in nanoseconds.
    package static let reportingTime: Int64 = 500_000_000
    /// The virtual time that a holder may borrow of a bucket, however little it has spent lately.
    package static let minimumCredit: Int64 = 500_000_000

    /// A node's copy of the accounts. It answers nil if the log must decide.
    package typealias Replica = (inout AccountRequest) -> AccountAnswer?

    /// `isolationAfter` is the silence after which an owner or the log counts as cut off. It is longer than a failover
    /// takes.
    public init(_ role: Role, seed: UInt64, requestTimeout: Int64, isolationAfter: Int64) {
        self.init(role, seed: seed, requestTimeout: requestTimeout, isolationAfter: isolationAfter, keys: role.hotKeys)
    }

    /// A holder that remembers this many keys.
    init(_ role: Role, seed: UInt64, requestTimeout: Int64, isolationAfter: Int64, keys capacity: Int) {
        if case .client(let weight) = role {
            precondition((1...Report.maximumClientWeight).contains(weight), "a client of weight \(weight)")
        }
        (self.role, self.requestTimeout) = (role, requestTimeout)
        callers = Callers(role: role, requestTimeout: requestTimeout)
        turns = CallerTurns(role: role)
        shares = role.shares
        keys = HotKeys(capacity: capacity)
        conversations = OwnerConversations(role: role, seed: seed, isolationAfter: isolationAfter)
        loans = OwnerLoans(role: role)
        accounts = OpenAccounts(role: role, borrower: seed | 1, isolationAfter: isolationAfter)
        direct = DirectCalls(borrower: seed | 1, isolationAfter: isolationAfter)
    }

    // MARK: Requests

    /// Takes a request that the table could not decide. At a node, it must not be a direct call.
    public mutating func submit(_ request: PendingRequest, sink: Int, now: ClockTime) {
        guard request.asksOnlyItsRate else { return begin(request, sink: sink, now: now) }
        callers.countRequests(1)
        let waiting: WaitingRequest = callers.waiting(request, sink: sink, now: now)
        if accept(request, { _ in waiting }, now: now) != nil { route(waiting, now: now) }
    }

    /// Takes a request like ``submit(_:sink:now:)``, unless `owner` may admit it without a report. In that case it
    /// returns the request as a group of one, and the caller must call ``finish(_:sink:verdict:now:)``.
    package mutating func submit(
        _ request: PendingRequest, sink: Int, beside owner: NodeProcessID, now: ClockTime
    ) -> WaitingGroup? {
        guard request.asksOnlyItsRate else {
            begin(request, sink: sink, now: now)
            return nil
        }
        callers.countRequests(1)
        guard let time = accept(request, { $0.waiting(request, sink: sink, now: now) }, now: now) else { return nil }
        guard conversations.needsNoReport(request, to: owner, loans: loans, keys: &keys, now: now) else {
            route(callers.waiting(request, sink: sink, now: now), now: now)
            return nil
        }
        return WaitingGroup(firstTicket: 0, count: 1, time: time, maximumWait: 0, priority: request.bucket.priority)
    }

    /// Takes the owner's verdict. If it is nil, the request goes into the next report.
    package mutating func finish(_ request: PendingRequest, sink: Int, verdict: Verdict?, now: ClockTime) {
        guard let verdict else { return route(callers.waiting(request, sink: sink, now: now), now: now) }
        let decision: Decision = verdict.decision(about: request, number: 0, keys: &keys, now: now)
        callers.decide(request, sink: sink, arrived: now, decision)
    }

    /// Returns a request's cost in virtual time. If no owner can be asked, it decides the request and returns nil.
    /// `waiting` makes the request's record, which is needed only in that case.
    @inline(__always)
    private mutating func accept(
        _ request: PendingRequest, _ waiting: (inout Callers) -> WaitingRequest, now: ClockTime
    ) -> Int64? {
        guard waitingCount < Holder.maximumWaiting else {
            callers.fail(waiting(&callers), .overloaded)
            return nil
        }
        guard let time = request.time else {
            // The cost exceeds the burst. That happens under a shadow rule, or under a plan with a smaller burst.
            keys.ask(request.bucket, key: request.keyBytes, asked: 0, now: now)
            keys.update(request.bucket.id) { $0.traffic.count(admitted: 0, refused: 1) }
            callers.decide(waiting(&callers), .neverPasses(limit: request.bucket.burst))
            return nil
        }
        if conversations.isIsolated(request.bucket.range, now: now) {
            callers.decideAlone(waiting(&callers))
            return nil
        }
        let asked = request.purpose == .take && request.isDemand ? time : 0
        keys.ask(request.bucket, key: request.keyBytes, asked: asked, now: now)
        return time
    }

    /// Puts a request into the queue for its owner, or for the log if its rule has moved there.
    private mutating func route(_ waiting: WaitingRequest, now: ClockTime) {
        if !role.isClient, let bucket = directory?.successor(of: waiting.request.bucket, key: waiting.request.keyBytes)
        {
            waiting.move(to: bucket)
            guard waiting.request.time != nil else {
                return callers.decide(waiting, .neverPasses(limit: bucket.burst))
            }
            return route(waiting, now: now)
        }
        guard let directory, directory.hasMoved(waiting.request.bucket) else {
            return conversations.enqueue(waiting, now: now)
        }
        waiting.request.bucket = directory.inLog(waiting.request.bucket, key: waiting.request.keyBytes)
        accounts.submit(waiting, callers: &callers, now: now)
    }

    private mutating func routeWaiting(now: ClockTime) {
        sendLateRefunds(now: now)
        for waiting in conversations.takeUnrouted(now: now) {
            if waiting.notBefore <= now { route(waiting, now: now) } else { conversations.keepUnrouted(waiting) }
        }
    }

    /// The token bucket of a request's plan, if that bucket's decision is all that the caller needs. The request can
    /// then ask its owner like any other, and needs no ``OpenCall``.
    package mutating func rateAlone(for request: PendingRequest, by replica: Replica, now: ClockTime)
        -> RequestedBucket?
    {
        accounts.rateAlone(for: request, by: replica, now: now)
    }

    // MARK: Direct calls

    /// Takes a node's call that ``PendingRequest/isDirect``. Then ``takeOperations()`` usually has its operation.
    package mutating func submit(
        direct request: PendingRequest, sink: Int, store: some AllowanceStore, now: ClockTime,
        replica: Replica = { _ in nil }
    ) {
        // It must not overtake an earlier call for several permits.
        if callers.hasReadyCalls { advanceReadyCalls(store: store, replica: replica, now: now) }
        guard let waiting = take(call: request, sink: sink, now: now), !answersHere(waiting, now: now) else { return }
        if waiting.isUsualCall {
            if !request.bucket.isInLog, let directory {
                waiting.request.bucket = directory.inLog(request.bucket, key: request.keyBytes)
            }
            guard request.cost <= Quota.maximumTokens else {
                return callers.decide(waiting, .neverPasses(limit: request.bucket.burst))
            }
        }
        direct.submit(waiting, accounts: &accounts, callers: &callers, keys: &keys, store: store, now: now)
    }

    /// Answers a call without deciding it.
    package mutating func turnAway(_ request: PendingRequest, sink: Int, _ cause: Decision.Cause, now: ClockTime) {
        if let waiting = take(call: request, sink: sink, now: now) { callers.turnAway(waiting, cause, now: now) }
    }

    /// Lets `onIsolation` decide a call that has asked nobody.
    package mutating func decideAlone(_ request: PendingRequest, sink: Int, now: ClockTime) {
        if let waiting = take(call: request, sink: sink, now: now) { callers.decideAlone(waiting) }
    }

    /// Counts a call, and returns its record. If too many requests wait, it answers the call and returns nil.
    @inline(__always)
    private mutating func take(call request: PendingRequest, sink: Int, now: ClockTime) -> WaitingRequest? {
        if request.joint?.kind != .undo { callers.countRequests(request.joint?.permits.count ?? 1) }
        let waiting: WaitingRequest = callers.waiting(request, sink: sink, now: now)
        guard waitingCount >= Holder.maximumWaiting else { return waiting }
        callers.turnAway(waiting, .overloaded, now: now)
        return nil
    }

    /// Answers a call that ends or renews a reservation which is kept here. A client knows no other reservations.
    private mutating func answersHere(_ waiting: WaitingRequest, now: ClockTime) -> Bool {
        let answer: JointAnswer?
        switch waiting.request.joint?.kind {
        case .end(let id, let actual)?:
            expireReservations(now: now)
            answer = reservations.end(id, actual: actual) {
                $0.settle(used: $1, accounts: &accounts, callers: &callers, now: now)
            }
        case .renew(let id)?:
            expireReservations(now: now)
            answer = reservations.renew(id, now: now)
        default: return false
        }
        guard answer != nil || role.isClient else { return false }
        callers.answer(waiting, .admitted(limit: 0), answer ?? JointAnswer(end: .notOpen))
        return true
    }

    private mutating func expireReservations(now: ClockTime) {
        reservations.expire(now: now) { $0.settle(used: $1, accounts: &accounts, callers: &callers, now: now) }
    }

    // MARK: Calls of several steps

    /// Takes a call that needs more than one request to an owner: an account, or several permits.
    private mutating func begin(_ request: PendingRequest, sink: Int, now: ClockTime) {
        guard let waiting = take(call: request, sink: sink, now: now) else { return }
        if request.isDirect {
            // An embedded client has these calls only without a node, or from a node that lacks their rules.
            precondition(role.isClient, "a node's direct call has taken the wrong lane")
            guard !answersHere(waiting, now: now) else { return }
            guard waiting.reserves, request.idempotencyKey == nil else {
                return callers.turnAway(waiting, .starting, now: now)
            }
        }
        guard request.joint == nil else {
            // Only a node can move a rule to the log.
            let permits: [PermitProgress] = PermitProgress.all(of: request, movingBy: role.isClient ? nil : directory)
            let call = OpenCall(waiting, permits: permits)
            return call.isSplitCharge ? callers.turnAway(waiting, .starting, now: now) : callers.begin(call)
        }
        guard request.cost <= Quota.maximumTokens else {
            return callers.decide(waiting, .neverPasses(limit: request.bucket.burst))
        }
        let isOneStep: Bool =
            request.bucket.isInLog
            || request.bucket.isAccount && directory?.policy(of: request.bucket)?.hasRates != true
        if isOneStep, !request.bucket.isForRepeats { return accounts.submit(waiting, callers: &callers, now: now) }
        callers.begin(OpenCall(waiting, permits: PermitProgress.all(of: request, movingBy: nil)))
    }

    private mutating func advanceReadyCalls(store: some AllowanceStore, replica: Replica, now: ClockTime) {
        var ready: [OpenCall] = callers.takeReadyCalls()
        for i in ready.indices { advance(ready[i], store: store, replica: replica, now: now) }
        callers.reuse(&ready)
    }

    /// Takes a call through its next stages, until it must wait for an answer.
    private mutating func advance(_ call: OpenCall, store: some AllowanceStore, replica: Replica, now: ClockTime) {
        call.advance(atClient: role.isClient) { stage in
            switch stage {
            case .reads: accounts.read(for: call, replica: replica, callers: &callers, now: now)
            case .rates: askOwners(for: call, now: now)
            case .counts: accounts.count(call, callers: &callers, keys: &keys, store: store, now: now)
            case .answer: finish(call, store: store, now: now)
            }
        }
    }

    private mutating func askOwners(for call: OpenCall, now: ClockTime) {
        let isRefused: Bool = !call.permits.refusing.isEmpty
        for i in call.permits.indices {
            guard let step = call.rateStep(i, isRefused: isRefused, callers: &callers) else { continue }
            if accept(step.request, { _ in step }, now: now) != nil { route(step, now: now) }
        }
    }

    private mutating func finish(_ call: OpenCall, store: some AllowanceStore, now: ClockTime) {
        var ending: CallEnding = call.ending
        if ending.isAdmitted, call.waiting.reserves, !reservations.keep(call, now: now) {
            ending.fail(.unavailable(.overloaded, limit: call.waiting.request.bucket.burst))
        }
        // An embedded client that decides a call itself returns what its quotas have counted.
        let putsBack: Bool = !ending.isAdmitted && role.isClient
        for permit in call.permits {
            guard let account = permit.account else { continue }
            accounts.noteTraffic(of: account, permit.request, keys: &keys, now: now)
            // The table knows no block of a rule without accounts, so it must not answer by the rate alone.
            if !permit.request.bucket.asksAccount, account.view.answer.blockedUntil > 0 {
                loans.doubtRefusals(of: permit.request.bucket.id, store: store, now: now)
            }
            if putsBack, let counted = permit.counted(beyond: 0) { accounts.putBack(counted) }
        }
        call.answer(ending, callers: &callers, turns: &turns, now: now)
    }

    // MARK: Decisions

    /// Makes room for this many decisions at once, if they are the first ones.
    package mutating func expectDecisions(_ count: Int) { callers.expectDecisions(count) }

    /// The decisions made since the last call.
    public mutating func takeDecided() -> [Decided] { callers.takeDecided() }

    /// Reuses the memory of a list that is no longer needed.
    package mutating func reuse(_ list: inout [Decided]) { callers.reuse(&list) }

    /// Reports the decisions since the last call to their buckets' watchers.
    package mutating func tellWatchers(on store: some AllowanceStore) { callers.tellWatchers(on: store) }

    /// The key that ``decideByShare(knowing:now:)`` decides next; nil if no request waits for that.
    package var nextSharedKey: (bucket: RequestedBucket, key: [UInt8])? { callers.nextSharedKey }

    /// Decides that request under `onIsolation: share`, given the replica's answer to a look at its key.
    package mutating func decideByShare(knowing account: AccountAnswer, now: ClockTime) {
        callers.decideByShare(of: &shares, knowing: account, now: now)
    }

    // MARK: Owners

    /// The reports that are due: new ones where none is in flight, and repeats of those that were not answered.
    ///
    /// `now` is read before they are sent. The bracket of an answer begins when its report was *first* sent.
    public mutating func reportsDue(store: some AllowanceStore, now: ClockTime) -> [(to: NodeID, report: Report)] {
        conversations.reportsDue(
            directory: directory, loans: &loans, callers: &callers, keys: &keys, store: store, now: now)
    }

    /// Takes an owner's answer.
    public mutating func receive(_ answer: Answer, store: some AllowanceStore, now: ClockTime) {
        for item in answer.items { keys.prefetchIdentities(near: item.id) }
        let waits: [BucketID] = take(answer.verdicts, in: answer.conversation, store: store, now: now)
        conversations.take(answer, loans: &loans, keys: keys, store: store, now: now)
        loans.confirmWaits(of: waits, store: store)
    }

    /// Takes verdicts that came between two answers.
    public mutating func receive(
        verdicts: VerdictBatch, conversation: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        let waits: [BucketID] = take(verdicts, in: conversation, store: store, now: now)
        loans.confirmWaits(of: waits, store: store)
    }

    /// Returns the buckets that have refused with a long wait.
    private mutating func take(_ batch: VerdictBatch, in id: UInt64, store: some AllowanceStore, now: ClockTime)
        -> [BucketID]
    {
        let aftermath: OwnerConversations.Aftermath = conversations.take(
            batch, in: id, loans: &loans, callers: &callers, turns: &turns, keys: &keys, store: store, now: now)
        for waiting in aftermath.repeated { route(waiting, now: now) }
        return aftermath.waits
    }

    /// Sets the process that answers for a range. Call ``follow(_:now:)`` afterwards.
    package mutating func setOwner(_ owner: NodeProcessID?, epoch: UInt64, of range: RangeID) {
        conversations.setOwner(owner, epoch: epoch, of: range)
    }

    /// Sends requests to the new owners of these ranges (one bit each), and ends conversations with processes that own
    /// nothing any more.
    package mutating func follow(_ moved: UInt64, now: ClockTime) {
        conversations.follow(moved, keys: keys, now: now)
        routeWaiting(now: now)
    }

    /// Sets how many nodes share each bucket while they cannot reach its owner (`onIsolation: share`).
    public mutating func setClusterSize(_ nodes: Int) { shares.divide(among: nodes) }

    /// Sets the cluster's drift bound, which a client learns from its node.
    public mutating func setDrift(_ drift: DriftBound) { loans.setDrift(drift) }

    // MARK: The log

    /// Whether ``serveAccounts(store:now:replica:)`` or ``takeOperations()`` has something to do.
    package var hasAccountWork: Bool { accounts.hasWork || callers.hasReadyCalls || direct.hasUnsent }

    /// Does what has become due for calls and accounts. Then ``takeOperations()`` may have new operations.
    package mutating func serveAccounts(store: some AllowanceStore, now: ClockTime, replica: Replica = { _ in nil }) {
        while accounts.hasWork || callers.hasReadyCalls {
            advanceReadyCalls(store: store, replica: replica, now: now)
            accounts.serve(direct: &direct, callers: &callers, turns: &turns, keys: &keys, store: store, now: now)
        }
    }

    /// A node's operations for the log. Each must get one outcome.
    package mutating func takeOperations() -> OutgoingOperations? {
        let ofAccounts: (first: UInt64, operations: [AccountOperation])? = accounts.takeOperations()
        guard ofAccounts != nil || direct.hasUnsent else { return nil }
        return OutgoingOperations(ofAccounts: ofAccounts, direct: direct.takeUnsent())
    }

    /// Reuses the memory of operations that are no longer needed.
    package mutating func reuse(_ taken: inout OutgoingOperations) {
        taken.recycle(accounts: &accounts, direct: &direct)
    }

    /// Whether the caller of a node's direct call has been answered without the outcome of this operation.
    package func hasGivenUp(operation number: UInt64) -> Bool { direct.isLate(number) }

    /// Takes the outcome of one of a node's operations.
    @inline(__always)
    package mutating func receive(
        _ outcome: AccountOutcome, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard number < DirectCalls.firstNumber else {
            direct.receive(
                outcome, to: number, accounts: &accounts, callers: &callers, turns: &turns, keys: &keys, store: store,
                now: now)
            accounts.noteDirectCalls(unansweredSince: direct.unansweredSince)
            if case .ended(let ended?) = outcome { settle(ended, store: store, now: now) }
            return
        }
        switch outcome {
        case .answer(let answer): receive(answer, to: number, store: store, now: now)
        case .call(let call):
            call.permits.span.forEachInPlace { receive($1, to: number + UInt64($0), store: store, now: now) }
        case .ended(let ended):
            if accounts.closeTurn(number, now: now), let ended { settle(ended, store: store, now: now) }
        case .notEnded, .undone, .progressed, .renewed, .changed, .journal, .plain, .unheard:
            preconditionFailure("no operation of an open account comes to \(outcome)")
        }
    }

    /// Takes the answer to one record. An embedded client gets only these.
    package mutating func receive(
        _ answer: AccountAnswer, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        accounts.receive(answer, to: number, callers: &callers, turns: &turns, keys: &keys, store: store, now: now)
    }

    /// Tells the watchers and the owner of a reservation or a turn that this node has ended.
    private mutating func settle(_ ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        for (i, part) in ended.reserved.parts.enumerated() {
            callers.noteUse(min(ended.actual[i], part.cost), of: part, now: now)
        }
        refundTurn(ended, store: store, now: now)
    }

    // MARK: Keys that have changed

    /// Drops the allowances and refusals that a committed request has made void.
    package mutating func forget(after request: KeyRequest, store: some AllowanceStore, now: ClockTime) {
        guard let directory, let place = directory.rules.place(ofRule: request.rule) else { return }
        let name: [UInt8] = Array(request.rule.utf8)
        let mayBeReplaced: Bool = directory.ruleIndex?.takesLimitsOfCallers(ruleNamed: request.rule) == true
        for item in request.items where item.action != .show {
            if accounts.hasLoans, let account = directory.bucket(rule: name.span.bytes, key: item.key.span.bytes) {
                forgetLoan(of: account.id, store: store, now: now)
            }
            if case .plan = item.action {
                for rate in directory.rates(ofRule: place, key: item.key) {
                    loans.returnSoon(rate, key: item.key, store: store)
                }
            }
            let isBlock: Bool = if case .block(.some) = item.action { true } else { false }
            guard item.action.resetsRate || isBlock else { continue }
            if mayBeReplaced, let ruled = directory.bucket(rule: name.span.bytes, key: item.key.span.bytes) {
                for id in keys.bucketsOfCallers(item.key, ofRule: ruled.ruleHash, in: ruled.range) {
                    conversations.forget(id, isReset: !isBlock, loans: &loans, store: store, now: now)
                }
            }
            // Under a rule with accounts, each request checks the block first, so the allowances can stay.
            if isBlock, directory.rules[place].rule.hasAccounts { continue }
            for rate in directory.rates(ofRule: place, key: item.key) {
                conversations.forget(rate.id, isReset: !isBlock, loans: &loans, store: store, now: now)
            }
        }
    }

    /// Takes an erased key off the list of busy keys. Its rule may have been deleted.
    package mutating func forget(name key: [UInt8], ofRule rule: UInt64) {
        if let directory { keys.remove(key, ofRule: rule, hash: directory.hash) }
    }

    /// Ends an account's allowance, because the account has changed.
    package mutating func forgetLoan(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        accounts.forgetLoan(of: id, keys: &keys, store: store, now: now)
    }

    /// Returns the allowances of the commands' keys, so that the log knows their counts. Returns false if an answer
    /// that is on its way may bring a new one.
    package mutating func returnLoans(for commands: [PlainCommand], store: some AllowanceStore, now: ClockTime) -> Bool
    {
        accounts.returnLoans(for: commands, keys: &keys, store: store, now: now)
    }

    /// Drops the cached refusals of a call's keys, since its tokens have come back.
    package mutating func expectTokens(of returned: [Undo.Key], store: some AllowanceStore, now: ClockTime) {
        for key in returned { accounts.forgetRefusals(of: key.account, keys: &keys, store: store, now: now) }
    }

    /// Drops the cached refusals of a reservation's keys, since its rest has come back.
    package mutating func expectRest(of ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        for (i, part) in ended.reserved.parts.enumerated() where ended.actual[i] < part.cost {
            accounts.forgetRefusals(of: part.account, keys: &keys, store: store, now: now)
            if let id = part.rate?.bucket { loans.doubtRefusals(of: id, store: store, now: now) }
        }
    }

    // MARK: Turns

    /// Takes what a client needs to give up a turn. At a node, the name is the ``Decision/turnNumber``.
    package mutating func takeTurn(named name: UInt64) -> GivenUpTurn? { turns.take(named: name) }

    /// Gives up all turns after `last`, also those of later requests. The front ends must know that already.
    package mutating func endTurns(after last: ClockTime) { turns.end(after: last) }

    /// Takes the turns whose callers have disconnected.
    package mutating func abandon(turns numbers: [UInt64]) { turns.abandon(numbers) }

    /// Gives up the abandoned turns, and the late turns of a stopping process. Returns whether there were any. `now`
    /// must be read after the front ends were told. `logTime` is the cluster's time in this node's replica.
    package mutating func giveUpTurns(logTime: Int64, store: some AllowanceStore, now: ClockTime) -> Bool {
        guard turns.haveEnded else { return false }
        let ended: [CallerTurns.Turn] = turns.takeEnded(logTime: logTime, now: now)
        for turn in ended {
            if let givenUp = turn.givenUp { giveUp(givenUp, store: store, now: now) }
            if let counted = turn.counted { accounts.putBack(counted) }
            if let attempt = turn.withdrawal {
                direct.withdraw(attempt, before: accounts.operations.nextNumber, now: now)
            }
        }
        return !ended.isEmpty
    }

    package mutating func giveUp(_ turn: GivenUpTurn, store: some AllowanceStore, now: ClockTime) {
        accounts.giveUp(turn, now: now)
        guard let rate = turn.tokens?.rate else { return }
        let ended = EndedReservation(turn: rate)
        // A node expects the rest when it applies the operation. It tells the owner at once as well, since the caller's
        // retry would overtake the log, and miss its own dead turn. An owner takes a turn back only once.
        if role.isClient {
            expectRest(of: ended, store: store, now: now)
        } else {
            refundTurn(ended, store: store, now: now)
        }
    }

    /// Sends a refund if `ended` is an owner's turn.
    private mutating func refundTurn(_ ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        guard let (refund, range) = Refund.of(ended) else { return }
        loans.settleSpent(of: refund.bucket, store: store, now: now) { conversations.settle($0, now: now) }
        route(refund.request(in: range, callers: &callers, now: now), now: now)
    }

    /// Repeats the refund of a turn whose owner may not have heard of it.
    package mutating func repeatRefunds(of ended: EndedReservation, now: ClockTime) {
        if let (refund, range) = Refund.of(ended), conversations.repeatLater(refund, in: range) {
            sendLateRefunds(now: now)
        }
    }

    private mutating func sendLateRefunds(now: ClockTime) {
        guard waitingCount < LateRefunds.maximumCount else { return }
        for (range, refund) in conversations.takeLateRefunds(now: now) {
            route(refund.request(in: range, callers: &callers, now: now), now: now)
        }
    }

    // MARK: A node's embedded clients

    /// Records the total weight of a bucket's unsatisfied clients.
    package mutating func weigh(_ id: BucketID, clients weight: Int64, now: ClockTime) {
        keys.update(id) { $0.shortfall.weigh(clients: UInt32(clamping: weight), now: now) }
    }

    /// Counts what a client spent and refused as this node's own usage. So it adds to the node's demand, and the owner
    /// hears of it.
    package mutating func noteUsage(
        of bucket: RequestedBucket, key: [UInt8], used: Int64, refused: Int64, store: some AllowanceStore,
        now: ClockTime
    ) {
        let use: AllowanceTable.Usage = keys.count(ofClient: bucket, key: key, used: used, refused: refused, now: now)
        let counted = RuleDecisions(clientTokens: UInt64(max(0, use.used)))
        store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
        conversations.report(use, in: bucket.range, now: now)
    }

    /// Lets `body` take spans out of a bucket's allowances for a client, which will settle them.
    package mutating func takeOut<Result>(
        of id: BucketID, store: some AllowanceStore, now: ClockTime, _ body: (inout AllowanceTable) -> Result
    ) -> Result {
        loans.takeOut(of: id, store: store, body) { conversations.settle($0, now: now) }
    }

    /// Passes a client's settlement on to the owner.
    package mutating func takeBack(
        _ span: SettledSpan, of bucket: RequestedBucket, key: [UInt8], epoch: UInt64, now: ClockTime
    ) {
        if let settled = loans.settled(span, of: bucket, key: key, epoch: epoch) {
            conversations.settle(settled, now: now)
        }
    }

    // MARK: In an embedded client

    /// A client talks to this node from now on, for all ranges. It repeats the requests that it sent over an earlier
    /// connection.
    ///
    /// `entropy` is a random number for this connection. This process may be a copy of another one, made from a
    /// snapshot of its memory. In the same conversation, each copy would get the same allowances and verdicts. So each
    /// connection begins a conversation that no copy can have.
    public mutating func connected(to processID: NodeProcessID, entropy: UInt64, now: ClockTime) {
        precondition(role.isClient, "only clients let a node answer for all ranges")
        conversations.reseed(entropy: entropy)
        resumeBorrowing()
        loans.changeNode()
        // Clear the owners first. That ends the earlier conversation, even one with the same process.
        for owner in [nil, processID] {
            for range in RangeID.all { conversations.setOwner(owner, epoch: 0, of: range) }
            follow(.max, now: now)
        }
    }

    /// The hashes of the rules that were answered `overloaded` since the last call.
    mutating func takeOverloadedRules() -> [UInt64] { callers.overloadedRules.takeAll() }

    /// A client's operations for its node, with the number of the first one. Each record must get one answer.
    mutating func takeAccountOperations() -> (first: UInt64, operations: [AccountOperation])? {
        accounts.takeOperations()
    }

    /// Sends the operations again that a client has sent over an earlier connection.
    package mutating func repeatAccountRequests(store: some AllowanceStore, now: ClockTime) {
        accounts.repeatRequests(callers: &callers, turns: &turns, keys: &keys, store: store, now: now)
    }

    /// Sends empty reports to `node` while the client waits for the log, or `awaitsMore` than that.
    mutating func probe(_ node: NodeProcessID?, awaitsMore: Bool, now: ClockTime) {
        conversations.probe(awaitsMore || !accounts.operations.isEmpty, node: node, now: now)
    }

    /// The time since which operations have waited without any answer; nil if none waits.
    var logSilentSince: ClockTime? { accounts.operations.unansweredSince.map { max($0, accounts.operations.heardAt) } }

    /// The call in the form that goes to the node; nil if the client decides it itself. The node takes the calls that
    /// have an idempotency key, make or end a reservation, or would move a rule to the log.
    func named(_ request: PendingRequest) -> NamedCall? {
        guard let directory else { return nil }
        guard let call = request.joint else {
            return request.idempotencyKey == nil ? nil : NamedCall(request, in: directory)
        }
        switch call.kind {
        case .end(let id, _) where reservations.contains(id): return nil
        case .renew(let id) where reservations.contains(id): return nil
        case _ where request.idempotencyKey != nil: return NamedCall(request, in: directory)
        case .acquire where call.permits.count == 1 || call.permits.allSatisfy(\.bucket.isInLog): return nil
        case .acquire, .charge, .reserve, .end, .progress, .renew, .undo: return NamedCall(request, in: directory)
        }
    }

    /// Returns the client's loans of a call's keys, and forgets their cached refusals. The node must find those tokens,
    /// and its decision may block a key or return tokens to it.
    mutating func makeWay(for request: PendingRequest, store: some AllowanceStore, now: ClockTime) {
        let permits: [JointCall.Permit] = request.joint?.permits ?? []
        for bucket in request.joint.map({ $0.refilled + permits.map(\.bucket) }) ?? [request.bucket]
        where bucket.id != .none {
            if permits.isEmpty {
                loans.doubtRefusals(of: accounts.lentRate(of: bucket.id) ?? bucket.id, store: store, now: now)
            }
            accounts.makeWay(to: bucket.id, keys: &keys, store: store, now: now)
        }
    }

    /// Keeps what the node has sent for giving up a turn. The decision follows.
    mutating func expect(_ turn: GivenUpTurn, named name: UInt64) { turns.expect(turn, named: name) }

    /// Notes the turn of a call that the node has decided.
    mutating func noteTurn(ofPassedCall number: UInt64, in decision: inout Decision, now: ClockTime) {
        turns.note(passedCall: number, to: &decision, now: now)
    }

    // MARK: Time and leaving

    /// Collects usage when due, and times out overdue requests.
    public mutating func tick(store: some AllowanceStore, collectsUsage: Bool = true, now: ClockTime) {
        if collectsUsage { collectUsage(store: store, now: now) }
        if conversations.isRetryDue(now: now) {
            routeWaiting(now: now)
            conversations.expireUnrouted(callers: &callers, now: now)
        }
        conversations.expire(timeout: requestTimeout, callers: &callers, now: now)
        direct.tick(accounts: &accounts, callers: &callers, keys: &keys, store: store, now: now)
        accounts.noteDirectCalls(unansweredSince: direct.unansweredSince)
        accounts.review(
            patience: 2 * requestTimeout, direct: direct, callers: &callers, turns: &turns, keys: &keys, store: store,
            now: now)
        callers.resumePostponedCalls()
        expireReservations(now: now)
    }

    /// Collects what this process's callers have used, and what they have given back.
    private mutating func collectUsage(store: some AllowanceStore, now: ClockTime) {
        let scaled = loans.drift.longest(now.ns)
        var usage: [AllowanceTable.Usage] = []
        var returned: [(view: AccountView, tokens: Int64)] = []
        loans.returnDue(store: store, now: now) { conversations.settle($0, now: now) }
        store.withEachTable { table in
            table.refresh(scaled: scaled)
            guard !table.isEmpty else { return }
            // This comes first, so that the records with usage are still there below.
            table.clear(4, scaled: scaled)
            if table.hasUsage { table.takeUsage(limit: Report.maximumItems, scaled: scaled) { usage.append($0) } }
            if !table.accounts.returned.isEmpty { returned += table.accounts.returned.takeAll() }
        }
        accounts.sendReturned(returned, now: now)
        conversations.report(usage, loans: &loans, keys: &keys, store: store, now: now)
    }

    /// The clock may have stopped or jumped. This drops all brackets, and everything that depends on them.
    public mutating func distrustClock(store: some AllowanceStore) {
        loans.distrustClock(store: store)
        accounts.distrustClock()
        conversations.distrustClock()
    }

    /// Returns all loans, and asks for no more, because this holder is about to leave.
    package mutating func stopBorrowing(store: some AllowanceStore, now: ClockTime) {
        accounts.stopBorrowing(now: now)
        loans.stopBorrowing(store: store, now: now) { conversations.settle($0, now: now) }
        conversations.noteDueSettlements()
    }

    mutating func resumeBorrowing() {
        accounts.resumeBorrowing()
        loans.resumeBorrowing()
    }

    /// Whether the log and the owners have heard of all turns that were given up.
    package var hasReturnedTurns: Bool {
        !turns.areEnding && !accounts.operations.concernLoans && !conversations.hasOpenRefunds
    }

    /// Whether owners have heard of all loans and turns that have ended, and no allowance is coming.
    package var hasReturnedAll: Bool {
        loans.isEmpty && !accounts.hasLoans && hasReturnedTurns && conversations.hasSettledAll
    }

    /// Whether all usage has been reported and acknowledged.
    public var hasToldAll: Bool { hasReturnedAll && conversations.hasReportedAll }

    // MARK: Inspection

    /// The number of requests that wait for an owner or for their account.
    public var waitingCount: Int {
        conversations.waitingCount + accounts.waitingCount + direct.waitingCount + callers.waitingCount
    }

    /// The number of requests that wait for the log.
    package var waitingForLog: Int { accounts.waitingCount + direct.waitingCount }

    /// The number of those that wait for an owner which seems to be alive. The others only wait for a failover.
    package func waitingForLiveOwners(now: ClockTime) -> Int {
        conversations.waitingCount(atOwnersHeardSince: now + -requestTimeout / 2)
    }

    public var counters: Counters {
        var counters: Counters = callers.counters
        (counters.reports, counters.repeats) = conversations.sent
        (counters.allowances, counters.lostAllowances) = (loans.installedCount, loans.lostCount)
        return counters
    }

    /// Decision counts by rule. They include verdicts, `onIsolation`, and this node's decisions for its clients.
    package var decisions: DecisionCounts {
        _read { yield callers.decisions }
        _modify { yield &callers.decisions }
    }

    package var drift: DriftBound { loans.drift }

    /// The time since which reports have gone unanswered; nil if no answer is pending.
    public var unansweredSince: ClockTime? { conversations.unansweredSince }

    /// Whether any account has an allowance here.
    package var hasAccountLoans: Bool { accounts.hasLoans }

    /// Whether this node has been cut off from the range's owner for longer than a failover takes.
    public func isIsolated(_ range: RangeID, now: ClockTime) -> Bool { conversations.isIsolated(range, now: now) }

    /// False once the log has left a request unanswered for longer than a failover takes.
    package func reachesLog(now: ClockTime) -> Bool {
        accounts.operations.reachesLog(now: now) && direct.reachesLog(now: now)
    }

    /// The bracket of a range's newest known epoch; nil if none is known.
    package func bracket(of range: RangeID) -> Bracket? { loans.bracket(of: range) }

    /// The identity of a bucket's key; nil in an embedded client, whose node finds it.
    package func identity(of bucket: borrowing RequestedBucket, key: borrowing KeyBytes) -> KeyIdentity? {
        role.isClient ? nil : directory?.identityWithPlan(of: bucket, key: key)
    }

    /// This holder's weight for a bucket, as its reports state it.
    func weight(of id: BucketID, now: ClockTime) -> UInt32 { keys.weight(of: id, as: role, now: now) }

    /// Makes later calls for this bucket faster.
    package func prefetch(_ id: BucketID) { keys.prefetch(id) }

    /// The busiest keys whose buckets match. Up to `refused` of them are those with the most refusals.
    package mutating func hotKeys(
        _ count: Int, refused: Int = 0, now: ClockTime, where matches: (RequestedBucket) -> Bool
    ) -> [(bucket: RequestedBucket, key: [UInt8], tokens: Int64, admittedPerSecond: Double, refusedPerSecond: Double)] {
        keys.busiest(count, refused: refused, now: now, where: matches).map {
            (
                $0.bucket, $0.key.array, $0.traffic.tokens(of: $0.bucket, now: now), $0.traffic.admittedPerSecond,
                $0.traffic.refusedPerSecond
            )
        }
    }

    /// The tokens of a key that were admitted and the requests that were refused in the last second.
    package mutating func rates(of id: BucketID, now: ClockTime) -> (admitted: Double, refused: Double) {
        keys.refresh(id, now: now).map { ($0.traffic.admittedPerSecond, $0.traffic.refusedPerSecond) } ?? (0, 0)
    }

    /// Calls `body` for each key that it remembers, with the tokens that the last verdict implies.
    package func forEachKey(now: ClockTime, _ body: (RequestedBucket, _ key: [UInt8], _ tokens: Int64) -> Void) {
        keys.forEachEntry { body($0.bucket, $0.key.array, $0.traffic.tokens(of: $0.bucket, now: now)) }
    }
}

extension PermitProgress {
    /// Ends a permit of a reservation that was kept here: returns the rest, and tells the watchers what was used.
    fileprivate func settle(used: Int64, accounts: inout OpenAccounts, callers: inout Callers, now: ClockTime) {
        if let rest = counted(beyond: used) { accounts.putBack(rest) }
        callers.noteUse(used, of: self, now: now)
    }
}
