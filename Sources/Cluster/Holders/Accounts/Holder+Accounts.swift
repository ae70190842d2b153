package import Accounts
import Basics
package import LimiterCore

// Requests to accounts that the table could not decide, on their way to the log and back (design, section 10).

extension Holder {
    /// Puts a request into its account's queue.
    mutating func submitToAccount(_ waiting: Waiting, now: ClockTime) {
        guard let id = openAccount(for: waiting, now: now) else { return }
        accounts.open[id]!.queue.append(waiting)
        if accounts.due.last != id { accounts.due.append(id) }
    }

    /// Returns a request's account. If the log cannot be asked, it decides the request and returns nil.
    mutating func openAccount(for waiting: Waiting, now: ClockTime) -> BucketID? {
        let request: PendingRequest = waiting.request
        if let id = directory?.account(of: request.bucket, key: request.key).id, reachesLog(now: now) {
            accounts.begin(id, key: request.key, now: now)
            if waiting.step?.kind ?? .read == .read, !waiting.hasID {
                accounts.open[id]!.demand.add(requests: 1, tokens: 0, now: now)
            }
            accounts.waitingCount += 1
            return id
        }
        if directory == nil { fail(waiting, .starting, now: now) } else { decideAlone(waiting, now: now) }
        return nil
    }

    func reachesLog(now: ClockTime) -> Bool { now - (accounts.unansweredSince ?? now) <= isolationAfter }

    /// Whether ``serveAccounts(store:now:)`` has something to do.
    package var hasAccountWork: Bool { !accounts.due.isEmpty || !accounts.unused.isEmpty || !calls.ready.isEmpty }

    /// Does what has become due for calls and accounts. Then ``takeAccountOperations()`` may have new operations.
    package mutating func serveAccounts(store: some AllowanceStore, now: ClockTime) {
        while hasAccountWork {
            for call in calls.ready.takeAll() { advance(call, store: store, now: now) }
            sendUnused(store: store, now: now)
            for id in accounts.due.takeAll() {
                serve(id, store: store, now: now)
                accounts.closeIfIdle(id)
            }
        }
    }

    /// The operations for the log, with the number of the first one. Each must get one answer.
    package mutating func takeAccountOperations() -> (first: UInt64, operations: [AccountOperation])? {
        guard !accounts.unsent.isEmpty else { return nil }
        let first: UInt64 = accounts.nextNumber - UInt64(accounts.unsent.count)
        if role.isClient { accounts.refreshUnsent(first: first) }
        return (first, accounts.unsent.takeAll())
    }

    private mutating func serve(_ id: BucketID, store: some AllowanceStore, now: ClockTime) {
        guard accounts.open[id]?.operationsWithRequests == 0, accounts.open[id]!.repeated.isEmpty else { return }
        var queue: ArraySlice<Waiting> = accounts.open[id]!.queue.takeAll()[...]
        while accounts.open[id]!.loan != nil, let first = queue.first, serve(first, from: store, now: now) {
            queue.removeFirst()
            accounts.waitingCount -= 1
        }
        guard accounts.open[id]!.operations == 0 else {
            accounts.open[id]!.queue = Array(queue)
            return
        }
        guard !queue.isEmpty else { return }
        returnAll(of: id, store: store, now: now)
        while let first = queue.first {
            let isGrouped: Bool =
                first.request.purpose == .take && first.request.cost > 0 && !first.request.bucket.saturates
                && !first.hasID
            let count: Int =
                isGrouped
                ? queue.prefix {
                    $0.isRead == first.isRead && $0.needsLog == first.needsLog && !$0.hasID
                        && $0.request.isLike(first.request)
                }.count : 1
            ask(id, about: first.request.bucket, Array(queue.prefix(count)), borrows: count == queue.count, now: now)
            queue.removeFirst(count)
        }
    }

    /// The log must have all that is left here, or it might refuse requests that fit.
    mutating func returnAll(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        endLoan(of: id, store: store, now: now)
        sendReturned(store.withTable(for: id) { $0.accounts.returned.takeAll() }, now: now)
    }

    /// Decides a request from its account's allowance. Returns false if that cannot.
    private mutating func serve(_ waiting: Waiting, from store: some AllowanceStore, now: ClockTime) -> Bool {
        let request: PendingRequest = waiting.request
        guard request.purpose == .take, request.cost > 0, request.bucket.isAccount, !waiting.hasID, !waiting.needsLog
        else { return false }
        let finding: AccountAllowances.Finding = store.withTable(for: request.bucket.id) {
            $0.accounts.take(request.cost, of: request.bucket, takes: !waiting.isRead, now: now)
        }
        switch finding {
        case .taken(let view, let spent):
            take(
                AccountResult(view: view, spent: spent - request.cost, tokens: request.cost, isLent: true),
                for: waiting, now: now)
        case .refused(let view, let spent):
            take(AccountResult(view: view, spent: spent, isRefused: true, isLent: true), for: waiting, now: now)
        case .short(let view, let spent) where waiting.isRead && view.remaining(after: spent) >= request.cost:
            accounts.open[request.bucket.id]!.loan?.usedAt = now
            take(AccountResult(view: view, spent: spent), for: waiting, now: now)
        case .short, .unknown: return false
        }
        return true
    }

    /// Sends a group of equal requests to the log; with none, it only renews the allowance.
    mutating func ask(
        _ id: BucketID, about bucket: RequestedBucket, _ requests: [Waiting], borrows: Bool, call: UInt32 = 0,
        now: ClockTime
    ) {
        let limits: AccountLimits = limits(of: bucket, key: accounts.open[id]!.key)
        let first: PendingRequest? = requests.first?.request
        var request = AccountRequest(
            account: id, limits: limits, purpose: first?.purpose ?? .take, cost: first?.cost ?? 0,
            count: UInt32(requests.count))
        (request.mayDrain, request.call) = (first?.isDemand ?? true, call)
        (request.id, request.needsLog) = (requests.first?.id, requests.first?.needsLog ?? false)
        if limits.rule != nil { request.key = first?.keyBytes ?? KeyBytes(accounts.open[id]!.key) }
        if requests.first?.isRead == true { (request.purpose, request.cost) = (.take, 0) }
        // A look has numbers of its own, and a reset must leave the key unused.
        let mayBorrow: Bool = first.map { $0.cost > 0 && $0.purpose != .giveBack } ?? true
        if borrows, mayBorrow, request.id == nil, hasRoomForLoan(of: id, bucket) {
            request.want = accounts.open[id]!.demand.want
        }
        accounts.open[id]!.operations += 1
        if !requests.isEmpty { accounts.open[id]!.operationsWithRequests += 1 }
        accounts.send(
            .request(request),
            OpenAccounts.Asked(
                account: bucket, requests: requests, concernsLoan: request.want > 0, since: now,
                mayLend: request.id == nil))
    }

    /// The limits that a request asks for, with the plan of its address.
    func limits(of bucket: RequestedBucket, key: [UInt8]) -> AccountLimits {
        let limits: AccountLimits = bucket.accountLimits
        guard case .rule(let rule, .none) = limits, let policy = directory?.policy(of: bucket) else { return limits }
        return .rule(rule, plan: policy.plan(ofAddress: key))
    }

    /// Takes the answer to an operation. Those to operations that were given up are ignored, which only loses tokens.
    package mutating func receive(
        _ answer: AccountAnswer, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard let asked = accounts.takeAsked(number) else { return }
        accounts.heardAt = now
        guard let bucket = asked.account, let directory else {
            if answer.admitted > 0, asked.timedOut > 0 { cancelReservation(of: asked.requests[0], now: now) }
            for waiting in asked.requests.dropFirst(asked.timedOut) { takeWord(answer, for: waiting, now: now) }
            return
        }
        let key: [UInt8] = asked.requests.first?.request.key ?? accounts.open[bucket.id]!.key
        let account: RequestedBucket = directory.account(of: bucket, key: key)
        accounts.open[account.id]!.operations -= 1
        if !asked.requests.isEmpty { accounts.open[account.id]!.operationsWithRequests -= 1 }
        accounts.due.append(account.id)
        let waiting: ArraySlice<Waiting> = asked.requests.dropFirst(asked.timedOut)
        guard answer.refusal != .notYet else {
            accounts.open[account.id]!.repeated += waiting
            return
        }
        guard answer.refusal != .withheld else {
            for request in waiting { takeWord(answer, for: request, now: now) }
            return
        }
        accounts.waitingCount -= waiting.count
        let policy: AccountPolicy? = directory.policy(of: account)
        if let cause = answer.refusal.failure ?? (policy == nil && !account.isOfCaller ? .starting : nil) {
            for request in waiting { fail(request, cause, now: now) }
            return
        }
        let view = AccountView(
            of: account, rate: directory.rate(of: bucket, key: key, plan: answer.plan),
            tier: policy.flatMap { policy in policy.index(of: answer.plan).map { policy.tiers[$0] } },
            answer: answer, heardAt: now)
        decide(asked, by: view, now: now)
        if bucket.isAccount { beginLoan(view, asked, store: store, now: now) }
    }

    /// Takes an answer that describes no account: about a reservation, or that a count was withheld.
    private mutating func takeWord(_ answer: AccountAnswer, for waiting: Waiting, now: ClockTime) {
        accounts.waitingCount -= 1
        if answer.isRepeat, let call = waiting.step?.call { return replay(call, answer, now: now) }
        if answer.admitted > 0 { return decide(waiting, Decision(outcome: .allowed, limit: 0)) }
        guard answer.refusal == .withheld, let step = waiting.step else {
            return fail(waiting, answer.refusal.failure ?? .timeout, now: now)
        }
        calls.answered(step)
    }

    private mutating func fail(_ waiting: Waiting, _ cause: Decision.Cause, now: ClockTime) {
        if cause == .timeout { return decideAlone(waiting, cause: .timeout, now: now) }
        decide(waiting, .unavailable(cause, limit: waiting.request.bucket.burst))
    }

    private mutating func decide(_ asked: OpenAccounts.Asked, by view: AccountView, now: ClockTime) {
        var spent: Int64 = 0
        for (k, waiting) in asked.requests.enumerated() {
            let request: PendingRequest = waiting.request
            let tokens: Int64 =
                asked.requests.count == 1 ? view.answer.counted : min(request.cost, view.answer.counted - spent)
            let isAdmitted: Bool = k < view.answer.admitted
            let before: Int64 = spent
            spent += tokens
            if k >= asked.timedOut {
                take(
                    AccountResult(view: view, spent: before, tokens: tokens, isRefused: !isAdmitted), for: waiting,
                    now: now)
            } else if isAdmitted, tokens > 0, request.purpose == .take, request.bucket.onIsolation == .deny,
                waiting.id == nil
            {
                // Its caller was told that nobody could decide. A reservation in the log is ended as a whole.
                if waiting.step?.call?.reservation == nil || !knowsCalls { accounts.unused.append((view, tokens)) }
            }
        }
    }

    /// Sends again what a client has sent over an earlier connection. Taking tokens twice is safe, but putting them
    /// back twice is not.
    package mutating func repeatAccountRequests(store: some AllowanceStore, now: ClockTime) {
        for number in accounts.sentNumbers { receive(AccountAnswer(.notYet), to: number, store: store, now: now) }
        accounts.nextReview = now
    }
}

extension AccountAnswer.Refusal {
    /// Why nobody could decide; nil if this is a decision.
    fileprivate var failure: Decision.Cause? {
        switch self {
        case .quota, .blocked, .noRoom, .notYet, .withheld, .replayed, .conflict: nil
        case .noRule: .starting
        case .timeout: .timeout
        case .overloaded: .overloaded
        case .notUpgraded: .notUpgraded
        }
    }
}

extension RequestedBucket {
    fileprivate var saturates: Bool {
        if case .window(let window) = accountLimits { window.options.contains(.saturates) } else { false }
    }
}

extension PendingRequest {
    /// Whether the log can decide both as one group.
    fileprivate func isLike(_ other: PendingRequest) -> Bool {
        purpose == other.purpose && cost == other.cost && isDemand == other.isDemand
            && bucket.id == other.bucket.id && bucket.hasSameAccountLimits(as: other.bucket)
    }
}
