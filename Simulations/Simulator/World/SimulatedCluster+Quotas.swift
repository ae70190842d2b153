import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// The callers of keys with quotas, and the operators who change such keys. They are at nodes and at embedded clients,
/// which count on from the nodes.
extension SimulatedCluster {
    /// Their ledgers, and what they wait for.
    struct QuotaCallers {
        var ledgers: [QuotaLedger] = []
        /// The token buckets of these keys. Resets and plans move their virtual time, so only the ledgers judge them.
        var buckets: Set<BucketID> = []
        fileprivate var requests: [UInt64: Waiting] = [:]
        fileprivate var changes: [UInt64: (caller: Caller, change: QuotaLedger.Change)] = [:]
        fileprivate var lastNumber: UInt64 = SimulatedCluster.quotaNumbers.lowerBound

        fileprivate mutating func number() -> UInt64 {
            lastNumber += 1
            return lastNumber
        }
    }

    fileprivate typealias Waiting = (caller: Caller, request: QuotaLedger.Request, heard: (Holder.Decided) -> Void)

    fileprivate static let quotaNumbers: Range<UInt64> = 1 << 61..<1 << 62

    /// Starts the ledger of a key that nobody has used.
    func newKey(_ tariff: Tariff) -> QuotaLedger {
        let ledger = QuotaLedger(tariff, key: "\(tariff.name)-\(quotaCallers.ledgers.count)")
        quotaCallers.ledgers.append(ledger)
        return ledger
    }

    /// The requests and changes of living processes that wait for an answer.
    var unsettledForQuotas: Int {
        quotaCallers.requests.values.count { isAlive($0.caller) }
            + quotaCallers.changes.values.count { isAlive($0.caller) }
    }

    // MARK: Requests

    /// Asks for tokens, or looks at the key if `cost` is 0. Returns nil if the caller is down, paused or without rules.
    /// With `inParts`, it asks for two permits, which must count together or not at all.
    @discardableResult
    func ask(
        _ ledger: QuotaLedger, at place: Int, cost: Int64 = 1, plan: String? = nil, _ use: Use = .spend,
        inParts: Bool = false
    ) -> QuotaLedger.Request? {
        let key = Array(ledger.key.utf8)
        guard let caller = caller(at: place),
            var bucket = ledger.tariff.bucket(key: key, plan: plan, in: caller.directory)
        else { return nil }
        bucket.listsLimits = true
        if ledger.requests.isEmpty { setAside(bucketsOf: bucket, key: key, in: caller.directory) }
        let request = QuotaLedger.Request(cost: cost, plan: plan, caller: place, asked: time)
        request.incarnation = caller.node.map { nodes[$0].process!.incarnation }
        ledger.requests.append(request)
        if case .reserve(let actual, let wait) = use {
            let permit = JointCall.Permit(bucket: bucket, key: key, cost: cost)
            reserve(permit, request, of: ledger, by: caller, using: actual, after: wait)
            return request
        }
        let call: Call =
            inParts
            ? Call(taking: [1, cost - 1].map { JointCall.Permit(bucket: bucket, key: key, cost: $0) })
            : Call(taking: cost, from: bucket, key: key, within: 0)
        switch submit(call, to: caller.store, now: clock(of: caller)) {
        case .answered(let answer):
            if answer.decision.isAllowed, bucket.isAccount { marks.reach(.quotaAllowance) }
            hear(answer.decision, about: request, of: ledger)
        case .pending(let pending):
            submit(pending, for: request, by: caller) { [unowned self] in hear($0.decision, about: request, of: ledger)
            }
        }
        return request
    }

    /// Counts a client's new connection for the requests that it waits for.
    func noteRepeatedQuotaRequests(ofClient i: Int) {
        for waiting in quotaCallers.requests.values where waiting.caller.client == i && isAlive(waiting.caller) {
            waiting.request.repeats += 1
        }
    }

    private func setAside(bucketsOf bucket: RequestedBucket, key: [UInt8], in directory: RuleDirectory) {
        guard bucket.ruleIndex >= 0 else { return }
        for rate in directory.rates(ofRule: Int(bucket.ruleIndex), key: key) {
            quotaCallers.buckets.insert(rate.id)
            books.tokensComeBack(to: rate.id)
        }
    }

    private func reserve(
        _ permit: JointCall.Permit, _ request: QuotaLedger.Request, of ledger: QuotaLedger, by caller: Caller,
        using actual: Int64, after wait: Int64
    ) {
        let id: UInt64 = quotaCallers.number()
        let call = Call(reserving: [permit], id: id, life: 2 * Tariff.second)
        submit(call.request, for: request, by: caller) { [unowned self] decided in
            hear(decided.decision, about: request, of: ledger)
            guard decided.decision.isAllowed else { return }
            after(wait, at: caller) { $0.end(id, using: actual, request, of: ledger, by: caller) }
        }
    }

    private func end(
        _ id: UInt64, using actual: Int64, _ request: QuotaLedger.Request, of ledger: QuotaLedger, by caller: Caller
    ) {
        let (rest, repeats) = (max(0, request.cost - actual), request.repeats + 1)
        // Until the end is confirmed, the rest may or may not be back.
        (request.returned, request.repeats) = (rest, repeats)
        trace.note("quota-return", at: time, [("key", .text(ledger.key)), ("cost", .int(rest))])
        submit(Call(ending: id, actual: actual).request, for: request, by: caller) { decided in
            guard let end = decided.joint?.end, request.repeats == repeats else { return }
            request.repeats -= 1
            if end == .notOpen { request.returned = 0 }
        }
    }

    func submit(
        _ request: PendingRequest, for asked: QuotaLedger.Request, by caller: Caller,
        heard: @escaping (Holder.Decided) -> Void
    ) {
        var request = request
        request.number = quotaCallers.number()
        quotaCallers.requests[request.number] = (caller, asked, heard)
        submit([request], by: caller)
    }

    /// Takes the decision of such a request; false if it is for another one.
    func answerQuota(_ decided: Holder.Decided) -> Bool {
        guard SimulatedCluster.quotaNumbers.contains(decided.number) else { return false }
        if let waiting = quotaCallers.requests.removeValue(forKey: decided.number) {
            waiting.heard(decided)
        } else {
            failures.append("request \(decided.number) was decided twice")
        }
        return true
    }

    private func hear(_ decision: Decision, about request: QuotaLedger.Request, of ledger: QuotaLedger) {
        (request.decision, request.heard) = (decision, time)
        // Wall clocks may have jumped back while the request waited.
        request.wall = (mayHaveMissedAnOutage ? 0 : earliestWall - (time - request.asked), latestWall)
        trace.fold(UInt64(decision.outcome.rawValue))
        guard trace.keeps else { return }
        let windows = request.standings.map { "\($0.used)/\($0.limit) until \($0.endsAt ?? 0)" }
        trace.annotate(
            "quota", at: time,
            [
                ("key", .text(ledger.key)), ("cost", .int(request.cost)), ("caller", .int(Int64(request.caller + 1))),
                ("asked", .int(request.asked)), ("outcome", .text("\(decision.outcome)")),
                ("windows", .text(windows.joined(separator: ", "))),
            ])
    }

    // MARK: Changes

    /// Makes the key's one change. Does nothing if the caller is down, paused or without rules.
    func change(_ ledger: QuotaLedger, _ action: KeyRequest.Action, at place: Int) {
        precondition(ledger.change == nil, "\(ledger.key) was changed before")
        guard let caller = caller(at: place) else { return }
        let change = QuotaLedger.Change(action, asked: time)
        change.incarnation = caller.node.map { nodes[$0].process!.incarnation }
        ledger.change = change
        let number = quotaCallers.number()
        quotaCallers.changes[number] = (caller, change)
        trace.note("key-change", at: time, [("key", .text(ledger.key))], details: [("what", .text("\(action)"))])
        let request = KeyRequest(rule: ledger.tariff.name, key: Array(ledger.key.utf8), action: action)
        if let node = caller.node {
            act(node) { runtime, now in runtime.submit(request, number: number, by: .unknown, now: now) }
        } else if let client = caller.client, let process = clients[client].process {
            process.runtime.submit(request, number: number, now: clock(of: caller))
            finishClient(client, process)
        }
    }

    func answer(change number: UInt64, _ answer: KeyAnswer) {
        guard let change = quotaCallers.changes.removeValue(forKey: number)?.change else {
            return failures.append("change \(number) was answered twice")
        }
        guard case .done = answer else { return }
        change.confirmed = time
        change.entry = living.map { nodes[$0].process!.vitals.commitIndex }.max() ?? 0
        marks.reach(.keyChanged)
        trace.note("key-changed", at: time, [("asked", .int(change.asked))])
    }
}
