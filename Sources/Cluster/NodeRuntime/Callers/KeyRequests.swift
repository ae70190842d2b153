import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// Operators' requests about keys that have no answer yet.
///
/// A request has up to three steps: the key's owner resets its rate, the log changes its account, and a look finds its
/// state for the answer. A list only waits for the log. A refund may first wait for the key's loans. Each event returns
/// the request's next ``Step``, or nil if there is nothing to do now.
struct KeyRequests: ~Copyable {
    enum Step {
        /// Submit the operation for the request with this number.
        case submit(AccountOperation, for: UInt64)
        /// Let the holder decide a reset or a look.
        case decide(PendingRequest)
        /// The request has ended.
        case answer(KeyAnswer, to: Asker)
    }

    struct Asker {
        /// Nil for the node's own callers.
        let client: ClientID?
        /// The asker's own number for the request.
        let number: UInt64
    }

    private struct Open {
        let request: KeyRequest
        let origin: ChangeOrigin
        let asker: Asker
        let deadline: ClockTime
        /// The resets of rates at owners that must come before its changes.
        var resets: [PendingRequest]
        /// Whether the log has its changes.
        var isCommitted: Bool = false
        var isReplayed: Bool = false
        /// Set while a refund waits for loans.
        var resumesAt: ClockTime?
    }

    private var open: [UInt64: Open] = [:]
    private var nextNumber: UInt64 = 1
    /// The size of the open requests' keys.
    private var bytes: Int = 0

    /// By then, the loans that were open when a refund came have ended, and the log knows what was spent of them.
    private static let waitForLoans: Int64 = AccountAnswer.maximumLife + AccountAnswer.returningTime + 100_000_000
    private static let maximumCount: Int = 16_384
    private static let maximumBytes: Int = 16 << 20

    var isEmpty: Bool { open.isEmpty }

    mutating func begin(
        _ asked: KeyRequest, of asker: Asker, by origin: ChangeOrigin, state: borrowing ReplicatedState,
        directory: RuleDirectory?, accounts: borrowing AccountProposer, now: ClockTime
    ) -> Step {
        if let fault = state.misspelling(in: asked) { return .answer(.refused(fault), to: asker) }
        let request: KeyRequest = state.named(asked)
        if asker.client != nil, request.items.contains(where: \.action.isReplay) {
            return .answer(.refused("only an operator can replay lines: use POST /v1/journal/replay"), to: asker)
        }
        if state.format < .audit, request.items.contains(where: \.action.replaysRow) {
            return .answer(
                .unavailable("some nodes run an older version, which cannot do this: upgrade all nodes"), to: asker)
        }
        if let refusal = refusal(of: request, state: state, directory: directory, accounts: accounts, now: now) {
            return .answer(refusal, to: asker)
        }
        let number: UInt64 = nextNumber
        nextNumber += 1
        let resets: [PendingRequest] = directory?.resets(for: request, numbered: number, state: state) ?? []
        open[number] = Open(
            request: request, origin: origin, asker: asker, deadline: now + accounts.batcher.timeouts.change,
            resets: resets)
        bytes += request.textBytes
        if request.query != nil { return .submit(.readClock, for: number) }
        // The replica must know all loans from which the refunded call may have been served.
        if case .refund = request.items[0].action { return .submit(.readClock, for: number) }
        // A repeat must not reset the rate again.
        if !resets.isEmpty, var id = CallID(of: request),
            let rate = directory?.anyRate(for: request, state: state) ?? directory?.wholeBucket(of: request),
            let account = directory?.account(of: rate, key: request.items[0].key)
        {
            // The log judges nothing under a deleted rule, whose keys can still be erased.
            let isDeleted: Bool = directory?.wholeBucket(of: request) == nil
            let limits: AccountLimits = isDeleted ? .ownRate(0, rate.terms) : account.accountLimits
            var recall = AccountRequest(account: account.id, limits: limits, cost: 0, count: 1)
            id.use = .check
            (recall.id, recall.needsLog) = (id, true)
            return .submit(.request(recall), for: number)
        }
        return change(number, state: state)
    }

    /// Takes the decision about a request's reset or look.
    mutating func decided(_ decided: Holder.Decided, state: borrowing ReplicatedState, directory: RuleDirectory?)
        -> Step?
    {
        // Expected: it may have timed out.
        guard let asked = open[decided.number] else { return nil }
        let isKnown: Bool = decided.decision.outcome != .unavailable && !decided.decision.isIsolated
        guard asked.isCommitted else {
            guard isKnown else { return end(decided.number, .unknown) }
            return change(decided.number, state: state)
        }
        var key: KeyState? = isKnown ? Self.keyState(by: decided.decision, for: asked.request, in: directory) : nil
        let account: Account = state.accounts.account(of: asked.request.items[0].key, rule: asked.request.rule)
        key?.terms = account.ownTerms ?? KeyTerms()
        key?.planEnd = account.endOfPlan(after: state.accounts.clock.time)
        let isLost: Bool = key == nil && asked.request.isReadOnly
        return end(decided.number, isLost ? .unavailable("the key's owner cannot be reached: try again") : .done(key))
    }

    /// Takes the log's answer to what comes before a list, a refund or a reset.
    mutating func read(
        _ found: AccountAnswer, for number: UInt64, state: borrowing ReplicatedState, holder: borrowing Holder,
        now: ClockTime
    ) -> Step? {
        guard let request = open[number]?.request else { return nil }
        switch (found.result, request.query) {
        case (.admitted, let query?): return end(number, state.page(query, ofRule: request.rule))
        case (.admitted, nil) where state.accounts.loansHoldBack(request):
            open[number]?.resumesAt = now + KeyRequests.waitForLoans
            return nil
        case (.admitted, nil): return change(number, state: state)
        case (.replayed, _): return changed(.replayed(nil), for: number, state: state, holder: holder)
        case (.conflict, _): return end(number, .conflict)
        case (.undecided(.starting), _): return end(number, .noSuchRule)
        default: return end(number, .unknown)
        }
    }

    /// Takes the log's word about a request's changes.
    mutating func changed(
        _ result: KeyAnswer, for number: UInt64, state: borrowing ReplicatedState, holder: borrowing Holder
    ) -> Step? {
        guard let asked = open[number] else { return nil }
        let request: KeyRequest = asked.request
        open[number]?.isReplayed = result == .replayed(nil)
        guard result == .done(nil) || result == .replayed(nil), let key = request.onlyKey,
            request.items[0].action != .erase
        else { return end(number, result) }
        // Clients change keys after each login, and do not read the state afterwards.
        guard request.isReadOnly || asked.asker.client == nil else { return end(number, result) }
        guard var bucket = holder.directory?.wholeBucket(of: request) else {
            return end(number, request.isReadOnly ? .noSuchRule : result)
        }
        open[number]?.isCommitted = true
        (bucket.listsLimits, bucket.isShadow) = (true, false)
        var look = PendingRequest(bucket: bucket, key: key, cost: 0, number: number)
        look.mayBeBlocked = state.mayBeBlocked(bucket, key: look.keyBytes, at: holder)
        return .decide(look)
    }

    /// The refunds that have waited long enough for loans, oldest first.
    func resumable(at now: ClockTime) -> [UInt64] {
        open.compactMap { $0.value.resumesAt.map { $0 <= now } == true ? $0.key : nil }.sorted()
    }

    /// Goes on with one of them.
    mutating func resume(_ number: UInt64, state: borrowing ReplicatedState) -> Step {
        open[number]?.resumesAt = nil
        return change(number, state: state)
    }

    /// Ends the requests that have timed out, oldest first.
    mutating func expire(now: ClockTime) -> [Step] {
        open.filter { $0.value.deadline <= now }.sorted { $0.key < $1.key }.map { number, asked in
            end(number, asked.isCommitted && !asked.request.isReadOnly ? .done(nil) : .unknown)
        }
    }

    // MARK: Helpers

    /// The next reset at an owner, or else the changes themselves.
    private mutating func change(_ number: UInt64, state: borrowing ReplicatedState) -> Step {
        if let reset = open[number]!.resets.popLast() { return .decide(reset) }
        let asked: Open = open[number]!
        // A request that only shows a key goes through the log too, so that it sees all earlier changes.
        return .submit(.change(asked.request, by: asked.origin), for: number)
    }

    private mutating func end(_ number: UInt64, _ answer: KeyAnswer) -> Step {
        let asked: Open = open.removeValue(forKey: number)!
        bytes -= asked.request.textBytes
        if asked.isReplayed, case .done(let state) = answer { return .answer(.replayed(state), to: asked.asker) }
        let isLost: Bool = answer == .unknown && asked.request.isReadOnly
        return .answer(isLost ? .unavailable("no leader has answered in time: try again") : answer, to: asked.asker)
    }

    private func refusal(
        of request: KeyRequest, state: borrowing ReplicatedState, directory: RuleDirectory?,
        accounts: borrowing AccountProposer, now: ClockTime
    ) -> KeyAnswer? {
        if let fault = request.fault { return .refused(fault) }
        guard request.parts.allSatisfy({ Rule.isName($0.rule) }) else { return .noSuchRule }
        guard directory != nil else { return .unavailable("the cluster has not been formed yet: try again") }
        if state.format < .audit, request.parts.contains(where: { $0.items.contains(where: \.action.namesPayer) }) {
            return .refused("'fromCredits' and 'overage' need log format 16: upgrade all nodes first")
        }
        guard open.count < KeyRequests.maximumCount, bytes < KeyRequests.maximumBytes else {
            return .unavailable("too many requests about keys are waiting: try again")
        }
        let budget: AccountBudget = state.accounts.budget(of: accounts.room(in: state))
        if budget.hasPlaces(state.accounts.places(forNewKeysOf: request), forOneKey: request.onlyKey != nil) {
            let recent: Int = accounts.batcher.grants(of: state.accounts.hash(ofRule: request.rule), at: now)
            return state.accounts.shortage(forIDOf: request, in: budget, recentGrants: recent).map { .unavailable($0) }
        }
        if request.idempotencyKey != nil {
            return .unavailable("the memory for keys is used up: try again, or raise --key-memory")
        }
        return .refused(
            "the memory for keys is used up, with \(state.accounts.counts.plans) stored plans: raise --key-memory")
    }

    private static func keyState(by decision: Decision, for request: KeyRequest, in directory: RuleDirectory?)
        -> KeyState?
    {
        if let account = decision.account {
            return KeyState(
                plan: account.plan, isPlanStored: account.isPlanStored, blockedUntil: account.blockedUntil,
                limits: account.limits)
        }
        guard let bucket = directory?.wholeBucket(of: request), let rule = directory?.rule(of: bucket) else {
            return nil
        }
        return KeyState(limits: rule.limitsRate ? [LimitStanding(rate: bucket, decision)] : [])
    }
}
