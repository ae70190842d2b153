import HTTPTypes
import HummingbirdCore
import MillraceAdminAPI
import MillraceLimiterCore
import NIOCore

/// Encodes a decision as an HTTP response: a JSON body, and header fields with the same content.
///
/// `RateLimit-Policy` and `RateLimit` follow draft-ietf-httpapi-ratelimit-headers. The older `X-RateLimit` fields
/// follow common practice.
struct DecisionAnswer {
    var rule: String
    var bucket: RequestedBucket
    /// Whether to add the `X-RateLimit` fields.
    var hasLegacyHeaders: Bool
    /// The status that refuses a proxy's visitor; nil if the caller is no proxy.
    var visitorRefusal: HTTPResponse.Status?
    /// Whether the body lists all limits of the key.
    var hasDetails: Bool = false
    /// Whether the log keeps the call's automatic id if it passes, so that its client should release that.
    var isRemembered: Bool = false
    /// The rules before it in a ``Chain``. An admission has their items too.
    var earlier: [Admission] = []

    struct Admission {
        let answer: DecisionAnswer
        let decision: Decision
    }

    /// What only the answer to a list of permits, a reservation or a charge has.
    struct Extras {
        /// The place of the permit that the answer describes, if the request has a list.
        var permit: Int?
        /// The identifier of a new reservation.
        var reservation: String?
        /// How it has ended, if the call is a replay.
        var fate: ReservationFate?
        /// The field that takes the place of `limits`.
        var details: (name: String, json: String)?
    }

    static let policyName = HTTPField.Name("RateLimit-Policy")!
    static let rateLimitName = HTTPField.Name("RateLimit")!
    static let legacyLimitName = HTTPField.Name("X-RateLimit-Limit")!
    static let legacyRemainingName = HTTPField.Name("X-RateLimit-Remaining")!
    static let legacyResetName = HTTPField.Name("X-RateLimit-Reset")!

    private var refusal: HTTPResponse.Status { visitorRefusal ?? .tooManyRequests }

    /// The response to a request that nobody could decide.
    func problem(_ cause: Decision.Cause) -> Problem {
        var problem = Acquirer.problem(cause)
        // A proxy may take an error for a pass.
        if cause.isShortage, !bucket.isShadow, let visitorRefusal { problem.status = visitorRefusal }
        return problem
    }

    /// Says why, if a request can never pass: its idempotency key is taken, or it costs more than the key ever has.
    func impossibility(_ decision: Decision) -> Problem? {
        if decision.isConflict { return .reusedKey }
        guard decision.outcome == .limited, decision.wait == .forever, visitorRefusal == nil, !decision.isIsolated
        else { return nil }
        guard let account = decision.account else {
            return .neverPasses(
                "the cost for this key is above the burst of \(decision.limit) tokens", raise: "the rule's burst")
        }
        let who: String = account.plan.map { "the plan '\($0)'" } ?? "a key without a plan"
        // Credits extend only the longest quota, and another limit may be the one that is too small.
        let named: [LimitStanding] = account.limits.filter { $0.limitWithCredits == decision.limit }
        let small: LimitStanding? = named.min { $0.credits < $1.credits }
        let (credits, overage): (Int64, Int64) = (small?.credits ?? 0, small?.overage?.allowed ?? 0)
        let withCredits: String = credits > 0 ? " plus \(credits) credits" : ""
        let withOverage: String = overage > 0 ? " plus \(overage) of overage" : ""
        return .neverPasses(
            "the cost for this key is above the \(small?.limit ?? decision.limit) tokens that \(who) gets at a time"
                + withCredits + withOverage, raise: "the key's limits", isQuota: small?.kind == .quota)
    }

    /// The response to a request. A refusal is a problem (RFC 9457) if the request accepts that.
    ///
    /// A request that had to wait has had its turn.
    func response(_ decision: Decision, to head: some CallHead, with extras: Extras? = nil) -> Response {
        if let problem = impossibility(decision) { return problem.response }
        let isProblem = !decision.isAllowed && head.acceptsProblem
        var fields = HTTPFields()
        fields.reserveCapacity(9)
        addFields(of: decision, isProblem: isProblem, to: &fields)
        let body = body(decision, isProblem: isProblem, with: extras)
        return Response(
            status: decision.isAllowed ? .ok : refusal, headers: fields,
            body: ResponseBody(byteBuffer: body.buffer))
    }

    /// The same response as text, for a request that has not waited.
    func text(_ decision: Decision, form: ResponseText.Form, date: String, with extras: Extras? = nil) -> ByteBuffer {
        if let problem = impossibility(decision) { return problem.text(form: form, date: date) }
        let isProblem = !decision.isAllowed && form.acceptsProblem
        var text = ResponseText(decision.isAllowed ? .ok : refusal)
        addFields(of: decision, isProblem: isProblem, to: &text)
        return text.end(body(decision, isProblem: isProblem, with: extras), form: form, date: date)
    }

    /// The same response as an answer of a batch.
    func add(_ decision: Decision, acceptsProblem: Bool, with extras: Extras? = nil, to answers: inout BatchAnswers) {
        if let problem = impossibility(decision) { return answers.add(CollectedResponse(problem)) }
        let isProblem: Bool = !decision.isAllowed && acceptsProblem
        answers.begin(
            decision.isAllowed ? .ok : refusal, body: body(decision, isProblem: isProblem, with: extras),
            isProblem: isProblem)
        addFields(of: decision, isProblem: isProblem, to: &answers)
    }

    /// The decision about one permit of a list, as an entry of the field `permits`.
    func entry(of decision: Decision) -> String {
        var shown: Decision = decision
        // A list never waits. After a charge, this would be its debt.
        shown.dueIn = 0
        var entry = TextBytes(capacity: 512)
        entry.add(#"{"rule":"#, quoted: rule)
        entry.add(",")
        writeFigures(shown, into: &entry)
        writeCircumstances(shown, into: &entry)
        entry.add(#","limits":"#)
        entry += limits(of: shown)
        entry.add("}")
        return entry.string
    }

    /// All limits of the key, in JSON. A key that nobody could decide about has none.
    func limits(of decision: Decision) -> String {
        let isRate: Bool = !bucket.isAccount && decision.outcome != .unavailable
        let limits: [LimitStanding] =
            decision.account?.limits ?? (isRate ? [LimitStanding(rate: bucket, decision)] : [])
        return String(buffer: AdminJSON.encode(KeyStatus(KeyState(limits: limits)).limits))
    }

    private func body(_ decision: Decision, isProblem: Bool, with extras: Extras? = nil) -> TextBytes {
        var body = TextBytes(capacity: isProblem ? 512 : 128)
        body.add("{")
        if isProblem { writeProblem(decision, into: &body) }
        writeFigures(decision, into: &body)
        if extras?.permit != nil { body.add(#","rule":"#, quoted: rule) }
        if let reservation = extras?.reservation { body.add(#","id":"#, quoted: reservation) }
        if let fate = extras?.fate { body.add(#","ended":"#, quoted: "\(fate)") }
        writeCircumstances(decision, into: &body)
        if isRemembered, decision.isAllowed { body.add(#","remembered":true"#) }
        if !decision.isAllowed, let permit = extras?.permit { body.add(#","permit":"#, Int64(permit)) }
        if let (name, json) = extras?.details ?? (hasDetails ? ("limits", limits(of: decision)) : nil) {
            body.add(",", quoted: name)
            body.add(":")
            body += json
        }
        body.add("}")
        return body
    }

    @inline(__always)
    private func writeFigures(_ decision: Decision, into body: inout TextBytes) {
        // A caller that does not know `needsCredits` sleeps for this time. With 0, it would call again without a pause.
        let retryAfter = decision.isAllowed ? 0 : decision.needsCredits ? decision.resetAfter : decision.retryAfter
        body.add(decision.isAllowed ? #""allowed":true"# : #""allowed":false"#)
        let (limit, remaining): (Int64, Int64) = decision.shownTokens
        body.add(#","limit":"#, limit)
        body.add(#","remaining":"#, remaining)
        body.add(#","retryAfterMs":"#, DecisionAnswer.ceiling(retryAfter, 1_000_000))
        body.add(#","resetAfterMs":"#, DecisionAnswer.ceiling(decision.resetAfter, 1_000_000))
        if decision.isAllowed, decision.dueIn > 0 {
            body.add(#","waitedMs":"#, DecisionAnswer.ceiling(decision.dueIn, 1_000_000))
        }
    }

    /// Writes the fields that say how and why the decision was made.
    @inline(__always)
    private func writeCircumstances(_ decision: Decision, into body: inout TextBytes) {
        if decision.isShadowed { body.add(#","shadow":true"#) }
        if decision.isIsolated { body.add(#","isolated":true"#) }
        if decision.hasNoRoom { body.add(#","noRoom":true"#) }
        if decision.needsCredits { body.add(#","needsCredits":true"#) }
        if let account = decision.account {
            if let plan = account.plan { body.add(#","plan":"#, quoted: plan) }
            if account.blockedUntil != nil { body.add(#","blocked":true"#) }
            if isUnlimited(decision) { body.add(#","unlimited":true"#) }
        }
        if !decision.isAllowed { writeRefusingLimit(decision, into: &body) }
    }

    private func writeRefusingLimit(_ decision: Decision, into body: inout TextBytes) {
        switch decision.refusedBy {
        case .rate: body.add(#","refusedBy":"rate""#)
        case .quota(let quota):
            body.add(#","refusedBy":"quota","per":"#, quoted: quota.per)
            if decision.isCapped { body.add(#","capped":true"#) }
        case .block: body.add(#","refusedBy":"block""#)
        case nil: break
        }
    }

    /// The members of the problem type `quota-exceeded` in draft-ietf-httpapi-ratelimit-headers.
    private func writeProblem(_ decision: Decision, into body: inout TextBytes) {
        body.add(#""type":"#, quoted: Problem.registered + "quota-exceeded")
        body.add(#","title":"The request is over the limit","status":"#, Int64(refusal.code))
        body.add(#","violated-policies":["#, quoted: bucket.isAccount ? LimitList(rule: rule, decision).violated : rule)
        body.add("],")
    }

    /// Adds the header fields, in their order.
    private func addFields(of decision: Decision, isProblem: Bool, to fields: inout some FieldWriter & ~Copyable) {
        fields.add(.contentType) { $0 += isProblem ? Problem.contentType : "application/json" }
        if decision.isAllowed, !earlier.isEmpty {
            addLimitsOfChain(endingIn: decision, to: &fields)
        } else if !isUnlimited(decision) {
            if hasPolicies(decision) { fields.add(Self.policyName) { writePolicies(of: decision, into: &$0) } }
            fields.add(Self.rateLimitName) { writeStates(of: decision, into: &$0) }
            addLegacyFields(of: decision, to: &fields)
        }
        if decision.isReplayed { fields.add(.replayed) { $0 += "true" } }
        if !decision.isAllowed, !decision.needsCredits { fields.add(.retryAfter) { $0 += retrySeconds(of: decision) } }
    }

    /// Each field has one line, since some proxies pass on only the first. The older fields describe the nearest limit.
    private func addLimitsOfChain(endingIn last: Decision, to fields: inout some FieldWriter & ~Copyable) {
        var policies = TextBytes(capacity: 128)
        var states = TextBytes(capacity: 128)
        var nearest: Decision?
        // One pass, because each copy of an answer and its decision costs about as much as writing them.
        func add(_ answer: DecisionAnswer, _ decision: Decision) {
            guard !answer.isUnlimited(decision) else { return }
            if answer.hasPolicies(decision) {
                if policies.count > 0 { policies.add(", ") }
                answer.writePolicies(of: decision, into: &policies)
            }
            if states.count > 0 { states.add(", ") }
            answer.writeStates(of: decision, into: &states)
            if nearest.map({ decision.remaining < $0.remaining }) ?? true { nearest = decision }
        }
        for i in earlier.indices { add(earlier[i].answer, earlier[i].decision) }
        add(self, last)
        guard let nearest else { return }
        if policies.count > 0 { fields.add(Self.policyName) { $0 += policies } }
        fields.add(Self.rateLimitName) { $0 += states }
        addLegacyFields(of: nearest, to: &fields)
    }

    private func hasPolicies(_ decision: Decision) -> Bool { !bucket.isAccount || decision.account != nil }

    /// A rate has its burst, and the seconds in which an empty bucket fills.
    @inline(__always)
    private func writePolicies(of decision: Decision, into value: inout TextBytes) {
        guard !bucket.isAccount else { return LimitList(rule: rule, decision).writePolicies(into: &value) }
        value.add("", quoted: rule)
        value.add(";q=", bucket.burst)
        value.add(";w=", max(1, DecisionAnswer.ceiling(bucket.room, 1_000_000_000)))
    }

    @inline(__always)
    private func writeStates(of decision: Decision, into value: inout TextBytes) {
        guard !bucket.isAccount else {
            return LimitList(rule: rule, decision).writeStates(retrySeconds: retrySeconds(of: decision), into: &value)
        }
        let seconds: Int64 = decision.isAllowed ? secondsUntilMore(after: decision) : retrySeconds(of: decision)
        LimitList.writeState(of: rule, remaining: decision.remaining, seconds: seconds, into: &value)
    }

    @inline(__always)
    private func addLegacyFields(of decision: Decision, to fields: inout some FieldWriter & ~Copyable) {
        guard hasLegacyHeaders else { return }
        fields.add(Self.legacyLimitName) { $0 += decision.limit }
        fields.add(Self.legacyRemainingName) { $0 += decision.remaining }
        fields.add(Self.legacyResetName) { $0 += DecisionAnswer.ceiling(decision.resetAfter, 1_000_000_000) }
    }

    /// At least 1. With 0, clients would try again at once.
    private func retrySeconds(of decision: Decision) -> Int64 {
        max(1, DecisionAnswer.ceiling(decision.finiteWait, 1_000_000_000))
    }

    private func isUnlimited(_ decision: Decision) -> Bool {
        bucket.isAccount && decision.account?.limits.allSatisfy { $0.neverRefuses } == true
    }

    /// The seconds until the bucket has one token more than an admitted request is told; 0 if it is full.
    private func secondsUntilMore(after decision: Decision) -> Int64 {
        guard let needed = bucket.time(of: (Amount(decision.remaining) + 1).value) else { return 0 }
        let time = Amount(decision.usage) - (bucket.room - needed)
        return DecisionAnswer.ceiling(time.value, 1_000_000_000)
    }

    /// `value / unit`, rounded up; 0 if `value` is negative.
    static func ceiling(_ value: Int64, _ unit: Int64) -> Int64 {
        value <= 0 ? 0 : value / unit + (value % unit == 0 ? 0 : 1)
    }
}

extension Decision {
    /// Its limit and its remaining tokens for a caller. Unlimited overage has no number, so that is left out.
    @inline(__always)
    var shownTokens: (limit: Int64, remaining: Int64) {
        guard limit == Quota.maximumTokens, let quota = account?.limits.first(where: { $0.neverRefuses }) else {
            return (limit, remaining)
        }
        return (quota.prepaid.limit, min(remaining, quota.prepaid.remaining))
    }
}
