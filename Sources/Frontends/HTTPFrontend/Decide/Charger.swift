import HTTPTypes
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/charge`: keys pay for tokens that were used without asking.
struct Charger: Sendable {
    let acquirer: Acquirer

    /// Nil if no plan can owe so much. See ``excess(in:)``.
    func charge(_ body: ByteBuffer, for head: some CallHead) throws(Problem) -> CheckedCall? {
        var resolved: ResolvedCall = try resolve(body)
        let (invocation, directory): (Invocation?, RuleDirectory?) = (
            try head.invocation(isUndoable: false), acquirer.path.directory
        )
        guard directory?.rejectedCharge(among: resolved.permits) == nil else { return nil }
        try resolved.identify(as: invocation, in: directory)
        return CheckedCall(resolved.named(Charger.call(for: resolved), in: directory)) {
            [resolved] answer throws(Problem) in
            try decided(answer).decision.isAllowed ? receipt(of: resolved, answer) : refusal(of: resolved, answer)
        }
    }

    /// The problem of a charge that no plan can owe.
    func excess(in body: ByteBuffer) async throws(Problem) -> Problem {
        let resolved: ResolvedCall = try resolve(body)
        guard let place = acquirer.path.directory?.rejectedCharge(among: resolved.permits) else {
            return .unavailable("the rule has just changed, and nothing has counted", remedy: "try again")
        }
        let permit: JointCall.Permit = resolved.parts[place].permit
        let largest: Int64 = try await largestCharge(of: permit)
        return resolved.problem(Charger.problem(permit.cost, above: largest), ofPermit: place)
    }

    /// A look finds the bound of the key's own plan.
    private func largestCharge(of permit: JointCall.Permit) async throws(Problem) -> Int64 {
        guard permit.bucket.isAccount else { return permit.bucket.terms.largestCharge }
        // A quota bills all that it can count.
        if acquirer.path.directory?.policy(of: permit.bucket)?.periods.isEmpty == false { return Quota.maximumTokens }
        let look: Call.Answer = try await acquirer.submit(Call(taking: 0, from: permit.bucket, key: permit.key))
        return Charger.largestCharge(to: permit.bucket, by: try decided(look).decision)
    }

    private func decided(_ answer: Call.Answer) throws(Problem) -> Call.Answer {
        if let cause = answer.decision.cause { throw Acquirer.problem(cause) }
        return answer
    }

    private static func call(for resolved: ResolvedCall) -> Call {
        guard !resolved.isList else { return Call(charging: resolved.permits) }
        let only: JointCall.Permit = resolved.parts[0].permit
        // A charge of 0 only looks at the key.
        return only.cost == 0
            ? Call(taking: 0, from: only.bucket, key: only.key)
            : Call(charging: only.cost, to: only.bucket, key: only.key)
    }

    /// Checks the body of a charge, and finds its buckets.
    func resolve(_ body: ByteBuffer) throws(Problem) -> ResolvedCall {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        guard request.waitMs == nil, request.ttlMs == nil, request.onExpiry == nil, request.priority == .normal else {
            throw .malformed(
                "a charge has a rule, a key, a cost and a plan, or a list of permits",
                remedy: "omit 'waitMs', 'ttlMs', 'onExpiry' and 'priority'")
        }
        return try ResolvedCall(request, in: bytes) { permit throws(Problem) in
            // The cost may be above the burst: the bucket goes into debt.
            var look: AcquireBody = permit
            look.cost = 0
            var part: ResolvedCall.Part = try acquirer.part(look, priority: .critical, in: bytes)
            part.permit.cost = permit.cost
            return part
        }
    }

    // MARK: Answers

    /// The answer to a charge that has counted. Of several permits, it describes the one with the longest debt.
    private func receipt(of resolved: ResolvedCall, _ answer: Call.Answer) -> Reply {
        let decisions: [Decision] = answer.joint?.decisions ?? [answer.decision]
        let debts: [Int64] = zip(resolved.permits, decisions).map { Charger.debt(after: $0, by: $1) }
        let place: Int = debts.firstIndex { $0 > 0 && $0 == debts.max() } ?? answer.deciding
        var json = JSONText()
        json.object { json in
            json.field("charged", resolved.permits.map(\.cost), asList: resolved.isList)
            json.field("limit", decisions[place].shownTokens.limit)
            json.field("remaining", decisions[place].shownTokens.remaining)
            json.field("debtMs", DecisionAnswer.ceiling(debts[place], 1_000_000))
            json.field("resetAfterMs", DecisionAnswer.ceiling(decisions[place].resetAfter, 1_000_000))
            if resolved.isList { json.field("rule", resolved.parts[place].answer.rule) }
            if let details = resolved.details(of: answer) { json.field(details.name, raw: details.json) }
        }
        return .json(json.buffer, isReplayed: answer.decision.isReplayed)
    }

    /// The answer if a debt would be too large, now or at any time, or if the idempotency key is taken.
    private func refusal(of resolved: ResolvedCall, _ answer: Call.Answer) -> Reply {
        let bucket: RequestedBucket = resolved.parts[answer.deciding].permit.bucket
        let largest: Int64 = Charger.largestCharge(to: bucket, by: answer.decision)
        // The permits of one key add up.
        let total: Amount = resolved.permits[...answer.deciding].filter { $0.bucket.id == bucket.id }
            .reduce(Amount(0)) { $0 + $1.cost }
        guard total.value > largest, !answer.decision.isConflict else { return resolved.reply(to: answer) }
        return .problem(resolved.problem(Charger.problem(total.value, above: largest), ofPermit: answer.deciding))
    }

    /// How long a key is in debt after a charge, in nanoseconds.
    private static func debt(after permit: JointCall.Permit, by decision: Decision) -> Int64 {
        guard permit.cost == 0 else { return decision.debt }
        // A look does not say how long the rate is in debt.
        let rate: LimitStanding? =
            permit.bucket.isAccount
            ? decision.account?.limits.first { $0.kind == .rate } : LimitStanding(rate: permit.bucket, decision)
        return max(decision.debt, rate.map { $0.usage - $0.window } ?? 0)
    }

    private static func largestCharge(to bucket: RequestedBucket, by decision: Decision) -> Int64 {
        min(decision.account?.largestCharge ?? .max, bucket.terms.largestCharge, Quota.maximumTokens)
    }

    private static func problem(_ cost: Int64, above largest: Int64) -> Problem {
        Problem(
            status: .unprocessableContent, name: "charge-too-large", title: "The charge is too large",
            detail: "a charge of \(cost) is above the \(largest) tokens that this key can pay and owe together",
            remedy: "charge less, or raise the key's rate: it can owe an hour of refill, or its burst if that is more")
    }
}
