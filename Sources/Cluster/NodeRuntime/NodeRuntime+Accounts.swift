import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
import Raft

// The operations on accounts of this node's holder and of its clients (design, section 10).

/// What a node knows of one client's operations on accounts.
struct AccountClient {
    /// Operations with lower numbers are copies.
    var nextNumber: UInt64 = 0
    var pending: Int = 0
    var answers: [NumberedAnswer] = []

    /// The maximum number of a client's operations that wait for the log.
    static let maximumPending: Int = 8_192
}

/// The figures of accounts, for operators.
public struct AccountFigures: Equatable, Sendable {
    public var counters: Int
    public var blocks: Int
    public var plans: Int
    public var names: Int
    public var ids: Int
    /// The places in the memory for customers, and how many are taken. Known customers may take more than there are.
    public var budget: Int
    public var places: Int
    /// While ids go early because memory is short, the age of the oldest ones, in nanoseconds.
    public var idsKeptFor: Int64?
    /// Whether calls with new ids find no room, or soon will.
    public var areIdsNearlyFull: Bool
    /// How many notices there have been in the cluster's life.
    public var notices: UInt64
    /// How many reservations have expired in the cluster's life.
    public var expiredReservations: UInt64
    /// Calls that this node has refused for lack of memory for their ids.
    public var refusedIds: UInt64
    /// Requests for new keys that this node has refused for lack of memory.
    public var refusedKeys: UInt64
    /// How far the cluster's clock is ahead of this node's wall clock at least, in nanoseconds.
    public var clockAhead: Int64
    /// How far it is ahead of a majority's wall clocks; negative if it is behind.
    public var clockOffset: Int64

    /// The used part of the budget; 1 is all of it.
    public var budgetUsed: Double { Double(places) / Double(max(1, budget)) }
}

extension NodeRuntime {
    /// The last changes of keys, newest first.
    public var keyChanges: [PastKeyChange] { state.accounts.pastChanges }

    /// The place behind the last notice that this node has; nil while it knows no cluster.
    public var endOfNotices: Notice.Cursor? {
        servedGenesis.map { Notice.Cursor(cluster: $0.cluster, count: state.accounts.noticeCount) }
    }

    /// Up to `top` notices after a cursor, or from the oldest one that is kept. Only those of the rules that `isWanted`
    /// count. Nil while this node knows no cluster.
    ///
    /// It reads this node's replica, and costs nearly nothing if there is no news. So a reader can ask again and again.
    public func notices(
        after cursor: Notice.Cursor?, top: Int, ofRules isWanted: (String) -> Bool
    ) -> NoticePage? {
        servedGenesis.map {
            state.accounts.notices(
                after: cursor, top: top, in: $0.cluster, isWanted: isWanted)
        }
    }

    public var accountFigures: AccountFigures {
        let (counters, blocks, plans) = state.accounts.counts
        let clock: ClusterClock? = ownWallClock.flatMap { accountBatcher.clock(of: state.accounts, now: $0.readAt) }
        let budget: AccountBudget = state.accounts.budget(of: accountRoom)
        return AccountFigures(
            counters: counters, blocks: blocks, plans: plans, names: state.accounts.nameCount,
            ids: budget.used.ids, budget: budget.room.places, places: budget.used.places,
            idsKeptFor: state.accounts.shortenedLifeOfIDs,
            areIdsNearlyFull: state.accounts.areIDsNearlyFull(in: budget),
            notices: state.accounts.noticeCount,
            expiredReservations: state.accounts.holds.expiredCount, refusedIds: accountBatcher.refusedIDs,
            refusedKeys: accountBatcher.refusedKeys,
            clockAhead: ownWallClock.map { max(0, (clock ?? state.accounts.clock).time - $0.wall) } ?? 0,
            clockOffset: clockOffset)
    }

    /// How many keys of a rule have a planned end, by the plan that follows it.
    public func plannedEnds(ofRule rule: String) -> [String?: Int] { state.accounts.plannedEnds(ofRule: rule) }

    /// The time zones that keys have as their own.
    public var renewableZones: [TimeZoneRules] { state.accounts.zonesOfKeys }

    /// The number of keys for which this plan is stored.
    public func keyCount(onPlan plan: String, ofRule rule: String) -> Int {
        state.accounts.keyCount(onPlan: plan, ofRule: rule)
    }

    var accountRoom: AccountBudget.Amounts {
        AccountBudget.Amounts(keyMemory: state.maximumKeys * NodeConfiguration.bytesPerKey, buckets: bucketRoom.count)
    }

    /// Divides the budget for live keys between the owners and the log.
    mutating func shareBudget() { bucketRoom = (owner.shareBudget(with: state), ticks) }

    /// Whether a key of a rule without accounts must ask its account all the same.
    func mayBeBlocked(_ bucket: RequestedBucket, key: KeyBytes) -> Bool {
        guard state.accounts.hasBlocks, bucket.ruleHash != 0, !bucket.isInLog,
            let id = holder.identity(of: bucket, key: key)?.id
        else {
            return false
        }
        return state.accounts.mayBeBlocked(id)
    }

    func mayBeBlocked(_ request: PendingRequest) -> Bool {
        guard let joint = request.joint else { return mayBeBlocked(request.bucket, key: request.keyBytes) }
        return joint.permits.contains { mayBeBlocked($0.bucket, key: KeyBytes($0.key)) }
    }

    /// The buckets in a client's report whose keys may be blocked without its knowing.
    func blockedBuckets(in report: Report) -> Set<BucketID> {
        guard state.accounts.hasBlocks, let directory else { return [] }
        return Set(
            report.items.compactMap { item in
                guard let name = item.name,
                    let bucket = directory.bucket(rule: name.rule.span.bytes, key: name.key.span.bytes)
                else { return nil }
                return !bucket.isAccount && mayBeBlocked(bucket, key: KeyBytes(name.key)) ? item.id : nil
            })
    }

    /// A report that asks for no allowance of a blocked key. The table would spend it without asking the account.
    func withoutBlockedLoans(_ report: Report) -> Report {
        guard state.accounts.hasBlocks else { return report }
        var report: Report = report
        for i in report.items.indices where report.items[i].want > 0 {
            guard let key = report.items[i].key, state.accounts.mayBeBlocked(key.id) else { continue }
            (report.items[i].want, report.items[i].reportsSpent) = (0, false)
        }
        return report
    }

    // MARK: Operations

    mutating func receive(_ operations: [AccountOperation], first: UInt64, from client: ClientID, now: ClockTime) {
        guard first >= accountClients[client, default: AccountClient()].nextNumber else { return }
        accountClients[client, default: AccountClient()].nextNumber = first + UInt64(operations.count)
        var (call, hasRoom): (UInt32, Bool) = (0, true)
        for (i, var operation) in operations.enumerated() {
            // A call is taken or turned away whole.
            if i == 0 || !operation.continuesCall(of: operations[i - 1]) {
                hasRoom = accountClients[client]!.pending < AccountClient.maximumPending
                // A client's number for a call may be that of its neighbour in the batch.
                call = operation.call == 0 ? 0 : holder.nextCallNumber()
            }
            if case .request(var request) = operation, call != 0 {
                request.call = call
                operation = .request(request)
            }
            accountClients[client]!.pending += 1
            let caller: AccountBatcher.Caller = .client(id: client.rawValue, number: first + UInt64(i))
            if hasRoom {
                submit(operation, for: caller, now: now)
            } else {
                deliver(.answer(AccountAnswer(.overloaded)), to: caller, now: now)
            }
        }
    }

    mutating func submit(_ asked: consuming AccountOperation, for caller: AccountBatcher.Caller, now: ClockTime) {
        guard !state.awaitsSwitch else { return deliver(.answer(AccountAnswer(.noRule)), to: caller, now: now) }
        var outcome: AccountOutcome?
        switch consume asked {
        case .request(var request):
            state.withhold(credentialOf: &request)
            addInheritance(to: &request, now: now)
            outcome = accountBatcher.submit(
                &request, for: caller, table: state.accounts, context: accountContext, now: now)
            if outcome != nil { state.accounts.addReservations(to: &outcome!, of: request) }
        case let other:
            outcome = accountBatcher.submit(
                other, for: caller, table: state.accounts, context: accountContext, now: now)
        }
        if let outcome { deliver(outcome, to: caller, now: now) }
    }

    /// See ``Holder/rateAlone(for:by:now:)``.
    mutating func rateAlone(for request: PendingRequest, now: ClockTime) -> RequestedBucket? {
        let context: AccountBatcher.Context = accountContext
        return holder.rateAlone(
            for: request, by: { accountBatcher.answer(&$0, from: state.accounts, context: context, now: now) }, now: now
        )
    }

    private var accountContext: AccountBatcher.Context {
        AccountBatcher.Context(
            room: accountRoom, drift: state.parameters.drift,
            isCurrent: raft.leader != nil && state.applied >= raft.commitIndex)
    }

    /// Passes the holder's operations on, and proposes the batches that are due. Returns whether there were any.
    mutating func proposeAccounts(now: ClockTime, isTick: Bool) -> Bool {
        if isTick || accountBatcher.hasRequeued {
            for (caller, outcome) in accountBatcher.expire(now: now) { deliver(outcome, to: caller, now: now) }
        }
        if isTick, ticks >= bucketRoom.tick + 25 { shareBudget() }
        if isTick, ticks % 100 == 0, raft.role == .leader {
            for operation in state.accounts.makingRoom(in: accountRoom) { submit(operation, for: .nobody, now: now) }
        }
        // Plain commands come after the allowances that return for them, and before the holder borrows again.
        preparePlainLists(now: now)
        let hasReturned: Bool = !plainLists.ready.isEmpty && submitOwnOperations(now: now)
        sendPlainLists(now: now)
        while let (bucket, key) = holder.nextSharedKey {
            holder.decideByShare(knowing: look(at: bucket, key: key, now: now), now: now)
        }
        if holder.hasAccountWork {
            let context: AccountBatcher.Context = accountContext
            holder.serveAccounts(store: store, now: now) {
                accountBatcher.answer(&$0, from: state.accounts, context: context, now: now)
            }
        }
        let hasAsked: Bool = submitOwnOperations(now: now)
        var batches: [AccountBatch] = dueBatches(now: now, isTick: isTick)
        for i in batches.indices { batches[i].deadline = deadline(now: now) }
        // A batch that is not appended is lost. The batcher repeats it later.
        for i in batches.indices where raft.role != .leader || stamp(&batches[i], now: now) {
            _ = propose(.accounts(batches[i]))
        }
        return hasReturned || hasAsked || !batches.isEmpty
    }

    private mutating func dueBatches(now: ClockTime, isTick: Bool) -> [AccountBatch] {
        guard !state.awaitsSwitch else { return [] }
        guard leftovers.remain(beside: state.accounts) else {
            return accountBatcher.flush(applied: state.applied, now: now, isTick: isTick)
        }
        return raft.leader != nil ? leftovers.flush(now: now) : []
    }

    /// Passes the holder's operations to the batcher. Returns whether there were any.
    private mutating func submitOwnOperations(now: ClockTime) -> Bool {
        guard var own = holder.takeAccountOperations() else { return false }
        for i in own.operations.indices { submit(own.operations[i], for: .holder(own.first + UInt64(i)), now: now) }
        holder.reuse(&own.operations)
        return true
    }

    /// Handles a batch that has counted, in the order of its operations.
    mutating func applied(_ batch: AccountBatch, outcomes: [AccountOutcome], now: ClockTime) {
        let callers: [AccountBatcher.Caller] =
            batch.proposer == owner.processID
            ? accountBatcher.applied(batch.number, outcomes: outcomes, clock: state.accounts.clock, now: now) : []
        holder.expectDecisions(callers.count)
        for i in outcomes.indices {
            switch batch.operations[i] {
            case .change(let request, _):
                if case .changed(let answer) = outcomes[i], answer.hasChanged { changed(by: request, now: now) }
            case .end, .giveUp:
                guard case .ended(let ended?) = outcomes[i] else { break }
                holder.expectRest(of: ended, store: store, now: now)
                if i < callers.count, case .holder = callers[i] { break }
                guard batch.proposer.node == configuration.node else { break }
                holder.repeatRefunds(of: ended, now: now)
            case .undo(let undo): holder.expectTokens(of: undo, store: store, now: now)
            case .plain(let commands): applied(commands, now: now)
            default: break
            }
            guard i < callers.count else { continue }
            var outcome: AccountOutcome = outcomes[i]
            if state.accounts.holds.count > 0, case .request(let request) = batch.operations[i] {
                state.accounts.addReservations(to: &outcome, of: request)
            }
            deliver(outcome, to: callers[i], now: now)
            if case .client = callers[i], case .request(let request) = batch.operations[i],
                case .answer(let answer) = outcomes[i], answer.lent > 0
            {
                returnIfUnheard(answer, to: request, of: callers[i], now: now)
            }
        }
    }

    /// Puts back an allowance whose client has disconnected, as it does when the log is slow.
    private mutating func returnIfUnheard(
        _ answer: AccountAnswer, to request: AccountRequest, of caller: AccountBatcher.Caller, now: ClockTime
    ) {
        guard case .client(let id, _) = caller, accountClients[ClientID(id)] == nil else { return }
        let returned = AccountReturn(answer.lent, of: request.account, request.limits, countedBy: answer)
        submit(.putBack(returned), for: caller, now: now)
    }

    mutating func deliver(_ outcome: AccountOutcome, to caller: AccountBatcher.Caller, now: ClockTime) {
        switch (caller, outcome) {
        case (.holder(let number), .answer(let answer)): holder.receive(answer, to: number, store: store, now: now)
        case (.client(let id, let number), .answer(let answer)):
            let client = ClientID(id)
            // Expected: the client may have disconnected.
            guard let at = accountClients.index(forKey: client) else { return }
            accountClients.values[at].pending -= 1
            if accountClients.values[at].answers.isEmpty { answeredClients.append(client) }
            accountClients.values[at].answers.append(NumberedAnswer(number: number, answer: answer))
        case (.client, .ended): deliver(.answer(AccountAnswer()), to: caller, now: now)
        case (.keyRequest(let number), .changed(let answer)): continueKeyRequest(number, after: answer, now: now)
        case (.keyRequest(let number), .answer(let answer)): continueKeyRequest(number, afterReading: answer, now: now)
        case (.holder(let number), .ended(let ended)): holder.receive(ended, to: number, store: store, now: now)
        case (.holder(let number), .notEnded(let why)): holder.receive(why, to: number, now: now)
        case (.holder(let number), .undone(let result)): holder.receive(result, to: number, now: now)
        case (.holder(let number), .progressed(let result)): holder.receive(result, to: number, now: now)
        case (.journal(let number), .journal(let answer)): outputs.journalAnswers.append((number, answer))
        case (.journal(let number), .answer(let answer)):
            outputs.journalAnswers.append((number, .unavailable(answer.refusal.failure ?? .timeout)))
        case (.change(let number), .answer(let answer)):
            guard let at = changes.firstIndex(where: { $0.number == number }) else { return }
            changes.remove(at: at)
            complete(number, answer.refusal == .quota ? .applied(state.applied) : .unknown)
        case (.plain(let number), _): answerPlainList(number, outcome, now: now)
        case (.nobody, _): break
        case (.holder, _), (.client, _), (.keyRequest, _), (.change, _), (.journal, _):
            preconditionFailure("\(outcome) is not the kind of outcome that \(caller) waits for")
        }
    }

    /// Sends clients the answers that have come since the last call.
    mutating func answerAccountClients() {
        for client in answeredClients.takeAll() {
            let answers: [NumberedAnswer] = accountClients[client]?.answers.takeAll() ?? []
            // The answer about a sliding quota can have kilobytes.
            let size: Int = answers.contains { $0.answer.particulars != nil } ? 16 : AccountOperation.maximumPerBatch
            for start in stride(from: 0, to: answers.count, by: size) {
                let part: [NumberedAnswer] = Array(answers[start...].prefix(size))
                outputs.clientMessages.append((client, .accountAnswers(part)))
            }
        }
    }
}
