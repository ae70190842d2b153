package import Accounts
import Basics
package import LimiterCore

// Requests to accounts that the table could not decide, on their way to the log and back (design, section 10).

extension Holder {
    /// Takes a request whose account decides first.
    mutating func submitToAccount(_ request: PendingRequest, sink: Int, now: ClockTime) {
        counters.requests += 1
        let waiting: Waiting = waiting(request, sink: sink, now: now)
        guard let id = directory?.account(of: request.bucket, key: request.key).id else {
            return decide(waiting, .unavailable(.starting, limit: request.bucket.burst))
        }
        guard waitingCount < Holder.maximumWaiting else {
            return decide(waiting, .unavailable(.overloaded, limit: request.bucket.burst))
        }
        guard request.cost <= Quota.maximumTokens else {
            return decide(waiting, Decision(outcome: .limited, limit: request.bucket.burst))
        }
        guard now - (accounts.unansweredSince ?? now) <= isolationAfter else { return decideAlone(waiting, now: now) }
        accounts.begin(id, key: request.key, now: now)
        accounts.open[id]!.queue.append(waiting)
        accounts.open[id]!.demand.add(requests: 1, tokens: 0, now: now)
        accounts.waitingCount += 1
        if accounts.due.last != id { accounts.due.append(id) }
    }

    /// Whether ``serveAccounts(store:now:)`` has something to do.
    package var hasAccountWork: Bool {
        !accounts.due.isEmpty || !accounts.unused.isEmpty || !accounts.lockedOut.isEmpty
    }

    /// Does what has become due for accounts. Then ``takeAccountOperations()`` may have new operations.
    package mutating func serveAccounts(store: some AllowanceStore, now: ClockTime) {
        guard hasAccountWork else { return }
        sendUnused(store: store, now: now)
        for id in accounts.due.takeAll() {
            serve(id, store: store, now: now)
            accounts.closeIfIdle(id)
        }
        sendUnused(store: store, now: now)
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
        // The log must have all that is left here, or it might refuse requests that fit.
        endLoan(of: id, store: store, now: now)
        sendReturned(store.withTable(for: id) { $0.accounts.returned.takeAll() }, now: now)
        while let first = queue.first {
            let isGrouped: Bool =
                first.request.purpose == .take && first.request.cost > 0 && !first.request.bucket.saturates
            let count: Int = isGrouped ? queue.prefix { $0.request.isLike(first.request) }.count : 1
            ask(id, about: first.request.bucket, Array(queue.prefix(count)), borrows: count == queue.count, now: now)
            queue.removeFirst(count)
        }
    }

    /// Decides a request from its account's allowance. Returns false if that cannot.
    private mutating func serve(_ waiting: Waiting, from store: some AllowanceStore, now: ClockTime) -> Bool {
        let request: PendingRequest = waiting.request
        guard request.purpose == .take, request.cost > 0, request.bucket.isAccount else { return false }
        switch store.withTable(for: request.bucket.id, { $0.accounts.take(request.cost, of: request.bucket, now: now) })
        {
        case .taken(let view, let spent):
            proceed(waiting, AccountStep(request, view, spent: spent, .taken(request.cost, isLent: true), at: now))
        case .refused(let view, let spent):
            proceed(waiting, AccountStep(request, view, spent: spent, .refused(counted: 0, isNoted: true), at: now))
        case .short, .unknown: return false
        }
        return true
    }

    /// Sends a group of equal requests to the log; with none, it only renews the allowance.
    mutating func ask(
        _ id: BucketID, about bucket: RequestedBucket, _ requests: [Waiting], borrows: Bool, now: ClockTime
    ) {
        var limits: AccountLimits = bucket.accountLimits
        if case .rule(let rule, .none) = limits, let policy = directory?.policy(of: bucket) {
            limits = .rule(rule, plan: policy.plan(ofAddress: accounts.open[id]!.key))
        }
        let first: PendingRequest? = requests.first?.request
        var request: AccountRequest = AccountRequest(
            account: id, limits: limits, purpose: first?.purpose ?? .take, cost: first?.cost ?? 0,
            count: UInt32(requests.count))
        request.mayDrain = first?.isDemand ?? true
        // A look has numbers of its own, and a reset must leave the key unused.
        let mayBorrow: Bool = first.map { $0.cost > 0 && $0.purpose != .giveBack } ?? true
        if borrows, mayBorrow, hasRoomForLoan(of: id, bucket) { request.want = accounts.open[id]!.demand.want }
        accounts.open[id]!.operations += 1
        if !requests.isEmpty { accounts.open[id]!.operationsWithRequests += 1 }
        accounts.send(
            .request(request),
            OpenAccounts.Asked(account: bucket, requests: requests, concernsLoan: request.want > 0, since: now))
    }

    /// Takes the answer to an operation. Those to operations that were given up are ignored, which only loses tokens.
    package mutating func receive(
        _ answer: AccountAnswer, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard let asked = accounts.takeAsked(number) else { return }
        accounts.heardAt = now
        guard let bucket = asked.account, let directory else { return }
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
        accounts.waitingCount -= waiting.count
        let policy: AccountPolicy? = directory.policy(of: account)
        if let cause = answer.refusal.failure ?? (policy == nil && !account.isOfCaller ? .starting : nil) {
            for request in waiting { fail(request, cause, now: now) }
            return
        }
        let view: AccountView = AccountView(
            of: account, rate: directory.rate(of: bucket, key: key, plan: answer.plan),
            plan: policy.flatMap { policy in policy.index(of: answer.plan).flatMap { policy.tiers[$0].name } },
            answer: answer, heardAt: now)
        decide(asked, by: view, now: now)
        if bucket.isAccount { beginLoan(view, asked, store: store, now: now) }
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
                let result: AccountStep.Result =
                    isAdmitted ? .taken(tokens, isLent: false) : .refused(counted: tokens, isNoted: false)
                proceed(waiting, AccountStep(request, view, spent: isAdmitted ? spent : before, result, at: now))
            } else if isAdmitted, tokens > 0, request.purpose == .take, request.bucket.onIsolation == .deny {
                // Its caller was told that nobody could decide.
                accounts.unused.append((view, tokens))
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
        case .quota, .blocked, .noRoom, .notYet: nil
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
