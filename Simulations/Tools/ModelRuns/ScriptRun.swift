import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceLimiterModel
import MillraceRuleFiles

/// Something that plays scripts: a simulated cluster, or the log's judge alone. Both share what a front end does.
protocol ScriptRun {
    /// The true time, in seconds since 1970.
    var now: Double { get }
    var reader: JournalReader { get }

    func change(_ changes: [RuleChange], at node: Int) -> Model.Answer
    func answer(to request: KeyRequest, at node: Int) -> KeyAnswer
    func notices(after cursor: Notice.Cursor?, top: Int, of rule: String, at node: Int) -> NoticePage?
    func journalAtAllNodes(after cursor: JournalPage.Cursor?, top: Int) -> [JournalAnswer]
    func acknowledgeJournal(through cursor: JournalPage.Cursor, at node: Int) -> JournalAnswer
}

/// A call that its front end answers with an error.
struct Rejection: Error {
    var status: Model.Answer.Status
}

extension IdempotencyKey {
    init(ofScript id: String) {
        let key: IdempotencyKey = IdempotencyKey(id)!
        self = id.hasPrefix(ScriptStep.automaticPrefix) ? key.automatic : key
    }
}

extension ScriptRun {
    /// Nil if the call is about tokens.
    func answer(toOperator call: Model.Call, at node: Int) -> Model.Answer? {
        switch call.plain {
        case .put(let rule):
            guard let rules = try? RuleFile.parse(rule.file, file: "script.yaml") else { return Model.Answer(.invalid) }
            reader.note(call)
            return change(rules.map { .put($0) }, at: node)
        case .delete(let rule):
            reader.note(call)
            return change([.delete(rule)], at: node)
        case .key(let rule, let key, let plan, let change):
            let items: [KeyRequest.Item] = change.actions(at: now).map {
                KeyRequest.Item(key: Array(key.utf8), action: $0)
            }
            var request = KeyRequest(rule: rule, items: items, plan: plan)
            if case .once(let id, _, _) = call {
                (request.idempotencyKey, request.note) = (IdempotencyKey(id), call.note)
            }
            return Model.Answer(answer(to: request, at: node), hasState: change != .erase)
        case .usage(let rule, let key):
            var query = KeyQuery()
            (query.prefix, query.usage) = (Array(key.utf8), .current)
            return Model.Answer(answer(to: KeyRequest(rule: rule, listing: query), at: node))
        case .pastUsage(let rule, let key, let per, let seconds):
            return pastUsage(of: key, rule: rule, per: per, since: now - seconds, at: node)
        case .notices(let rule): return notices(of: rule, at: node)
        case .journal(let rule): return reader.read(rule, from: self, at: node)
        case .acquire, .reserve, .commit, .progress, .renew, .charge, .throttle, .count, .once, .undo: return nil
        }
    }

    /// Makes changes of keys in one request.
    func status(ofChanges calls: [Model.Call], at node: Int) -> Model.Answer.Status {
        let parts: [KeyRequest] = calls.map { call in
            guard case .key(let rule, let key, _, let change) = call else {
                preconditionFailure("\(call) is no change")
            }
            return KeyRequest(
                rule: rule, items: change.actions(at: now).map { .init(key: Array(key.utf8), action: $0) })
        }
        return Model.Answer(answer(to: KeyRequest(together: parts), at: node), hasState: false).status
    }

    /// What a front end makes of the runtime's answer.
    func answer(_ decided: Call.Answer, to call: Model.Call, in directory: RuleDirectory) -> Model.Answer {
        let isCharge: Bool = if case .charge = call.plain { true } else { false }
        var answer = Model.Answer(decided.decision, decided.joint, isOfCharge: isCharge)
        if case .progress(_, let used) = call, used.count == 1, answer.status == .ok {
            answer.progress = answer.progress?.max().map { [$0] }
        }
        // Redis' commands name no limit.
        if call.permits.isEmpty { answer.refusedBy = nil }
        guard !answer.isReplayed, answer.status != .unavailable else { return answer }
        do throws(Rejection) { _ = try request(for: call.plain, in: directory) } catch {
            return Model.Answer(error.status)
        }
        return answer
    }

    func request(for call: Model.Call, in directory: RuleDirectory, isForRepeats: Bool = false) throws(Rejection)
        -> Call
    {
        func permit(_ asked: Model.Permit, _ priority: Priority) throws(Rejection) -> JointCall.Permit {
            try self.permit(asked, priority, isForRepeats: isForRepeats, in: directory)
        }
        switch call {
        case .acquire(let asked, let isCritical):
            let permits = try asked.map { one throws(Rejection) in
                try permit(one, isCritical ? .critical : .normal)
            }
            guard permits.count > 1 else {
                return Call(taking: permits[0].cost, from: permits[0].bucket, key: permits[0].key)
            }
            return Call(taking: permits)
        case .reserve(let id, let asked, let life, let billsProgress):
            let permits = try asked.map { one throws(Rejection) in try permit(one, .normal) }
            return Call(reserving: permits, id: UInt64(id), life: Int64(life * 1e9)).billingProgress(billsProgress)
        case .commit(let id, let actual): return Call(ending: UInt64(id), actual: ActualCosts(actual))
        case .progress(let id, let used): return Call(progressOf: UInt64(id), used: ActualCosts(used))
        case .renew(let id): return Call(renewing: UInt64(id))
        case .undo(let id, let undone, let attempt):
            let permits = try undone.permits.map { one throws(Rejection) in
                try self.permit(one, .normal, isForRepeats: true, in: directory)
            }
            return Call(undoing: permits, key: IdempotencyKey(ofScript: id), attempt: Attempt(attempt)!).noted(
                call.note)
        case .charge(let asked):
            let permits = try asked.map { one throws(Rejection) in
                let look = try permit(Model.Permit(one.rule, one.key, cost: 0, plan: one.plan), .critical)
                return JointCall.Permit(bucket: look.bucket, key: look.key, cost: Int64(one.cost))
            }
            guard directory.rejectedCharge(among: permits) == nil else { throw Rejection(status: .refused) }
            guard permits.count == 1 else { return Call(charging: permits) }
            return Call(charging: permits[0].cost, to: permits[0].bucket, key: permits[0].key)
        case .throttle(let name, let rate, let cost):
            let key: [UInt8] = Array(name.utf8)
            let limit = try! Limit(
                tokens: Int64(rate.tokens), per: Int64(rate.seconds) * ModelRun.second, burst: Int64(rate.burst))
            return Call(taking: Int64(cost), from: directory.bucket(limit: limit, key: key.span.bytes), key: key)
        case .count(let name, let tokens, let seconds, let cost):
            let key: [UInt8] = Array(name.utf8)
            let window = try! CallerWindow(
                tokens: Int64(tokens), end: .after(Int64(seconds * 1e9)), options: .isBounded)
            return Call(taking: Int64(cost), from: directory.bucket(window: window, key: key.span.bytes), key: key)
        case .once(let id, let plain, let attempt):
            let first: Call
            do { first = try request(for: plain, in: directory) } catch {
                guard let recalling = try? request(for: plain, in: directory, isForRepeats: true) else { throw error }
                first = recalling
            }
            return first.idempotent(by: IdempotencyKey(ofScript: id)).attempted(as: attempt.flatMap(Attempt.init))
                .noted(plain.permits.isEmpty ? nil : call.note)
        case .put, .delete, .key, .usage, .pastUsage, .notices, .journal:
            preconditionFailure("\(call) asks for no tokens")
        }
    }

    private func permit(_ asked: Model.Permit, _ priority: Priority, isForRepeats: Bool, in directory: RuleDirectory)
        throws(Rejection)
        -> JointCall.Permit
    {
        let (rule, key) = (Array(asked.rule.utf8), Array(asked.key.utf8))
        guard let own = directory.bucket(rule: rule.span.bytes, key: key.span.bytes)?.with(priority),
            var bucket = asked.plan == nil
                ? own : directory.bucket(own, plan: asked.plan!) ?? (isForRepeats ? own : nil)
        else { throw Rejection(status: .invalid) }
        bucket.isForRepeats = isForRepeats
        guard !bucket.rejects(Int64(max(0, asked.cost))) else { throw Rejection(status: .neverPasses) }
        return JointCall.Permit(bucket: bucket, key: key, cost: Int64(asked.cost))
    }
}
