import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// Requests to accounts that the table could not decide, on their way to the log and back, and the loans that come with
/// the answers (design, section 10).
///
/// A key that spends 400 tokens a second here borrows 100. The holder renews the loan when half of its tokens or of its
/// life are gone (docs/internals/log.md, "Loans").
struct OpenAccounts: ~Copyable {
    private typealias Asked = LogOperations.Asked

    private let role: Holder.Role
    /// This holder's name in the log, which shares a busy key among its holders. It is never 0.
    private let borrower: UInt64
    private var directory: RuleDirectory?
    private var open = WorkTable<BucketID, OpenAccount>()
    private var recent = RecentDemand()
    /// Accounts that may have something to do. Some are listed twice.
    private var due: [BucketID] = []
    private(set) var operations: LogOperations
    private var spareViews = SpareObjects<AccountView>()
    /// Tokens that were counted for calls that have not passed.
    private var unused: [AccountResult] = []
    /// The number of requests that wait in a queue or for an operation.
    private(set) var waitingCount: Int = 0
    private var loanCount: Int = 0
    /// Whether the holder asks for allowances. It stops asking before it leaves.
    private var borrows: Bool = true
    private var nextReview = ClockTime(ns: .min)

    /// The maximum number of accounts with an allowance.
    private static let maximumLoans: Int = 8_192
    /// How often allowances and waiting requests are looked at, in nanoseconds.
    private static let reviewInterval: Int64 = 20_000_000
    /// An allowance that was not used for so long goes back.
    private static let idleTime: Int64 = 250_000_000

    init(role: Holder.Role, borrower: UInt64, isolationAfter: Int64) {
        (self.role, self.borrower) = (role, borrower)
        operations = LogOperations(isolationAfter: isolationAfter)
    }

    mutating func follow(_ directory: RuleDirectory?) { self.directory = directory }

    // MARK: Requests

    /// Puts a request into its account's queue.
    mutating func submit(_ waiting: WaitingRequest, callers: inout Callers, now: ClockTime) {
        guard let id = openAccount(for: waiting, callers: &callers, now: now) else { return }
        open[known: id].enqueue(waiting)
        if due.last != id { due.append(id) }
    }

    /// Returns a request's account. If the log cannot be asked, it decides the request and returns nil.
    private mutating func openAccount(for waiting: WaitingRequest, callers: inout Callers, now: ClockTime) -> BucketID?
    {
        if let id = directory?.account(of: waiting.request.bucket, key: waiting.request.key).id,
            operations.reachesLog(now: now)
        {
            let at: Int = place(of: id, key: waiting.request.keyBytes, now: now)
            if waiting.step?.kind ?? .read == .read || waiting.request.bucket.isInLog {
                open[at: at].noteDemand(requests: 1, tokens: 0, now: now)
            }
            waitingCount += 1
            return id
        }
        if directory == nil { callers.fail(waiting, .starting) } else { callers.decideAlone(waiting) }
        return nil
    }

    /// Opens an account, unless it is open.
    @inline(__always)
    private mutating func place(of id: BucketID, key: @autoclosure () -> KeyBytes, now: ClockTime) -> Int {
        open.place(of: id) ?? open.insert(OpenAccount(key: key(), demand: recent.demand(of: id, now: now)), as: id)
    }

    /// Closes an account that has nothing left to do.
    private mutating func closeIfIdle(_ id: BucketID) {
        guard let at = open.place(of: id), open[at: at].isIdle else { return }
        recent.keep(open[at: at].demand, of: id)
        open.removeValue(forKey: id)
    }

    /// Whether ``serve(direct:callers:turns:keys:store:now:)`` has something to do.
    var hasWork: Bool { !due.isEmpty || !unused.isEmpty }

    /// Returns unused tokens, and decides the queued requests from allowances or sends them to the log.
    mutating func serve(
        direct: inout DirectCalls, callers: inout Callers, turns: inout CallerTurns, keys: inout HotKeys,
        store: some AllowanceStore,
        now: ClockTime
    ) {
        sendUnused(store: store, now: now)
        var ids: [BucketID] = due.takeAll()
        for i in ids.indices {
            serve(ids[i], direct: &direct, callers: &callers, turns: &turns, keys: &keys, store: store, now: now)
            closeIfIdle(ids[i])
        }
        due.reuse(&ids)
    }

    private mutating func serve(
        _ id: BucketID, direct: inout DirectCalls, callers: inout Callers, turns: inout CallerTurns,
        keys: inout HotKeys,
        store: some AllowanceStore, now: ClockTime
    ) {
        guard let at = open.place(of: id), open[at: at].hasRequestsToServe, !direct.isAhead(of: id) else { return }
        let queue: ShortList<WaitingRequest> = open[at: at].takeQueue()
        var next: Int = 0
        while hasLoan(of: id), next < queue.count, let result = spend(for: queue[next], from: store, now: now) {
            take(result, for: queue[next], callers: &callers, turns: &turns, keys: &keys, now: now)
            next += 1
        }
        waitingCount -= next
        guard next < queue.count else { return }
        guard !open[at: at].isInRound else {
            return open[at: at].requeue(next == 0 ? queue : ShortList(queue[next...]))
        }
        returnAll(of: id, keys: &keys, store: store, now: now)
        while next < queue.count {
            guard !queue[next].isDirect else {
                let isBusy: Bool = open[at: at].demand.isBusy
                direct.release(queue[next], to: id, isBusy: isBusy, before: operations.nextNumber, now: now)
                waitingCount -= 1
                next += 1
                continue
            }
            var end: Int = next + 1
            while end < queue.count, queue[next].isLike(queue[end]) { end += 1 }
            let group: ShortList<WaitingRequest> = end - next == queue.count ? queue : ShortList(queue[next..<end])
            ask(id, about: queue[next].request.bucket, group, borrows: end == queue.count, now: now)
            next = end
        }
    }

    /// Decides a request from its account's allowance. Returns nil if the log must decide.
    private mutating func spend(for waiting: WaitingRequest, from store: some AllowanceStore, now: ClockTime)
        -> AccountResult?
    {
        let request: PendingRequest = waiting.request
        guard request.purpose == .take, request.cost > 0, request.bucket.mayBeLent, !waiting.isDirect else {
            return nil
        }
        var bucket: RequestedBucket = request.bucket
        bucket.maximumWait = request.maximumWait
        let finding: AccountAllowances.Finding = store.withTable(for: request.bucket.id) {
            $0.accounts.take(request.cost, of: bucket, takes: !waiting.isRead, now: now)
        }
        switch finding {
        case .taken(let view, let spent):
            return AccountResult(view: view, spent: spent - request.cost, tokens: request.cost, isLent: true)
        case .refused(let view, let spent, let isOverRate):
            return AccountResult(view: view, spent: spent, isRefused: true, isOverRate: isOverRate, isLent: true)
        case .short(let view, let spent) where waiting.isRead && view.remaining(after: spent) >= request.cost:
            open[known: request.bucket.id].noteUseOfLoan(now: now)
            return AccountResult(view: view, spent: spent)
        case .short, .unknown: return nil
        }
    }

    /// Sends a group of equal requests to the log; with none, it only renews the allowance.
    private mutating func ask(
        _ id: BucketID, about bucket: RequestedBucket, _ requests: ShortList<WaitingRequest>, borrows: Bool,
        now: ClockTime
    ) {
        let (request, asked) = question(to: id, about: bucket, requests, borrows: borrows, isOfCall: false, now: now)
        operations.send(.request(request), asked)
    }

    /// What the log is asked about a group of equal requests, and who waits for its answer.
    @inline(__always)
    private mutating func question(
        to id: BucketID, about bucket: RequestedBucket, _ requests: ShortList<WaitingRequest>, borrows: Bool,
        isOfCall: Bool, now: ClockTime
    ) -> (AccountRequest, Asked) {
        let at: Int = open.place(of: id)!
        let key: KeyBytes = open[at: at].key
        var request = AccountRequest(
            account: id, limits: bucket.limits(key: key, in: directory), cost: 0, count: UInt32(requests.count))
        if bucket.ruleHash != 0 { request.key = key }
        if bucket.isInLog { request.terms = terms(of: requests.first, to: bucket, isBusy: open[at: at].demand.isBusy) }
        var mayBorrow: Bool = borrows && hasRoomForLoan(of: id, bucket)
        if !requests.isEmpty {
            let first: WaitingRequest = requests[0]
            if !first.isRead { (request.purpose, request.cost) = (first.request.purpose, first.request.cost) }
            (request.mayDrain, request.needsLog) = (first.request.isDemand, isOfCall)
            // A look has numbers of its own, and a reset must leave the key unused.
            mayBorrow = mayBorrow && first.request.cost > 0 && first.request.purpose != .giveBack
        }
        if mayBorrow { request.want = open[at: at].demand.want }
        open[at: at].noteAsked(requests: requests.count, isOfCall: isOfCall, borrows: request.want > 0)
        let asked = Asked(
            account: bucket, requests: requests, concernsLoan: request.want > 0, since: now,
            isOfCall: isOfCall)
        return (request, asked)
    }

    /// What the log needs to decide a request whole.
    private func terms(of waiting: WaitingRequest?, to bucket: RequestedBucket, isBusy: Bool) -> CallTerms {
        let wait: Int64? = waiting?.request.purpose == .take ? waiting?.request.maximumWait : nil
        var terms = CallTerms(of: bucket, need: waiting?.need ?? .required, wait: wait ?? 0)
        if isBusy { terms.borrower = borrower }
        if isBusy, case .client(let weight) = role { terms.weight = UInt8(clamping: weight) }
        return terms
    }

    /// The operations for the log, with the number of the first one. Each must get one answer.
    mutating func takeOperations() -> (first: UInt64, operations: [AccountOperation])? {
        if role.isClient { operations.dropLateUnsent { open[known: $0].noteEmptiedOperation() } }
        return operations.takeUnsent()
    }

    /// Reuses the memory of a list that is no longer needed.
    mutating func reuse(_ list: inout [AccountOperation]) { operations.reuse(&list) }

    // MARK: Calls of several steps

    /// Finds the plans and blocks of a call's permits at the owners.
    mutating func read(for call: OpenCall, replica: Holder.Replica, callers: inout Callers, now: ClockTime) {
        for i in call.permits.indices where call.permits[i].needsRead {
            if let view = read(call.permits[i].request, from: replica, now: now) {
                call.take(read: AccountResult(view: view, spent: 0), for: i)
            } else {
                submit(call.step(.read, i, callers: &callers), callers: &callers, now: now)
            }
        }
    }

    /// Has the log count a call's permits.
    mutating func count(
        _ call: OpenCall, callers: inout Callers, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        let steps: [WaitingRequest] = call.countSteps(callers: &callers)
        guard now < call.waiting.deadline || steps.isEmpty else {
            for late in steps { callers.decideAlone(late, cause: .timeout) }
            return
        }
        guard steps.count > 1 else {
            for only in steps { submit(only, callers: &callers, now: now) }
            return
        }
        let (logged, asked) = question(together: steps, callers: &callers, keys: &keys, store: store, now: now)
        if !asked.isEmpty { operations.send(logged, asked) }
    }

    /// What the log is asked about the permits of a call, and who waits for the answer to each.
    private mutating func question(
        together steps: [WaitingRequest], callers: inout Callers, keys: inout HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) -> (LoggedCall, [Asked]) {
        let ids: [BucketID?] = steps.map { openAccount(for: $0, callers: &callers, now: now) }
        // Allowances decide a call only if all its permits have one.
        let borrows: Bool =
            Set(ids).count == ids.count && ids.allSatisfy { $0.map { open[known: $0].demand.isBusy } == true }
        for case (let id?, let step) in zip(ids, steps)
        where !step.request.isDemand || !store.hasLentTokens(for: step.request, now: now) {
            returnAll(of: id, keys: &keys, store: store, now: now)
        }
        var (call, all): (LoggedCall, [Asked]) = (LoggedCall([]), [])
        call.permits.reserveCapacity(steps.count)
        all.reserveCapacity(steps.count)
        for case (let id?, let step) in zip(ids, steps) {
            let lacksLoan: Bool = !hasLoan(of: id) && !open[known: id].isBorrowing
            let (permit, asked) = question(
                to: id, about: step.request.bucket, [step], borrows: borrows && lacksLoan && step.request.isDemand,
                isOfCall: true, now: now)
            call.permits.append(permit)
            all.append(asked)
        }
        return (call, all)
    }

    // MARK: Direct calls

    func isOpen(_ id: BucketID) -> Bool { !open.isEmpty && open.place(of: id) != nil }

    /// Returns all that this holder has of an account before a direct call leaves, and says whether the key is busy
    /// here. A call that `isRequest` adds to that.
    mutating func clearWay(
        to id: BucketID, isRequest: Bool, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) -> Bool {
        if !unused.isEmpty { sendUnused(store: store, now: now) }
        returnAll(of: id, keys: &keys, store: store, now: now)
        if let at = open.place(of: id) {
            if isRequest { open[at: at].noteDemand(requests: 1, tokens: 0, now: now) }
            due.append(id)
            return open[at: at].demand.isBusy
        }
        var demand: AccountDemand = recent.demand(of: id, now: now)
        if isRequest {
            demand.add(requests: 1, tokens: 0, now: now)
            recent.keep(demand, of: id)
        }
        return demand.isBusy
    }

    /// Lets a direct call wait behind the earlier requests for its key.
    mutating func enqueue(direct call: WaitingRequest, at id: BucketID, key: KeyBytes, now: ClockTime) {
        open[at: place(of: id, key: key, now: now)].enqueue(call)
        waitingCount += 1
        if due.last != id { due.append(id) }
    }

    /// Lets a direct call that the log has postponed wait ahead of the later requests for its key.
    mutating func repeatLater(direct call: WaitingRequest, at id: BucketID, key: KeyBytes, now: ClockTime) {
        open[at: place(of: id, key: key, now: now)].repeatLater(CollectionOfOne(call))
        waitingCount += 1
    }

    /// Goes on with an account after a direct call's answer, which has outdated its allowance.
    mutating func resume(_ id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        guard isOpen(id) else { return }
        endLoan(of: id, keys: &keys, store: store, now: now)
        due.append(id)
    }

    mutating func noteDirectCalls(unansweredSince: ClockTime?) {
        operations.noteDirectCalls(unansweredSince: unansweredSince)
    }

    // MARK: Turns

    mutating func giveUp(_ turn: GivenUpTurn, now: ClockTime) {
        operations.send(.giveUp(turn), Asked(concernsLoan: true, since: now))
    }

    /// Takes the log's answer about a turn that was given up. Returns false if nobody has waited for it.
    mutating func closeTurn(_ number: UInt64, now: ClockTime) -> Bool { operations.answered(number, now: now) != nil }

    // MARK: The replica

    // A rule with plans and no quotas stays at the owners. A node finds a quiet key's plan and block in its own
    // replica.

    /// Reads a quiet account from the node's replica, without opening it. Nil if the read must go through the queue.
    private mutating func read(_ request: PendingRequest, from replica: Holder.Replica, now: ClockTime) -> AccountView?
    {
        let bucket: RequestedBucket = request.bucket
        guard let policy = directory?.policy(of: bucket),
            let (answer, demand) = look(at: request, in: replica, now: now)
        else { return nil }
        recent.keep(demand, of: bucket.id)
        return directory?.view(
            of: bucket, asked: bucket, key: request.keyBytes, policy, answer, spares: &spareViews, now: now)
    }

    /// The token bucket of a request's plan, if that bucket's decision is all that the caller needs.
    mutating func rateAlone(for request: PendingRequest, by replica: Holder.Replica, now: ClockTime) -> RequestedBucket?
    {
        guard directory?.policy(of: request.bucket)?.periods.isEmpty == true,
            let (answer, demand) = look(at: request, in: replica, now: now), answer.blockedUntil == 0,
            answer.windows.isEmpty,
            var rate = directory?.rate(of: request.bucket, key: request.keyBytes, plan: answer.plan)?.with(
                request.bucket.priority),
            rate.time(of: request.cost) != nil
        else { return nil }
        recent.keep(demand, of: request.bucket.id)
        rate.maximumWait = 0
        return rate
    }

    /// What the replica says of a quiet account, and the account's demand with this request.
    @inline(__always)
    private mutating func look(at request: PendingRequest, in replica: Holder.Replica, now: ClockTime)
        -> (AccountAnswer, AccountDemand)?
    {
        let (bucket, key): (RequestedBucket, KeyBytes) = (request.bucket, request.keyBytes)
        guard !role.isClient, bucket.isAccount, operations.reachesLog(now: now), open.place(of: bucket.id) == nil
        else { return nil }
        var demand: AccountDemand = recent.demand(of: bucket.id, now: now)
        demand.add(requests: 1, tokens: 0, now: now)
        var read = AccountRequest(account: bucket.id, limits: bucket.limits(key: key, in: directory), cost: 0, count: 1)
        read.key = key
        guard !demand.isBusy, let answer = replica(&read), answer.admitted > 0 else { return nil }
        return (answer, demand)
    }

    // MARK: Answers

    /// Takes the answer to an operation. If the operation was given up, the answer is ignored, which only loses tokens.
    mutating func receive(
        _ answer: AccountAnswer, to number: UInt64, callers: inout Callers, turns: inout CallerTurns,
        keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        guard let asked = operations.answered(number, now: now), let bucket = asked.account, let directory else {
            return
        }
        var waiting: Slice<ShortList<WaitingRequest>> { asked.requests.dropFirst(asked.timedOut) }
        let account: RequestedBucket = directory.account(of: bucket, key: asked.requests[0].request.key)
        let at: Int = open.place(of: account.id)!
        open[at: at].noteAnswered(requests: asked.requests.count, isOfCall: asked.isOfCall, borrows: asked.concernsLoan)
        due.append(account.id)
        guard answer.result != .postponed || asked.isOfCall else { return open[at: at].repeatLater(waiting) }
        waitingCount -= asked.requests.count - asked.timedOut
        guard answer.result != .withheld, answer.result != .postponed else {
            // The answers to its other permits say whether a call has failed.
            for request in waiting { callers.postpone(request) }
            return
        }
        let policy: AccountPolicy? = directory.policy(of: account)
        if let cause = answer.result.failure ?? (policy == nil && !account.isOfCaller ? .starting : nil) {
            for request in waiting { callers.fail(request, cause) }
            return
        }
        let view: AccountView = directory.view(
            of: account, asked: bucket, key: open[at: at].key, policy, answer, spares: &spareViews, now: now)
        let hasTokens: Bool = hasLoans && discountOwnLoan(in: view) && asked.isOfCall
        decide(asked, by: view, besideLoan: hasTokens, callers: &callers, turns: &turns, keys: &keys, now: now)
        // If the allowance had enough tokens for this permit of a call, it was not returned, and stays.
        let keepsLoan: Bool = asked.isOfCall && answer.lent == 0 && answer.admitted > 0 && hasLoan(of: account.id)
        if bucket.mayBeLent, !keepsLoan { beginLoan(view, asked, keys: &keys, store: store, now: now) }
        spareViews.add(view)
        for request in asked.requests { callers.retire(request) }
    }

    /// An answer counts this holder's own loan as borrowed, but the holder knows what has become of it. Returns whether
    /// it has a loan with tokens.
    func discountOwnLoan(in view: AccountView) -> Bool {
        guard let at = open.place(of: view.account.id), let own = open[at: at].loan else { return false }
        if own.isInWindows(of: view.answer) { view.discount(borrowed: own.view.answer.lent) }
        return own.view.answer.lent > 0
    }

    private mutating func decide(
        _ asked: Asked, by view: AccountView, besideLoan: Bool, callers: inout Callers, turns: inout CallerTurns,
        keys: inout HotKeys, now: ClockTime
    ) {
        var spent: Int64 = 0
        for k in asked.requests.indices {
            let waiting: WaitingRequest = asked.requests[k]
            let tokens: Int64 =
                asked.requests.count == 1 ? view.answer.counted : min(waiting.request.cost, view.answer.counted - spent)
            let isAdmitted: Bool = k < view.answer.admitted
            let before: Int64 = spent
            if k == view.answer.admitted { view.noteRefusal(of: waiting.request.cost, after: before) }
            spent += tokens
            if k >= asked.timedOut {
                var result = AccountResult(view: view, spent: before, tokens: tokens, isRefused: !isAdmitted)
                (result.isOverRate, result.metOwnLoan) = (view.answer.rate?.isShort == true, besideLoan)
                take(result, for: waiting, callers: &callers, turns: &turns, keys: &keys, now: now)
            } else if isAdmitted, tokens > 0, waiting.request.purpose == .take, !waiting.passesAlone {
                // The caller has timed out, so the tokens go back.
                unused.append(AccountResult(view: view, spent: before, tokens: tokens))
            }
        }
    }

    /// Passes on what an account has said about a request.
    private mutating func take(
        _ result: AccountResult, for waiting: WaitingRequest, callers: inout Callers, turns: inout CallerTurns,
        keys: inout HotKeys, now: ClockTime
    ) {
        if let step = waiting.step {
            step.call?.take(result, for: step, request: waiting.request, now: now)
            return callers.answered(step)
        }
        noteTraffic(of: result, waiting.request, keys: &keys, now: now)
        callers.decide(waiting, result.decision(about: waiting.request, now: now))
        callers.amendLastDecision { turns.note(result, of: waiting.request, to: &$0, now: now) }
    }

    /// Counts a decision of the log, for the size of allowances and for the list of busy keys.
    mutating func noteTraffic(of result: AccountResult, _ request: PendingRequest, keys: inout HotKeys, now: ClockTime)
    {
        guard !result.isLent else { return }
        if result.isRefused { return keys.count(result.view, key: request.keyBytes, admitted: 0, refused: 1, now: now) }
        guard request.purpose != .giveBack, result.tokens > 0 else { return }
        if request.isDemand {
            if let at = open.place(of: result.view.account.id) {
                open[at: at].noteDemand(requests: 0, tokens: result.tokens, now: now)
            } else {
                recent.noteAdmitted(result.tokens, of: result.view.account.id, now: now)
            }
        }
        keys.count(result.view, key: request.keyBytes, admitted: result.tokens, refused: 0, now: now)
    }

    // MARK: Loans

    /// Whether any account has an allowance here.
    var hasLoans: Bool { loanCount > 0 }

    private func hasLoan(of id: BucketID) -> Bool {
        loanCount > 0 && open.place(of: id).map { open[at: $0].loan != nil } == true
    }

    private func hasRoomForLoan(of id: BucketID, _ bucket: RequestedBucket) -> Bool {
        borrows && bucket.mayBeLent && (loanCount < OpenAccounts.maximumLoans || hasLoan(of: id))
    }

    /// The rate at an owner that goes with an account's allowance.
    func lentRate(of id: BucketID) -> BucketID? { open[id]?.loan?.view.rate?.id }

    /// Asks for no more loans, and returns all with the next review.
    mutating func stopBorrowing(now: ClockTime) {
        if borrows { nextReview = now }
        borrows = false
    }

    mutating func resumeBorrowing() { borrows = true }

    /// Puts an answer into the table if its account is busy, in place of the last one.
    private mutating func beginLoan(
        _ view: AccountView, _ asked: Asked, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        let id: BucketID = view.account.id
        var answer: AccountAnswer { view.answer }
        // Count the loan's life from when this process asked. The log counts from later, so the holder stops first.
        let until: ClockTime = asked.since + answer.life
        let isTake: Bool =
            asked.requests.isEmpty
            || asked.requests[0].request.cost > 0 && asked.requests[0].request.purpose != .giveBack
        guard isTake, now < until, asked.mayLend, asked.timedOut == 0, !open[known: id].isInRound,
            open[known: id].demand.isBusy, hasRoomForLoan(of: id, view.account)
        else {
            endLoan(of: id, keys: &keys, store: store, now: now)
            if answer.lent > 0 { sendReturned([(view, answer.lent)], now: now) }
            return
        }
        // The answer counts all of the last allowance as used, although its rest is only now on its way back.
        let isSameWindow: Bool = open[known: id].loan?.isInWindows(of: answer) == true
        let old: AccountAllowances.Allowance? = store.withTable(for: id) { table in
            let rest: Int64 = isSameWindow ? table.accounts.byAccount[id]?.tokens ?? 0 : 0
            let new = AccountAllowances.Allowance(
                view: view, until: until, tokens: answer.lent, spent: answer.counted - rest)
            return table.accounts.replace(new)
        }
        let usedAt: ClockTime = asked.requests.isEmpty ? open[known: id].loan?.usedAt ?? now : now
        if let old { settle(old, keys: &keys, now: now) }
        open[known: id].begin(OpenAccount.Loan(view: view, renewAt: asked.since + answer.life / 2, usedAt: usedAt))
        loanCount += 1
    }

    /// Takes an account's allowance out of the table, and returns its rest.
    private mutating func endLoan(of id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        guard hasLoan(of: id), let old = store.withTable(for: id, { $0.accounts.byAccount.removeValue(forKey: id) })
        else { return }
        settle(old, keys: &keys, now: now)
    }

    private mutating func settle(_ allowance: AccountAllowances.Allowance, keys: inout HotKeys, now: ClockTime) {
        note(allowance, keys: &keys, now: now)
        open[known: allowance.view.account.id].endLoan()
        loanCount -= 1
        sendReturned([(allowance.view, allowance.tokens)], now: now)
    }

    /// Counts what an allowance has decided since the last look.
    private mutating func note(_ allowance: AccountAllowances.Allowance, keys: inout HotKeys, now: ClockTime) {
        let (id, admitted, refused) = (allowance.view.account.id, allowance.admitted, allowance.refused)
        open[known: id].noteDemand(requests: (Amount(admitted) + refused).value, tokens: admitted, now: now)
        if admitted > 0 || refused > 0 { open[known: id].noteUseOfLoan(now: now) }
        keys.count(allowance.view, key: open[known: id].key, admitted: admitted, refused: refused, now: now)
    }

    /// Returns all that this holder has left of an account. Otherwise the log might refuse requests that fit.
    private mutating func returnAll(of id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        endLoan(of: id, keys: &keys, store: store, now: now)
        sendReturned(store.withTable(for: id) { $0.accounts.returned.takeAll() }, now: now)
    }

    /// The same before a call that a client passes to its node.
    mutating func makeWay(to id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        guard open.place(of: id) != nil else { return }
        returnAll(of: id, keys: &keys, store: store, now: now)
        due.append(id)
    }

    /// Ends an account's allowance, because the account has changed.
    mutating func forgetLoan(of id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        endLoan(of: id, keys: &keys, store: store, now: now)
        closeIfIdle(id)
    }

    /// Ends an account's allowance if it has no tokens, and so only refuses.
    mutating func forgetRefusals(of id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        if open[id]?.loan?.view.answer.lent == 0 { forgetLoan(of: id, keys: &keys, store: store, now: now) }
    }

    /// Returns the allowances of the commands' keys. Returns false if an answer that is on its way may bring a new one.
    mutating func returnLoans(
        for commands: [PlainCommand], keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) -> Bool {
        guard !open.isEmpty else { return true }
        for command in commands { forgetLoan(of: command.key, keys: &keys, store: store, now: now) }
        return commands.allSatisfy { open[$0.key]?.awaitsAnswers != true }
    }

    // MARK: Returning tokens

    /// Sends tokens back to the log.
    mutating func sendReturned(_ returned: [(view: AccountView, tokens: Int64)], now: ClockTime) {
        for (view, tokens) in returned {
            guard let rest = view.returning(tokens) else { continue }
            operations.send(.putBack(rest), Asked(concernsLoan: true, since: now))
        }
    }

    /// Returns tokens that were counted for a call that has not used them.
    mutating func putBack(_ counted: AccountResult) { unused.append(counted) }

    private mutating func sendUnused(store: some AllowanceStore, now: ClockTime) {
        for unused in unused.takeAll() {
            // Credits go back directly. The table would add up several calls, and forget which were paid with credits.
            if let undoing = unused.undoing, unused.view.answer.particulars?.contains(where: { $0.credits > 0 }) == true
            {
                operations.send(.putBack(undoing), Asked(concernsLoan: true, since: now))
                continue
            }
            let returned = store.withTable(for: unused.view.account.id) { table in
                table.accounts.putBack(unused.tokens, of: unused.view)
                return table.accounts.returned.takeAll()
            }
            sendReturned(returned, now: now)
        }
    }

    // MARK: Time

    /// Renews and returns allowances, repeats requests, and times them out. A client also gives up the operations that
    /// its node has left unanswered for longer than `patience`.
    mutating func review(
        patience: Int64, direct: borrowing DirectCalls, callers: inout Callers, turns: inout CallerTurns,
        keys: inout HotKeys,
        store: some AllowanceStore, now: ClockTime
    ) {
        guard !open.isEmpty || !operations.isEmpty, now >= nextReview else { return }
        nextReview = now + OpenAccounts.reviewInterval
        operations.expire(now: now) { late in
            waitingCount -= 1
            callers.decideAlone(late, cause: .timeout)
        }
        for number in role.isClient ? operations.lostNumbers(after: patience, now: now) : [] {
            receive(
                AccountAnswer(.undecided(.timeout)), to: number, callers: &callers, turns: &turns, keys: &keys,
                store: store,
                now: now)
        }
        for id in open.keys(where: { $0.needsReview(now: now) }).sorted() {
            for late in open[known: id].review(isAhead: direct.isAhead(of: id), now: now) {
                waitingCount -= 1
                callers.decideAlone(late, cause: .timeout)
            }
            if open[known: id].loan != nil { reviewLoan(of: id, keys: &keys, store: store, now: now) }
            due.append(id)
        }
    }

    private mutating func reviewLoan(of id: BucketID, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime) {
        let allowance: AccountAllowances.Allowance = store.withTable(for: id) { table in
            let at: Int = table.accounts.byAccount.place(of: id)!
            defer { (table.accounts.byAccount[at: at].admitted, table.accounts.byAccount[at: at].refused) = (0, 0) }
            return table.accounts.byAccount[at: at]
        }
        note(allowance, keys: &keys, now: now)
        if !borrows { return endLoan(of: id, keys: &keys, store: store, now: now) }
        guard !open[known: id].isInRound, let loan = open[known: id].loan else { return }
        if now >= allowance.until || now - loan.usedAt > OpenAccounts.idleTime {
            return endLoan(of: id, keys: &keys, store: store, now: now)
        }
        guard now >= loan.renewAt || allowance.tokens < loan.view.answer.lent / 2 else { return }
        ask(id, about: loan.view.account, [], borrows: true, now: now)
    }

    /// Sends again what a client has sent over an earlier connection. Taking tokens twice is safe, but putting them
    /// back twice is not.
    mutating func repeatRequests(
        callers: inout Callers, turns: inout CallerTurns, keys: inout HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) {
        for number in operations.sentNumbers {
            receive(
                AccountAnswer(.postponed), to: number, callers: &callers, turns: &turns, keys: &keys, store: store,
                now: now)
        }
        nextReview = now
    }

    /// The clock may have stopped, so the answers that are on their way must bring no allowance.
    mutating func distrustClock() { operations.distrustClock() }
}

extension AllowanceStore {
    /// Whether an allowance has the tokens of a request to an account.
    fileprivate func hasLentTokens(for request: PendingRequest, now: ClockTime) -> Bool {
        withTable(for: request.bucket.id) { table in
            table.accounts.byAccount[request.bucket.id].map { now < $0.until && $0.tokens >= request.cost } ?? false
        }
    }
}
