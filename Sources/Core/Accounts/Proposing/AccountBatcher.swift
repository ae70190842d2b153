package import MillraceBasics
package import MillraceLimiterCore

/// A node's operations on accounts, on their way to the log.
///
/// It answers what changes nothing from the node's own replica, and puts the rest into batches. Each operation gets
/// exactly one outcome, and the log applies it at most once.
package struct AccountBatcher: Sendable {
    /// Who waits for the outcome of an operation. Each numbers its operations.
    package enum Caller: Hashable, Sendable {
        case holder(UInt64)
        case client(id: UInt64, number: UInt64)
        /// A request about keys.
        case keyRequest(UInt64)
        /// A change that ends with a completion, like one of the rules.
        case change(UInt64)
        case plain(UInt64)
        /// The reader of the journal.
        case journal(UInt64)
        case nobody
    }

    /// What the node knows beside its accounts.
    package struct Context {
        package var room: AccountBudget.Amounts
        package var drift: DriftBound
        /// Whether the node has a leader, and has applied all that it knows to be committed.
        package var isCurrent: Bool

        package init(room: AccountBudget.Amounts, drift: DriftBound, isCurrent: Bool) {
            (self.room, self.drift, self.isCurrent) = (room, drift, isCurrent)
        }
    }

    /// Operations that have waited so long for a batch are dropped, since nobody waits for them any more. The times are
    /// in nanoseconds.
    package struct Timeouts: Sendable {
        package let request: Int64
        /// For operators' changes.
        package let change: Int64

        /// `callers` is how long a call waits before `onIsolation` decides.
        package init(callers: Int64 = 1_000_000_000) {
            (request, change) = (callers + callers / 4, 5 * max(callers, 1_000_000_000))
        }
    }

    private struct Pending {
        var operation: AccountOperation
        var caller: Caller
        var since: ClockTime
        /// What it may take of the budget.
        var takes: AccountBudget.Amounts
        /// Those of its operation, which is costly to read.
        var account: BucketID?
        var records: Int = 1
        /// Whether no key can have more tokens afterwards.
        var onlyTakes: Bool
        let inPlace = InPlace()

        /// Adds 1 or -1 to the count of each account that it concerns.
        @inline(__always)
        func add(_ sign: Int, to counts: inout WorkTable<BucketID, Int>) {
            if let account { return counts.add(sign, to: account) }
            guard case .call(let call) = operation else { return }
            call.permits.span.forEachInPlace { counts.add(sign, to: $1.account) }
        }

        /// Whether nobody waits for it any more. Returned tokens are never too late.
        func isLate(by timeouts: Timeouts, at now: ClockTime) -> Bool {
            guard now - since > timeouts.request else { return false }
            return switch operation {
            case .request, .call, .lockOut, .end, .progress, .renew, .undo, .plain, .forgetIDs, .forgetWindows,
                .forgetNotices, .release:
                true
            case .change, .setClock, .readClock, .acknowledge, .changeJournal:
                now - since > timeouts.change
            case .putBack, .giveUp, .withdraw, .drains: false
            }
        }
    }

    private struct Batch {
        var number: UInt64
        var pending: [Pending]
        var since: ClockTime
        /// Nil if it is due at once.
        var proposedAt: ClockTime?
        /// Whether one of its callers was told that nobody could decide. Then it is never proposed again.
        var isGivenUp: Bool = false

        var operations: [AccountOperation] { pending.indices.map { pending[$0].operation } }

        func isLate(by timeouts: Timeouts, at now: ClockTime) -> Bool {
            var isLate: Bool = false
            pending.span.forEachInPlace { if $1.isLate(by: timeouts, at: now) { isLate = true } }
            return isLate
        }
    }

    /// The cluster's clock at this process's last batch, with the time that the batch took.
    private typealias Anchor = (clock: ClusterClock, appliedAt: ClockTime, delay: Int64)

    private let process: NodeProcessID
    package let timeouts: Timeouts
    private var queue: [Pending] = []
    private var inFlight: [Batch] = []
    private var nextBatch: UInt64 = 1
    /// The number of pending operations of each account. A later one must not overtake them.
    private var pendingByAccount = WorkTable<BucketID, Int>()
    /// The number of pending operations that may give a key tokens.
    private var pendingReturns: Int = 0
    /// The ``AccountOperation/records`` of the pending operations.
    package private(set) var pendingRecords: Int = 0
    /// What the pending operations may take of the budget, and what the last request may take for its key.
    private var promised = AccountBudget.Amounts()
    private var newKey = AccountBudget.Amounts()
    private var recentIDs = RecentIDs()
    private var recentGrants = RecentIDs()
    /// What the replica has said about the last request.
    private var ruling = Ruling()
    private let inPlace = InPlace()
    /// Whether a batch is due even without operations: to overtake one that was given up, or to move the clock.
    package var needsBatch: Bool = false
    /// Whether operations have come back to the queue, so that ``expire(now:)`` is due before the next flush.
    package private(set) var hasRequeued: Bool = false
    private var anchor: Anchor?
    /// Requests for new keys that were refused for lack of memory.
    package private(set) var refusedKeys: UInt64 = 0
    /// The limit of the last of them.
    package var limitWithoutRoom: BudgetedLimit?
    /// Calls that were refused for lack of memory for their ids.
    package private(set) var refusedIDs: UInt64 = 0

    /// The maximum number of operations that wait for a batch. Beyond that, requests are answered `overloaded`.
    package static var maximumQueued: Int { 65_536 }
    private static var maximumBatches: Int { 2 }
    /// A batch must stay below Raft's limit for a proposal, which is a mebibyte.
    private static var maximumBytes: Int { 1_000_000 }
    /// How long a batch waits before it is repeated, in nanoseconds.
    static var proposalTimeout: Int64 { 150_000_000 }
    /// How long the node's estimate of the cluster's time holds. Wall clocks may jump, and the node may be cut off.
    private static var anchorLife: Int64 { 1_000_000_000 }
    /// How long after it was proposed a batch may reach the leader's log.
    package static var travelTime: Int64 { 3_000_000_000 }

    package init(process: NodeProcessID, timeouts: Timeouts = Timeouts()) {
        (self.process, self.timeouts) = (process, timeouts)
    }

    /// The number of operations without an outcome.
    package var pendingCount: Int { inFlight.reduce(queue.count) { $0 + $1.pending.count } }

    /// How many grants with an id this node has lately proposed for the rule with this hash.
    package func grants(of rule: UInt64, at now: ClockTime) -> Int { recentGrants.count(of: rule, at: now) }

    /// Takes an operation. Returns its outcome if that is known at once.
    package mutating func submit(
        _ operation: AccountOperation, for caller: Caller, table: borrowing AccountTable, context: Context,
        now: ClockTime
    ) -> AccountOutcome? {
        if case .request(var request) = operation {
            return submit(&request, for: caller, table: table, context: context, now: now)
        }
        var operation: AccountOperation = operation
        if case .change(let request, _) = operation, request.idempotencyKey != nil, request.isLikeGrant {
            recentGrants.add(1, to: table.hash(ofRule: request.rule), at: now)
        }
        var takes = AccountBudget.Amounts()
        let budget: AccountBudget = table.budget(of: context.room, pending: promised)
        switch operation {
        case .call(var call):
            if call.permits[0].hasAutomaticID, let early = earlyRefusal(by: table, context: context, now: now),
                let outcome = early.outcome(of: call, in: table)
            {
                return .call(outcome)
            }
            // Each permit must find what those before it have taken.
            for i in call.permits.indices {
                _ = prepare(&call.permits[i], by: table, context: context, now: now)
                let more: AccountBudget.Amounts = budgetTaken(by: call.permits[i], now: now)
                takes.add(more)
                promised.add(more)
            }
            promised.add(takes, times: -1)
            operation = .call(call)
        case .plain(let commands):
            let room = table.room(for: commands.all, pending: promised.places, in: budget)
            (operation, takes.places) = (.plain(PlainCommands(commands.all, room: room.allowed)), room.expected)
        case .end(let id, let actual, var call?, let labels):
            let parts: [Reserved.Part] = table.holds[id]?.parts ?? []
            let rule: UInt64 = parts.first?.rule ?? 0
            if budget.hasID(besides: recentIDs.count(of: rule, at: now)) {
                takes.ids = 1 + parts.count
                recentIDs.add(takes.ids, to: rule, at: now)
            } else {
                // A reservation must be able to end. It ends once anyway, so a repeat only gets another answer.
                call.use = .check
                operation = .end(reservation: id, actual: actual, id: call, labels: labels)
            }
        case .renew, .withdraw:
            guard table.takesRenewalsAndWithdrawals else { return AccountOutcome(.notUpgraded, of: operation) }
        case .undo(var undo):
            if budget.hasID(besides: recentIDs.count(of: undo.keys[0].rule, at: now)) {
                takes.ids = 1
                recentIDs.add(1, to: undo.keys[0].rule, at: now)
            } else {
                undo.asAcquire.use = .refuse
            }
            if !undo.keys.contains(where: { table.hasJournal($0.rule) }) { undo.note = nil }
            operation = .undo(undo)
        case .change(var request, let origin) where request.note != nil:
            if !request.parts.contains(where: { table.hasJournal(table.hash(ofRule: $0.rule)) }) { request.note = nil }
            operation = .change(request, by: origin)
        case .lockOut(let account, let rule, _):
            guard table.hasRoom(toLockOut: account, of: rule, in: budget) else {
                return .answer(AccountAnswer(.refused(by: .room)))
            }
            takes.places = 1
        default: break
        }
        return add(
            Pending(
                operation: operation, caller: caller, since: now, takes: takes, account: operation.account,
                records: operation.records, onlyTakes: operation.onlyTakes))
    }

    /// The same for a request, which is too large to be copied at each step.
    package mutating func submit(
        _ request: inout AccountRequest, for caller: Caller, table: borrowing AccountTable, context: Context,
        now: ClockTime
    ) -> AccountOutcome? {
        if request.hasAutomaticID, let early = earlyRefusal(by: table, context: context, now: now),
            let answer = early.answer(to: request, in: table)
        {
            return .answer(answer)
        }
        if let answer = answer(&request, from: table, context: context, now: now) { return .answer(answer) }
        let takes: AccountBudget.Amounts = budgetTaken(by: request, now: now)
        return add(
            Pending(
                operation: .request(request), caller: caller, since: now, takes: takes, account: request.account,
                onlyTakes: request.purpose == .take))
    }

    /// Nil unless the replica is fit to refuse calls. A call must not overtake the tokens that were returned for it.
    private func earlyRefusal(by table: borrowing AccountTable, context: Context, now: ClockTime) -> EarlyRefusal? {
        guard context.isCurrent, pendingReturns == 0, !table.hasChangedRules, let anchor = freshAnchor(at: now),
            let clock = clock(of: table, now: now)
        else { return nil }
        return EarlyRefusal(clock: clock, delay: anchor.delay, drift: context.drift)
    }

    /// What the request that was prepared last may take.
    @inline(__always)
    private mutating func budgetTaken(by request: borrowing AccountRequest, now: ClockTime) -> AccountBudget.Amounts {
        var takes: AccountBudget.Amounts = request.mayOpen ? newKey : AccountBudget.Amounts()
        if request.id?.use == .record {
            takes.ids = 1
            recentIDs.add(1, to: request.limits.rule ?? 0, at: now)
        }
        return takes
    }

    /// Answers a request from the replica. If only the log can, it readies the request for that, and returns nil.
    package mutating func answer(
        _ request: inout AccountRequest, from table: borrowing AccountTable, context: Context, now: ClockTime
    ) -> AccountAnswer? {
        guard prepare(&request, by: table, context: context, now: now), context.isCurrent, !request.needsLog,
            ruling.isReadOnly, pendingByAccount[request.account] == nil, !table.plain.has(request, at: table.clock),
            !table.hasChangedRules,
            let answer = ruling.answer(to: request, delay: freshAnchor(at: now)?.delay)
        else { return nil }
        count(answer.result, of: request)
        return answer
    }

    /// Fills in what only the proposing node decides. Returns whether it has asked the replica for a ``ruling``.
    private mutating func prepare(
        _ request: inout AccountRequest, by table: borrowing AccountTable, context: Context, now: ClockTime
    ) -> Bool {
        if request.note != nil, !table.hasJournal(request.limits.rule ?? 0) { request.note = nil }
        if !table.takesRenewalsAndWithdrawals { request.id?.serial = 0 }
        if request.want > 0, !table.lends(to: request, drift: context.drift) { request.want = 0 }
        let budget: AccountBudget = table.budget(of: context.room, pending: promised)
        if request.id?.use == .record, !budget.hasID(besides: recentIDs.count(of: request.limits.rule ?? 0, at: now)),
            request.purpose != .charge || !budget.hasIDForCharge
        {
            // A proxy could only turn its visitor away.
            let isOfProxy: Bool = request.hasAutomaticID && request.id!.attempt == 0 && request.purpose == .take
            request.id!.use = isOfProxy ? .check : .refuse
        }
        request.mayOpen = table.hasRoom(for: request.account, under: request.limits, in: budget)
        // The replica could only say whether its key is new. While few are, it does no harm to assume that.
        if request.needsLog, request.mayOpen, promised.places < context.room.places / 64 {
            newKey = AccountBudget.Amounts(places: request.places, buckets: 1)
            return false
        }
        let estimate: ClusterClock = clock(of: table, now: now) ?? table.clock
        if let isNew = table.isNewOnShortWay(request, at: estimate) {
            newKey = AccountBudget.Amounts(places: isNew ? request.places : 0)
            return false
        }
        table.examine(request, at: estimate, drift: context.drift, into: &ruling)
        newKey = AccountBudget.Amounts()
        if ruling.isNew { newKey = ruling.windows.isEmpty ? .init(buckets: 1) : .init(places: request.places) }
        return true
    }

    /// Returns a failure if the queue is full.
    private mutating func add(_ pending: consuming Pending) -> AccountOutcome? {
        if queue.count >= Self.maximumQueued {
            // Tokens that come back have room of their own.
            guard pending.operation.returnsTokens, queue.count < 2 * Self.maximumQueued else {
                return Self.failure(.overloaded, of: pending.operation)
            }
        }
        pending.add(1, to: &pendingByAccount)
        if !pending.onlyTakes { pendingReturns += 1 }
        pendingRecords += pending.records
        promised.add(pending.takes)
        queue.append(pending)
        return nil
    }

    /// The cluster's clock now at the earliest; nil if this node has not seen it lately.
    package func clock(of table: borrowing AccountTable, now: ClockTime) -> ClusterClock? {
        guard let anchor = freshAnchor(at: now) else { return nil }
        let passed: Int64 = now - anchor.appliedAt
        var clock: ClusterClock = table.clock
        clock.time = max(clock.time, anchor.clock.time + passed)
        clock.steady = max(clock.steady, anchor.clock.steady + passed)
        clock.refill.time = max(clock.refill.time, anchor.clock.refill.time + passed)
        return clock
    }

    private func freshAnchor(at now: ClockTime) -> Anchor? {
        anchor.flatMap { now - $0.appliedAt < Self.anchorLife ? $0 : nil }
    }

    /// The batches to propose: new ones, and repeats of those that may be lost. `applied` is the last applied entry.
    ///
    /// Between ticks, a few operations wait for the batch in flight, so that batches grow with the load.
    package mutating func flush(applied: LogIndex, now: ClockTime, isTick: Bool) -> [AccountBatch] {
        while !queue.isEmpty, inFlight.count < Self.maximumBatches {
            guard inFlight.isEmpty || isTick || queue.count >= GroupCommit.largeBatch else { break }
            var (count, records, bytes): (Int, Int, Int) = (0, 0, 0)
            queue.span.extracting(first: AccountOperation.maximumPerBatch).forEachInPlace { i, pending in
                records += pending.records
                bytes += pending.operation.maximumBytes
                if i == 0 || bytes <= Self.maximumBytes && records <= AccountOperation.maximumPerBatch { count += 1 }
            }
            let taken: [Pending] = count == queue.count ? queue.takeBatch() : Array(queue.prefix(count))
            if !queue.isEmpty { queue.removeFirst(count) }
            inFlight.append(Batch(number: nextBatch, pending: taken, since: now))
            nextBatch += 1
        }
        func isDue(_ batch: Batch) -> Bool {
            !batch.isGivenUp && batch.proposedAt.map { now - $0 > Self.proposalTimeout } ?? true
        }
        for i in inFlight.indices where isDue(inFlight[i]) && inFlight[i].isLate(by: timeouts, at: now) {
            (inFlight[i].isGivenUp, needsBatch) = (true, true)
        }
        if needsBatch, inFlight.last?.isGivenUp != false {
            inFlight.append(Batch(number: nextBatch, pending: [], since: now))
            nextBatch += 1
        }
        needsBatch = false
        var due: [AccountBatch] = []
        for i in inFlight.indices where isDue(inFlight[i]) {
            inFlight[i].proposedAt = now
            let operations: [AccountOperation] = inFlight[i].operations
            due.append(
                AccountBatch(proposer: process, number: inFlight[i].number, after: applied, operations: operations))
        }
        return due
    }

    /// The ``LeftoverBatches`` of this process, which must propose nothing afterwards. So it will give no verdict on
    /// the attempts that are in flight, and withdraws them.
    package func leftovers(applied: LogIndex) -> [AccountBatch] {
        var batches: [(number: UInt64, operations: [AccountOperation])] = inFlight.map { ($0.number, $0.operations) }
        let unsent: [AccountOperation] =
            queue.map(\.operation) + inFlight.flatMap(\.operations).compactMap(Withdrawal.init).map { .withdraw($0) }
        let size: Int = Self.maximumBytes / 2_048
        for (number, start) in zip(nextBatch..., stride(from: 0, to: unsent.count, by: size)) {
            batches.append((number, Array(unsent[start...].prefix(size))))
        }
        var room: Int = LeftoverBatches.maximumOperations
        return batches.compactMap { number, operations in
            let kept: [AccountOperation] = Array(operations.filter(\.returnsTokens).prefix(room))
            room -= kept.count
            var batch = AccountBatch(proposer: process, number: number, after: applied, operations: kept)
            // It gets a real one when it is proposed. Only the last bytes of a message can do without any.
            batch.deadline = 0
            return kept.isEmpty ? nil : batch
        }
    }

    /// Repeats the batches in flight with the next flush, because they may have been lost with a leader.
    package mutating func repeatBatches() {
        for i in inFlight.indices { inFlight[i].proposedAt = nil }
    }

    /// Repeats a batch whose copy has come to the log after its deadline.
    package mutating func repeatBatch(_ number: UInt64) {
        if let at = inFlight.firstIndex(where: { $0.number == number }) { inFlight[at].proposedAt = nil }
    }

    /// Takes a batch of this process that has counted, and returns who waits for each of its outcomes.
    package mutating func applied(
        _ number: UInt64, outcomes: [AccountOutcome], clock: ClusterClock, now: ClockTime
    ) -> [Caller] {
        guard let at = inFlight.firstIndex(where: { $0.number == number }),
            inFlight[at].pending.count == outcomes.count
        else { return [] }
        let batch: Batch = inFlight[at]
        anchor = (clock, now, now - batch.since)
        // It has overtaken the earlier batches, so the log will never take those.
        queue.insert(contentsOf: inFlight[..<at].flatMap(\.pending), at: 0)
        hasRequeued = hasRequeued || at > 0
        inFlight.removeSubrange(...at)
        var callers: [Caller] = []
        callers.reserveCapacity(outcomes.count)
        batch.pending.span.forEachInPlace { i, pending in
            end(pending)
            count(outcomes[i], of: pending)
            callers.append(pending.caller)
        }
        return callers
    }

    /// Handles a snapshot, which does not say what became of the batches that it contains. So their attempts get no
    /// verdict, and are withdrawn.
    package mutating func restored(_ table: borrowing AccountTable) -> [(caller: Caller, outcome: AccountOutcome)] {
        let last: UInt64 = table.lastBatch(of: process)
        let lost: [Pending] = inFlight.filter { $0.number <= last }.flatMap(\.pending)
        inFlight.removeAll { $0.number <= last }
        for pending in lost {
            let own: Withdrawal? = if case .withdraw(let withdrawal) = pending.operation { withdrawal } else { nil }
            guard let operation = (own ?? Withdrawal(of: pending.operation)).map(AccountOperation.withdraw) else {
                continue
            }
            _ = add(
                Pending(
                    operation: operation, caller: .nobody, since: pending.since, takes: AccountBudget.Amounts(),
                    account: operation.account, onlyTakes: false))
        }
        return fail(lost)
    }

    /// Drops what has waited too long for a batch.
    package mutating func expire(now: ClockTime) -> [(caller: Caller, outcome: AccountOutcome)] {
        hasRequeued = false
        guard let first = queue.first, now - first.since > timeouts.request else { return [] }
        let late: [Pending] = queue.filter { $0.isLate(by: timeouts, at: now) }
        queue.removeAll { [timeouts] in $0.isLate(by: timeouts, at: now) }
        return fail(late)
    }

    /// The clock may have stopped or jumped.
    package mutating func distrustClock() { anchor = nil }

    private mutating func fail(_ lost: [Pending]) -> [(caller: Caller, outcome: AccountOutcome)] {
        for pending in lost { end(pending) }
        return lost.map { ($0.caller, Self.failure(.timeout, of: $0.operation)) }
    }

    private static func failure(_ cause: Decision.Cause, of operation: AccountOperation) -> AccountOutcome {
        guard case .change = operation else { return AccountOutcome(cause, of: operation) }
        return .changed(cause == .timeout ? .unknown : .unavailable("too many requests are waiting: try again"))
    }

    private mutating func end(_ pending: Pending) {
        promised.add(pending.takes, times: -1)
        pending.add(-1, to: &pendingByAccount)
        if !pending.onlyTakes { pendingReturns -= 1 }
        pendingRecords -= pending.records
    }

    /// Counts refusals for lack of memory.
    private mutating func count(_ outcome: AccountOutcome, of pending: Pending) {
        switch outcome {
        case .answer(let answer) where answer.result != .admitted:
            if case .request(let request) = pending.operation { count(answer.result, of: request) }
        case .call(let outcome):
            guard case .call(let call) = pending.operation else { break }
            call.permits.span.forEachInPlace { count(outcome.permits[$0].result, of: $1) }
        case .plain(let results) where results.contains { $0.failure == .noRoom }:
            refusedKeys += UInt64(results.count { $0.failure == .noRoom })
            limitWithoutRoom = .plainKeys
        default: break
        }
    }

    private mutating func count(_ result: CallResult, of request: AccountRequest) {
        if result == .refused(by: .room) {
            refusedKeys += UInt64(request.count)
            limitWithoutRoom = BudgetedLimit(request.limits)
        }
        if result == .undecided(.idsFull) || result == .undecided(.overloaded), request.id?.use == .refuse {
            refusedIDs += 1
        }
    }
}

extension AccountRequest {
    fileprivate var hasAutomaticID: Bool { id?.key.isAutomatic == true }

    /// Its size in a log entry at most.
    fileprivate var maximumBytes: Int { 236 + (key?.count ?? 0) + (note?.byteCount ?? 0) }

    /// What a new key takes of the budget.
    fileprivate var places: Int {
        LimitNumber(limits).placesPerKey + 2 * (key?.count ?? 0) / AccountBudget.bytesPerPlace
    }
}

extension AccountOperation {
    fileprivate var onlyTakes: Bool {
        switch self {
        case .call(let call): call.permits.allSatisfy { $0.purpose == .take }
        case .release, .renew: true
        default: false
        }
    }

    /// Its size in a log entry at most.
    fileprivate var maximumBytes: Int {
        switch self {
        case .change(let request, _): 1_024 + 12 * request.items.count + 256 * request.others.count + request.textBytes
        case .call(let call):
            call.permits.reduce(0) { $0 + $1.maximumBytes }
                + (call.reservation?.parts.reduce(64) { $0 + 144 + $1.watchedKey.count } ?? 0)
        case .plain(let commands): commands.maximumBytes
        case .putBack(let returned): 128 + 8 * returned.counters.count
        case .giveUp: 512
        case .release(let ids): 8 + 8 * ids.count
        case .end(_, let actual, _, let labels): 224 + 9 * (actual.list?.count ?? 0) + (labels?.byteCount ?? 0)
        case .progress(_, .each(let list)): 64 + 9 * list.count
        case .undo(let undo): 1_024 + 24 * undo.keys.count
        case .withdraw(let withdrawal): 1_024 + 24 * withdrawal.keys.count
        case .request(let request): request.maximumBytes
        default: 224 + keyBytes
        }
    }
}
