package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// Requests to accounts that the table could not decide, on their way to the log and back (design, section 10).

extension Holder {
    /// Puts a request into its account's queue.
    mutating func submitToAccount(_ waiting: Waiting, now: ClockTime) {
        guard let id = openAccount(for: waiting, now: now) else { return }
        accounts.open[known: id].queue.append(waiting)
        if accounts.due.last != id { accounts.due.append(id) }
    }

    /// Returns a request's account. If the log cannot be asked, it decides the request and returns nil.
    mutating func openAccount(for waiting: Waiting, now: ClockTime) -> BucketID? {
        if let id = directory?.account(of: waiting.request.bucket, key: waiting.request.key).id, reachesLog(now: now) {
            accounts.begin(id, key: waiting.request.keyBytes, now: now)
            if waiting.step?.kind ?? .read == .read || waiting.request.bucket.isInLog, !waiting.hasID {
                accounts.open[known: id].demand.add(requests: 1, tokens: 0, now: now)
            }
            accounts.waitingCount += 1
            return id
        }
        if directory == nil { fail(waiting, .starting, now: now) } else { decideAlone(waiting, now: now) }
        return nil
    }

    /// False once the log has left a request unanswered for longer than a failover takes.
    package func reachesLog(now: ClockTime) -> Bool { now - (accounts.unansweredSince ?? now) <= isolationAfter }

    /// Whether ``serveAccounts(store:now:)`` has something to do.
    package var hasAccountWork: Bool { !accounts.due.isEmpty || !accounts.unused.isEmpty || !calls.ready.isEmpty }

    /// A node's copy of the accounts. It answers nil if the log must decide.
    package typealias Replica = (inout AccountRequest) -> AccountAnswer?

    /// Does what has become due for calls and accounts. Then ``takeAccountOperations()`` may have new operations.
    package mutating func serveAccounts(store: some AllowanceStore, now: ClockTime, replica: Replica = { _ in nil }) {
        while hasAccountWork {
            var ready: [OpenCall] = calls.ready.takeAll()
            for i in ready.indices { advance(ready[i], store: store, replica: replica, now: now) }
            calls.ready.reuse(&ready)
            sendUnused(store: store, now: now)
            var due: [BucketID] = accounts.due.takeAll()
            for i in due.indices {
                serve(due[i], store: store, now: now)
                accounts.closeIfIdle(due[i])
            }
            accounts.due.reuse(&due)
        }
    }

    /// The operations for the log, with the number of the first one. Each must get one answer.
    package mutating func takeAccountOperations() -> (first: UInt64, operations: [AccountOperation])? {
        guard !accounts.unsent.isEmpty else { return nil }
        let first: UInt64 = accounts.nextNumber - UInt64(accounts.unsent.count)
        if role.isClient { accounts.refreshUnsent(first: first) }
        return (first, accounts.unsent.takeAll())
    }

    /// Reuses the memory of a list that is no longer needed.
    package mutating func reuse(_ list: inout [AccountOperation]) { accounts.unsent.reuse(&list) }

    private mutating func serve(_ id: BucketID, store: some AllowanceStore, now: ClockTime) {
        guard let at = accounts.open.place(of: id), !accounts.open[at: at].queue.isEmpty,
            accounts.open[at: at].operationsWithRequests == 0, accounts.open[at: at].repeated.isEmpty
        else { return }
        let queue: ShortList<Waiting> = accounts.open[at: at].queue.takeAll()
        var next: Int = 0
        while accounts.hasLoan(of: id), next < queue.count, serve(queue[next], from: store, now: now) { next += 1 }
        accounts.waitingCount -= next
        guard next < queue.count else { return }
        guard accounts.open[at: at].operations == 0 else {
            accounts.open[at: at].queue = next == 0 ? queue : ShortList(queue[next...])
            return
        }
        returnAll(of: id, store: store, now: now)
        while next < queue.count {
            var end: Int = next + 1
            while end < queue.count, queue[next].isLike(queue[end]) { end += 1 }
            let group: ShortList<Waiting> = end - next == queue.count ? queue : ShortList(queue[next..<end])
            ask(id, about: queue[next].request.bucket, group, borrows: end == queue.count, now: now)
            next = end
        }
    }

    /// Returns all that this holder has left of an account. Otherwise the log might refuse requests that fit.
    mutating func returnAll(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        endLoan(of: id, store: store, now: now)
        sendReturned(store.withTable(for: id) { $0.accounts.returned.takeAll() }, now: now)
    }

    /// Decides a request from its account's allowance. Returns false if the log must decide.
    private mutating func serve(_ waiting: Waiting, from store: some AllowanceStore, now: ClockTime) -> Bool {
        let request: PendingRequest = waiting.request
        guard request.purpose == .take, request.cost > 0, request.bucket.mayBeLent, !waiting.hasID else { return false }
        var bucket: RequestedBucket = request.bucket
        bucket.maximumWait = request.maximumWait
        let finding: AccountAllowances.Finding = store.withTable(for: request.bucket.id) {
            $0.accounts.take(request.cost, of: bucket, takes: !waiting.isRead, now: now)
        }
        switch finding {
        case .taken(let view, let spent):
            take(
                AccountResult(view: view, spent: spent - request.cost, tokens: request.cost, isLent: true),
                for: waiting, now: now)
        case .refused(let view, let spent, let isOverRate):
            take(
                AccountResult(view: view, spent: spent, isRefused: true, isOverRate: isOverRate, isLent: true),
                for: waiting, now: now)
        case .short(let view, let spent) where waiting.isRead && view.remaining(after: spent) >= request.cost:
            accounts.open[known: request.bucket.id].loan?.usedAt = now
            take(AccountResult(view: view, spent: spent), for: waiting, now: now)
        case .short, .unknown: return false
        }
        return true
    }

    /// Sends the permits of a call to the log, which decides them together.
    mutating func ask(together steps: [Waiting], as call: UInt32, store: some AllowanceStore, now: ClockTime) {
        let ids: [BucketID?] = steps.map { openAccount(for: $0, now: now) }
        // Allowances decide a call only if all its permits have one.
        let borrows: Bool = Set(ids).count == ids.count && ids.allSatisfy { $0.map { isBusy($0) } == true }
        for case (let id?, let step) in zip(ids, steps)
        where !step.request.isDemand || !isLent(step.request, store, now) {
            returnAll(of: id, store: store, now: now)
        }
        for case (let id?, let step) in zip(ids, steps) {
            let lacksLoan: Bool = !accounts.hasLoan(of: id) && !accounts.open[known: id].isBorrowing
            ask(
                id, about: step.request.bucket, [step], borrows: borrows && lacksLoan && step.request.isDemand,
                call: call, now: now)
        }
    }

    private func isBusy(_ id: BucketID) -> Bool { accounts.open[known: id].demand.isBusy }

    /// Whether an allowance has the tokens of a request to an account.
    private func isLent(_ request: PendingRequest, _ store: some AllowanceStore, _ now: ClockTime) -> Bool {
        store.withTable(for: request.bucket.id) { table in
            table.accounts.byAccount[request.bucket.id].map { now < $0.until && $0.tokens >= request.cost } ?? false
        }
    }

    /// Sends a group of equal requests to the log; with none, it only renews the allowance.
    mutating func ask(
        _ id: BucketID, about bucket: RequestedBucket, _ requests: ShortList<Waiting>, borrows: Bool, call: UInt32 = 0,
        now: ClockTime
    ) {
        let at: Int = accounts.open.place(of: id)!
        let key: KeyBytes = accounts.open[at: at].key
        var request = AccountRequest(
            account: id, limits: limits(of: bucket, key: key), cost: 0, count: UInt32(requests.count))
        request.call = call
        if bucket.ruleHash != 0 { request.key = key }
        if bucket.isInLog { request.terms = terms(of: requests.first, to: bucket, isBusy: isBusy(id)) }
        var mayBorrow: Bool = borrows && hasRoomForLoan(of: id, bucket)
        if !requests.isEmpty {
            let first: Waiting = requests[0]
            if !first.isRead { (request.purpose, request.cost) = (first.request.purpose, first.request.cost) }
            (request.mayDrain, request.id, request.wait) = (first.request.isDemand, first.id, first.ownersWait)
            request.needsLog = call != 0 || first.hasID
            if request.id != nil { request.note = (first.step?.call?.waiting ?? first).request.note }
            // A look has numbers of its own, and a reset must leave the key unused.
            mayBorrow =
                mayBorrow && first.request.cost > 0 && first.request.purpose != .giveBack && request.id == nil
            if call == 0 { accounts.open[at: at].operationsWithRequests += 1 }
        }
        if mayBorrow { request.want = accounts.open[at: at].demand.want }
        if call == 0 {
            accounts.open[at: at].operations += 1
        } else {
            accounts.open[at: at].callOperations += 1
            if request.want > 0 { accounts.open[at: at].isBorrowing = true }
        }
        accounts.send(
            .request(request),
            OpenAccounts.Asked(
                account: bucket, requests: requests, concernsLoan: request.want > 0, since: now,
                mayLend: request.id == nil, isOfCall: call != 0))
    }

    /// What the log needs to decide a request whole.
    private func terms(of waiting: Waiting?, to bucket: RequestedBucket, isBusy: Bool) -> CallTerms {
        var terms = CallTerms(range: bucket.range)
        (terms.priority, terms.need) = (bucket.priority, waiting?.need ?? .required)
        if let waiting, waiting.request.purpose == .take {
            terms.maximumWait = min(max(0, waiting.request.maximumWait), Rule.maximumDelay)
        }
        if isBusy { terms.borrower = borrower }
        if isBusy, case .client(let weight) = role { terms.weight = UInt8(clamping: weight) }
        return terms
    }

    /// Sends an operation that is in no account's queue. If the log cannot be asked, it decides the step.
    mutating func send(_ operation: AccountOperation, as step: Waiting, now: ClockTime) {
        guard reachesLog(now: now) else { return decideAlone(step, now: now) }
        accounts.waitingCount += 1
        accounts.send(operation, OpenAccounts.Asked(requests: [step], since: now))
    }

    /// The limits that a request asks for, with the plan of its address.
    func limits(of bucket: RequestedBucket, key: KeyBytes) -> AccountLimits {
        let limits: AccountLimits = bucket.accountLimits
        guard case .rule(let rule, .none) = limits, let policy = directory?.policy(of: bucket) else { return limits }
        return .rule(rule, plan: policy.plan(ofAddress: key.array))
    }

    /// Takes the answer to an operation. If the operation was given up, the answer is ignored, which only loses tokens.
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
        let account: RequestedBucket = directory.account(of: bucket, key: asked.requests[0].request.key)
        let at: Int = accounts.open.place(of: account.id)!
        if asked.isOfCall {
            accounts.open[at: at].callOperations -= 1
            if asked.concernsLoan { accounts.open[at: at].isBorrowing = false }
        } else {
            accounts.open[at: at].operations -= 1
            if !asked.requests.isEmpty { accounts.open[at: at].operationsWithRequests -= 1 }
        }
        accounts.due.append(account.id)
        var waiting: Slice<ShortList<Waiting>> { asked.requests.dropFirst(asked.timedOut) }
        guard answer.refusal != .notYet || asked.isOfCall else {
            accounts.open[known: account.id].repeated += waiting
            return
        }
        guard answer.refusal != .withheld, answer.refusal != .notYet else {
            for request in waiting { takeWord(answer, for: request, now: now) }
            return
        }
        accounts.waitingCount -= asked.requests.count - asked.timedOut
        let policy: AccountPolicy? = directory.policy(of: account)
        if let cause = answer.refusal.failure ?? (policy == nil && !account.isOfCaller ? .starting : nil) {
            for request in waiting { fail(request, cause, now: now) }
            return
        }
        let view: AccountView = view(
            of: account, asked: bucket, key: accounts.open[at: at].key, policy, answer, now: now)
        // The answer counts this holder's own loan as borrowed, but the holder knows what has become of it.
        if accounts.hasLoan(of: account.id), let own = accounts.open[at: at].loan, own.isInWindows(of: answer) {
            view.discount(borrowed: own.view.answer.lent)
        }
        let hasTokens: Bool = asked.isOfCall && accounts.open[at: at].loan?.view.answer.lent ?? 0 > 0
        decide(asked, by: view, besideLoan: hasTokens, now: now)
        // If the allowance had enough tokens for this permit of a call, it was not returned, and stays.
        let keepsLoan: Bool =
            asked.isOfCall && answer.lent == 0 && answer.admitted > 0 && accounts.hasLoan(of: account.id)
        if bucket.mayBeLent, !keepsLoan { beginLoan(view, asked, store: store, now: now) }
        accounts.spareViews.add(view)
        for request in asked.requests { retire(request) }
    }

    @inline(__always)
    mutating func view(
        of account: RequestedBucket, asked: RequestedBucket, key: KeyBytes, _ policy: AccountPolicy?,
        _ answer: AccountAnswer, now: ClockTime
    ) -> AccountView {
        .made(
            from: &accounts.spareViews, of: account,
            rate: asked.isInLog ? nil : directory?.rate(of: asked, key: key, plan: answer.plan),
            tier: policy.flatMap { policy in policy.index(of: answer.plan).map { policy.tiers[$0] } },
            answer: answer, heardAt: now)
    }

    /// Takes an answer without an account's state: one about a reservation, or one that asks to send a call again.
    private mutating func takeWord(_ answer: AccountAnswer, for waiting: Waiting, now: ClockTime) {
        accounts.waitingCount -= 1
        if answer.isRepeat, let call = waiting.step?.call { return replay(call, answer, now: now) }
        if answer.admitted > 0 { return decide(waiting, Decision(outcome: .allowed, limit: 0)) }
        guard let step = waiting.step, answer.refusal == .withheld || answer.refusal == .notYet else {
            return fail(waiting, answer.refusal.failure ?? .timeout, now: now)
        }
        // The answers to its permits say whether a call has failed.
        if step.kind != .reservation { step.call?.isPostponed = true }
        calls.answered(step)
    }

    private mutating func fail(_ waiting: Waiting, _ cause: Decision.Cause, now: ClockTime) {
        if cause == .timeout { return decideAlone(waiting, cause: .timeout, now: now) }
        decide(waiting, .unavailable(cause, limit: waiting.request.bucket.burst))
    }

    private mutating func decide(_ asked: OpenAccounts.Asked, by view: AccountView, besideLoan: Bool, now: ClockTime) {
        var spent: Int64 = 0
        for k in asked.requests.indices {
            let waiting: Waiting = asked.requests[k]
            let tokens: Int64 =
                asked.requests.count == 1 ? view.answer.counted : min(waiting.request.cost, view.answer.counted - spent)
            let isAdmitted: Bool = k < view.answer.admitted
            let before: Int64 = spent
            if k == view.answer.admitted { view.noteRefusal(of: waiting.request.cost, after: before) }
            spent += tokens
            if k >= asked.timedOut {
                var result = AccountResult(view: view, spent: before, tokens: tokens, isRefused: !isAdmitted)
                (result.isOverRate, result.metOwnLoan) = (view.answer.rate?.isShort == true, besideLoan)
                take(result, for: waiting, now: now)
            } else if isAdmitted, tokens > 0, waiting.request.purpose == .take, waiting.id == nil, !waiting.passesAlone
            {
                // The caller has timed out, so the tokens go back. A reservation in the log ends as a whole.
                if waiting.step?.call?.reservation == nil || role.isClient {
                    accounts.unused.append(AccountResult(view: view, spent: before, tokens: tokens))
                }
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
    package var failure: Decision.Cause? {
        switch self {
        case .quota, .blocked, .noRoom, .notYet, .withheld, .replayed, .conflict: nil
        case .noRule, .staysWithOwners: .starting
        case .timeout: .timeout
        case .overloaded: .overloaded
        case .notUpgraded: .notUpgraded
        case .journalFull: .journalFull
        case .idsFull: .idsFull
        }
    }
}

extension RequestedBucket {
    fileprivate var saturates: Bool {
        if case .window(let window) = accountLimits { window.options.contains(.saturates) } else { false }
    }
}

extension Holder.Waiting {
    /// Whether the request's call passes by `onIsolation`, although the log has not answered in time.
    fileprivate var passesAlone: Bool { step?.call?.refusing.isEmpty ?? (request.bucket.onIsolation == .allow) }

    /// Whether the log can decide both as one group.
    fileprivate func isLike(_ other: Holder.Waiting) -> Bool {
        let (a, b) = (request, other.request)
        return a.purpose == .take && b.purpose == .take && a.cost > 0 && a.cost == b.cost && a.isDemand == b.isDemand
            && a.bucket.id == b.bucket.id && a.bucket.hasSameAccountLimits(as: b.bucket) && !a.bucket.saturates
            && isRead == other.isRead && !hasID && !other.hasID && need == other.need
            // Each turn is an operation of its own.
            && (!a.bucket.isInLog || a.maximumWait == 0 && b.maximumWait == 0 && a.bucket.priority == b.bucket.priority)
    }
}
