import MillraceAccessTokens
import MillraceLimiterCore

/// The requests for tokens.
extension Session {
    /// `CL.THROTTLE key max_burst count period [quantity]`, where a negative quantity gives tokens back.
    mutating func throttle(_ bytes: UnsafeRawBufferPointer) {
        guard parser.argumentCount <= 6 else { return refuse(.badArguments, wrongNumberText(.throttle)) }
        let key = parser.argument(1, in: bytes)
        guard let maxBurst = integer(2, bytes), let tokens = integer(3, bytes), let seconds = integer(4, bytes) else {
            return
        }
        var quantity: Int64 = 1
        if parser.argumentCount == 6 {
            guard let given = integer(5, bytes) else { return }
            quantity = given
        }
        let (period, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        guard !overflow else {
            return refuse(.badArguments, "ERR a period of \(seconds) seconds is too long: shorten it")
        }
        guard let limit = limit(maxBurst: maxBurst == -1 ? 0 : maxBurst, tokens: tokens, period: period) else { return }
        guard maxBurst == -1 else { return throttle(limit, key: key, cost: quantity) }
        if isShortEnough(key, prefixBytes: database.prefix.count) { answerForEmptyBucket(cost: quantity) }
    }

    /// Callers send their limit less one as `max_burst`, so -1 is a limit of 0. It does not depend on the key's usage.
    private mutating func answerForEmptyBucket(cost: Int64) {
        counts.add(.decidedHere)
        counts.add(cost > 0 ? .limited : .allowed)
        reply { $0.throttle(ThrottleReply(isLimited: cost > 0, limit: 0, remaining: 0, retryAfter: -1, resetAfter: 0)) }
    }

    /// `GCRA key max_burst tokens_per_period period [TOKENS count]`, where the period may have fractional seconds.
    mutating func gcra(_ bytes: UnsafeRawBufferPointer) {
        guard parser.argumentCount == 5 || parser.argumentCount == 7 else {
            return refuse(.badArguments, wrongNumberText(.gcra))
        }
        let key = parser.argument(1, in: bytes)
        guard let maxBurst = integer(2, bytes), let tokens = integer(3, bytes) else { return }
        guard let period = Decimal.nanoseconds(parser.argument(4, in: bytes)), period >= 1_000_000_000 else {
            let text = Session.text(parser.argument(4, in: bytes))
            return refuse(.badArguments, "ERR the period must be a number of seconds from 1 upwards, not '\(text)'")
        }
        var count: Int64 = 1
        if parser.argumentCount == 7 {
            // Some early clients use another word.
            let word = Session.text(parser.argument(5, in: bytes)).uppercased()
            guard word == "TOKENS" || word == "NUM_REQUESTS" else { return refuse(.badArguments, "ERR syntax error") }
            guard let given = integer(6, bytes) else { return }
            count = given
        }
        guard isNotNegative(count, called: "count"),
            let limit = limit(maxBurst: maxBurst, tokens: tokens, period: period)
        else { return }
        throttle(limit, key: key, cost: count)
    }

    /// The limit that a command describes. Adds an error if it is invalid.
    @inline(__always)
    private mutating func limit(maxBurst: Int64, tokens: Int64, period: Int64) -> Limit? {
        do throws(LimitError) {
            return try limits.limit(maxBurst: maxBurst, tokens: tokens, period: period)
        } catch {
            refuse(.badArguments, "ERR \(error)")
            return nil
        }
    }

    private mutating func throttle(_ limit: Limit, key: UnsafeRawBufferPointer, cost: Int64) {
        withStoredKey(key) { session, key in
            let bucket: RequestedBucket = session.directory!.bucket(limit: limit, key: key.bytes)
            session.ask(bucket, key: key, cost: cost, drift: session.directory!.drift)
        }
    }

    /// Calls `body` with a key of the connection's database as the cluster knows it, or adds an error.
    ///
    /// In `body`, ``directory`` is not nil. Passing it would retain an object that all threads share, for each request.
    @inline(__always)
    mutating func withStoredKey(_ key: UnsafeRawBufferPointer, _ body: (inout Session, UnsafeRawBufferPointer) -> Void)
    {
        guard isShortEnough(key, prefixBytes: database.prefix.count) else { return }
        guard directory != nil else { return refuse(.starting, Decision.Cause.starting.errorText) }
        guard database.number != 0 else { return body(&self, key) }
        let prefix = database.prefix
        withUnsafeTemporaryAllocation(byteCount: prefix.count + key.count, alignment: 1) { memory in
            memory.copyBytes(from: prefix)
            UnsafeMutableRawBufferPointer(rebasing: memory[prefix.count...]).copyMemory(from: key)
            body(&self, UnsafeRawBufferPointer(rebasing: memory[..<(prefix.count + key.count)]))
        }
    }

    @inline(__always)
    mutating func integer(_ index: Int, _ bytes: UnsafeRawBufferPointer) -> Int64? {
        let argument = parser.argument(index, in: bytes)
        if let value = Decimal.parse(argument) { return value }
        refuse(noInteger: argument)
        return nil
    }

    @inline(never)
    private mutating func refuse(noInteger argument: UnsafeRawBufferPointer) {
        refuse(.badArguments, "ERR Couldn't parse as integer: \(Session.text(argument))")
    }

    @inline(__always)
    mutating func isShortEnough(_ key: UnsafeRawBufferPointer, prefixBytes: Int) -> Bool {
        let maximum = Rule.maximumKeyBytes &- prefixBytes
        if key.count <= maximum { return true }
        refuse(keyOf: key.count, maximum: maximum)
        return false
    }

    @inline(never)
    private mutating func refuse(keyOf count: Int, maximum: Int) {
        refuse(
            .longKeys, "ERR the key is \(count) bytes long, but the maximum is \(maximum); send a hash of it instead")
    }

    mutating func isNotNegative(_ cost: Int64, called name: String) -> Bool {
        if cost >= 0 { return true }
        refuse(.badArguments, "ERR \(name) must be 0 or more; CL.THROTTLE with a negative quantity gives tokens back")
        return false
    }

    /// Asks for tokens, and answers with the five integers of `CL.THROTTLE`.
    mutating func ask(
        _ bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64, id: CallIdentity? = nil,
        drift: DriftBound
    ) {
        guard !hasResets, !undecided.conflict(with: bucket, key: key, cost: cost) else {
            postponed = (bucket, Array(key), cost, id, drift)
            return
        }
        guard !bucket.isAccount || cost <= bucket.burst, !bucket.isForRepeats else {
            submit(to: bucket, key: key, cost: cost, id: id, form: .throttle)
            let rule: String = directory?.rule(of: bucket)?.name ?? ""
            excessTexts[replies.last!] = unknownPlanText.take() ?? Session.text(ofCost: cost, above: bucket, rule: rule)
            return
        }
        // Only the log knows whether an id has counted.
        guard id == nil,
            let reply = decideHere(bucket, key: key, cost: cost, drift: drift, reply: { ThrottleReply($0) })
        else {
            return submit(to: bucket, key: key, cost: cost, id: id, form: .throttle)
        }
        if replies.isEmpty { output.throttle(reply) } else { replies.append(.throttle(reply)) }
    }

    /// Decides a request from the node's table; nil if only the runtime can decide it.
    ///
    /// This is the first step of submitting a ``Call``, before one is made: a hot key copies neither bucket nor key.
    /// It returns what `reply` makes of the decision, because a copy of a decision costs as much as making it.
    @inline(__always)
    mutating func decideHere<Reply>(
        _ bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64, drift: DriftBound,
        reply: (Decision) -> Reply
    ) -> Reply? {
        if bucket.isAccount, undecided.mayInclude(bucket.id) { return nil }
        let now = burstClock ?? path.clock()
        burstClock = now
        guard let decision = path.decide(bucket, cost: cost, drift: drift, now: now) else { return nil }
        counts.add(.decidedHere)
        count(decision)
        path.tell(decision, about: bucket, key: Array(key), cost: cost, at: now)
        return reply(decision)
    }

    /// Passes a request to the runtime, and keeps a place for its reply.
    @inline(never)
    mutating func submit(
        to bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64, id: CallIdentity? = nil,
        form: AwaitedDecision.Form
    ) {
        counts.add(.submitted)
        var bucket: RequestedBucket = bucket
        if form != .throttle { bucket.listsLimits = true }
        bucket.isBrief = !bucket.isWatched && (form == .throttle && !bucket.listsLimits || form == .increment)
        let awaited: AwaitedDecision = undecided.add(bucket, key: key, cost: cost, form: form)
        let place = replies.append(.waiting(awaited))
        var call = Call(
            taking: cost, from: bucket, key: KeyBytes(copying: key), number: UInt64(number) << 32 | UInt64(place))
        if let id {
            call = call.idempotent(by: id.key).noted(id.note)
            path.noteCaller(token?.name ?? "", of: call.request)
        }
        requests.append(call.request)
    }

    mutating func count(_ decision: Decision) {
        counts.add(decision.cause?.counter ?? (decision.isAllowed ? .allowed : .limited))
    }
}

extension ThrottleReply {
    @inline(__always)
    init(_ decision: borrowing Decision) {
        var (limit, remaining): (Int64, Int64) = (decision.limit, decision.remaining)
        if limit == Quota.maximumTokens, let quota = decision.account?.limits.first, quota.overage != nil {
            // Unlimited overage has no number.
            (limit, remaining) = (quota.prepaid.limit, min(remaining, quota.prepaid.remaining))
        }
        self.init(
            isLimited: decision.outcome != .allowed, limit: limit, remaining: remaining,
            retryAfterNs: decision.wait?.time ?? -1, resetAfterNs: decision.resetAfter)
    }
}
