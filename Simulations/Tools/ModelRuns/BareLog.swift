import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator

/// One replica that applies each entry at once, by a perfect clock. It has no Raft, no owners and no loans.
///
/// A holder turns calls into operations, and outcomes into decisions. Every operation goes to the log, also a look.
final class BareLog {
    private var state = ReplicatedState()
    private var holder = Holder(
        .node(ofCluster: 1), seed: 1, requestTimeout: 1_000_000_000, isolationAfter: 2_000_000_000)
    private let store = TableStore(capacity: 16)
    /// In nanoseconds since 1970.
    private let start: Int64
    private var clock = ClockTime(ns: 0)
    private var lastBatchAt = ClockTime(ns: 0)
    /// What its node would send if it had answered the last call with 503.
    private var withdrawal: Withdrawal?

    private static let process = NodeProcessID(node: NodeID(1), incarnation: 1)

    init(seed: UInt64, start: Int64) {
        self.start = start
        var parameters = ClusterParameters()
        parameters.rho = 1
        apply(.genesis(Genesis(secretHigh: seed, secretLow: ~seed, cluster: 1, parameters: parameters)))
        apply(.upgrade(to: .newest))
        holder.setDrift(parameters.drift)
        holder.stopBorrowing(store: store, now: clock)
        renewDirectory()
        tick()
    }

    /// In nanoseconds since 1970.
    var time: Int64 { start + clock.ns }

    var directory: RuleDirectory { holder.directory! }

    /// Lets time pass. The log hears of it with the next batch.
    func skip(_ duration: Int64) { clock = clock + duration }

    /// Applies a batch without operations.
    func tick() { apply(batchOf: []) }

    /// Replaces the state with what its snapshot says.
    func restart() {
        let snapshot: [UInt8] = state.snapshot()
        state = try! ReplicatedState(snapshot: snapshot)
    }

    // MARK: Calls

    func answer(to call: Call) -> Call.Answer {
        if call.request.isDirect {
            holder.submit(direct: call.request, sink: 0, store: store, now: clock)
        } else {
            holder.submit(call.request, sink: 0, now: clock)
        }
        serveHolder()
        guard let decided = holder.takeDecided().first else {
            // The log has asked to send it again, which only a loan or a move can justify.
            return Call.Answer(.unavailable(.timeout, limit: 0))
        }
        return Call.Answer(decided.decision, joint: decided.joint)
    }

    /// The withdrawal of the last call since the last time; nil if there is nothing to withdraw.
    func takeWithdrawal() -> Withdrawal? { withdrawal.take() }

    func withdraw(_ withdrawal: Withdrawal) {
        apply(batchOf: [.withdraw(withdrawal)])
        holder.expectTokens(of: withdrawal.keys, store: store, now: clock)
    }

    func release(_ ids: [IdempotencyKey]) { apply(batchOf: [.release(ids)]) }

    /// Gives up the turns with these ``Decision/turnNumber``s.
    func abandon(turns: [UInt64]) {
        holder.abandon(turns: turns)
        _ = holder.giveUpTurns(logTime: state.accounts.clock.time, store: store, now: clock)
        serveHolder()
    }

    private func serveHolder() {
        holder.serveAccounts(store: store, now: clock)
        guard let outgoing = holder.takeOperations() else { return }
        var (numbers, operations): ([UInt64], [AccountOperation]) = ([], [])
        outgoing.forEachNumbered { number, operation in
            numbers.append(number)
            operations.append(operation)
        }
        for (i, var outcome) in apply(batchOf: operations).enumerated() {
            state.accounts.addReservations(to: &outcome, of: operations[i])
            if case .undo(let undo) = operations[i] { holder.expectTokens(of: undo.keys, store: store, now: clock) }
            withdrawal = Withdrawal(of: operations[i], after: outcome) ?? withdrawal
            holder.receive(outcome, to: numbers[i], store: store, now: clock)
        }
        serveHolder()
    }

    // MARK: Operators

    /// Returns false if the changes were refused.
    func change(_ changes: [RuleChange]) -> Bool {
        tick()
        let request = RequestID(incarnation: 1, number: state.applied)
        let effects: [Effect] = apply(.rules(changes, request))
        renewDirectory()
        while state.awaitsBatch { tick() }
        return effects.contains(.done(request, refusal: nil))
    }

    func answer(to request: KeyRequest) -> KeyAnswer {
        if let fault = request.fault { return .refused(fault) }
        if let query = request.query {
            apply(batchOf: [.readClock])
            return state.page(query, ofRule: request.rule)
        }
        guard case .changed(let answer) = apply(batchOf: [.change(request, by: .unknown)])[0] else {
            preconditionFailure("a change has the outcome of another operation")
        }
        switch answer {
        case .done(nil): return .done(look(after: request))
        case .replayed(nil): return .replayed(look(after: request))
        default: return answer
        }
    }

    /// The state of a request's key; nil if it was erased, or if there is no such rule.
    private func look(after request: KeyRequest) -> KeyState? {
        let (rule, key): ([UInt8], [UInt8]) = (Array(request.rule.utf8), request.items[0].key)
        guard request.items[0].action != .erase, request.others.isEmpty,
            let own = directory.bucket(rule: rule.span.bytes, key: key.span.bytes)
        else { return nil }
        var bucket: RequestedBucket = (request.plan.flatMap { directory.bucket(own, plan: $0) } ?? own).with(.critical)
        (bucket.listsLimits, bucket.isShadow) = (true, false)
        let decision: Decision = answer(to: Call(taking: 0, from: bucket, key: key)).decision
        guard decision.outcome != .unavailable else { return nil }
        var shown = KeyState(
            plan: decision.account?.plan, blockedUntil: decision.account?.blockedUntil,
            limits: decision.account?.limits ?? [LimitStanding(rate: bucket, decision)])
        let stored: Account = state.accounts.account(of: key, rule: request.rule)
        shown.terms = stored.ownTerms ?? KeyTerms()
        shown.planEnd = stored.endOfPlan(after: state.accounts.clock.time)
        return shown
    }

    func notices(after cursor: Notice.Cursor?, top: Int, of rule: String) -> NoticePage {
        tick()
        return state.accounts.notices(after: cursor, top: top, in: 1, isWanted: { $0 == rule })
    }

    func journal(after cursor: JournalPage.Cursor?, top: Int) -> JournalAnswer {
        tick()
        return state.accounts.journal.page(after: cursor, top: top, in: 1)
    }

    func acknowledgeJournal(through cursor: JournalPage.Cursor) -> JournalAnswer {
        apply(batchOf: [.acknowledge(through: cursor.count)])
        guard case .page(let page) = journal(after: nil, top: JournalPage.maximumTop) else { return .foreignCursor }
        return .acknowledged(waiting: UInt64(page.count), outboxUsed: page.outboxUsed)
    }

    // MARK: Entries

    private func renewDirectory() {
        let genesis: Genesis = state.genesis!
        holder.directory = RuleDirectory(
            rules: state.housedRules, hash: KeyedHash(secret: (genesis.secretHigh, genesis.secretLow)),
            drift: genesis.parameters.drift)
    }

    @discardableResult
    private func apply(batchOf operations: [AccountOperation]) -> [AccountOutcome] {
        var batch = AccountBatch(
            proposer: BareLog.process, number: state.applied, after: state.applied, operations: operations)
        batch.clock = ClockReading(wall: time, passed: clock - lastBatchAt)
        batch.clock.refill = RefillClock.Reading(run: 1, elapsed: clock.ns)
        lastBatchAt = clock
        for case .accounts(let outcomes) in apply(.accounts(batch)) { return outcomes }
        preconditionFailure("batch \(batch.number) has not counted")
    }

    @discardableResult
    private func apply(_ command: Command) -> [Effect] {
        let index: LogIndex = state.applied + 1
        return state.apply(command, at: index)
    }
}
