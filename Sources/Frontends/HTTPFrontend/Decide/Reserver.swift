import HTTPTypes
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Answers the calls about reservations. The cluster holds the tokens until it learns how many were used.
struct Reserver: Sendable {
    let acquirer: Acquirer

    // MARK: Reserving

    func reserve(_ body: ByteBuffer, for head: some CallHead, from address: String) throws(Problem) -> CheckedCall {
        let (found, ttl, billsProgress) = try resolve(body)
        var resolved: ResolvedCall = found
        try resolved.identify(as: head.invocation(isUndoable: true), in: acquirer.path.directory)
        let id: UInt64 = .random(in: 1 ... .max)
        let call = Call(reserving: resolved.permits, id: id, life: ttl * 1_000_000, from: address)
            .billingProgress(billsProgress)
        return CheckedCall(resolved.named(call, in: acquirer.path.directory)) { [resolved] answer throws(Problem) in
            let decision: Decision = answer.decision
            if decision.cause == .overloaded { throw .overloaded(.reservations) }
            if let cause = decision.cause { throw Acquirer.problem(cause) }
            return resolved.reply(
                to: answer, reservation: decision.isAllowed ? String(answer.joint?.reservation ?? id, radix: 16) : nil)
        }
    }

    /// Checks the body of a reservation, and finds its buckets.
    func resolve(_ body: ByteBuffer) throws(Problem) -> (ResolvedCall, ttl: Int64, billsProgress: Bool) {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        let ttl: Int64 = try Reserver.checkedTTL(of: request)
        let resolved = try ResolvedCall(request, in: bytes) { permit throws(Problem) in
            guard permit.cost > 0 else { throw Reserver.holdsNothing }
            return try acquirer.part(permit, priority: request.priority, in: bytes)
        }
        return (resolved, ttl, request.onExpiry != .all)
    }

    /// The life of a reservation, in milliseconds. Throws if its times are invalid.
    static func checkedTTL(of request: AcquireBody) throws(Problem) -> Int64 {
        guard request.waitMs == nil else { throw .malformed("a reservation never waits", remedy: "omit 'waitMs'") }
        let ttl: Int64 = request.ttlMs ?? Call.defaultTTL
        guard (1...Call.maximumTTL).contains(ttl) else {
            throw .malformed("'ttlMs' is \(ttl)", remedy: "use 1 to \(Call.maximumTTL) milliseconds")
        }
        return ttl
    }

    // MARK: Progress

    /// Notes how many tokens of a reservation were used so far.
    static func progress(_ id: String, _ body: ByteBuffer) throws(Problem) -> CheckedCall {
        let used: ActualCosts = try costs(in: body, field: "used").costs
        return CheckedCall(Call(progressOf: try number(id), used: used)) { answer throws(Problem) in
            try reply(to: answer, progressOf: id, used: used)
        }
    }

    private static func reply(to answer: Call.Answer, progressOf id: String, used: ActualCosts) throws(Problem) -> Reply
    {
        let joint: JointAnswer = answer.joint ?? JointAnswer()
        switch (joint.progress, joint.end) {
        case (.noted(let highest)?, _):
            var json = JSONText()
            json.object {
                $0.field("used", used.list == nil ? [highest.max() ?? 0] : highest, asList: used.list != nil)
            }
            return .json(json.buffer, isReplayed: false)
        case (.aboveReserved(let permit, let reserved)?, _):
            throw Problem(
                status: .unprocessableContent, name: "progress-above-reserved",
                title: "The progress is above what was reserved",
                detail: "the progress is \(used[permit]) tokens of \(reserved) reserved; nothing was changed",
                remedy:
                    "report at most the reserved cost of each permit, and POST the rest to \(Route.charge.rawValue)",
                members: [("permit", String(permit))])
        case (.notWanted?, _):
            throw Problem(
                status: .unprocessableContent, name: "no-progress", title: "The reservation takes no progress",
                detail: "its expiry bills all its tokens; nothing was changed",
                remedy: #"reserve without "onExpiry":"all""#)
        case (nil, .notOpen?): throw Reserver.endedDuringWork(id, joint)
        case (nil, .wrongLength(let permits)?): throw Reserver.wrongLength(used, field: "used", permits: permits)
        case (nil, _): throw .unconfirmed("the progress", cause: answer.decision.cause)
        }
    }

    // MARK: Renewal

    /// Puts off the expiry of a reservation.
    static func renew(_ id: String) throws(Problem) -> CheckedCall {
        CheckedCall(Call(renewing: try number(id))) { answer throws(Problem) in try reply(to: answer, renewalOf: id) }
    }

    private static func reply(to answer: Call.Answer, renewalOf id: String) throws(Problem) -> Reply {
        let joint: JointAnswer = answer.joint ?? JointAnswer()
        if joint.end == .notOpen { throw Reserver.endedDuringWork(id, joint) }
        guard let left = joint.lifeLeft else { throw .unconfirmed("the renewal", cause: answer.decision.cause) }
        var json = JSONText()
        json.object { $0.field("ttlMs", left / 1_000_000) }
        return .json(json.buffer, isReplayed: false)
    }

    // MARK: Settling

    /// Ends a reservation of which `actual` tokens were used. The others go back.
    func commit(_ id: String, _ body: ByteBuffer, for head: some CallHead) throws(Problem) -> CheckedCall {
        let (actual, labels) = try Reserver.costs(in: body, field: "actual", takesLabels: true)
        // The scanner has checked them.
        return try settle(id, actual: actual, labels: labels.map { try! CallNote(ofCommit: $0) }, for: head)
    }

    /// It needs the log under any rule, so it uses an automatic id too.
    func settle(_ id: String, actual: ActualCosts, labels: CallNote? = nil, for head: some CallHead) throws(Problem)
        -> CheckedCall
    {
        let invocation: Invocation? = try head.invocation(isUndoable: false)?.used(by: acquirer.path.directory) { _ in
            true
        }
        return CheckedCall(
            Call(ending: try Reserver.number(id), actual: actual).made(by: invocation).relabelling(labels)
        ) {
            answer throws(Problem) in try Reserver.reply(to: answer, endOf: id, actual: actual)
        }
    }

    private static func reply(to answer: Call.Answer, endOf id: String, actual: ActualCosts) throws(Problem) -> Reply {
        if answer.decision.isConflict { throw .reusedKey }
        let joint: JointAnswer = answer.joint ?? JointAnswer()
        switch joint.end {
        case .returned(let most):
            var json = JSONText()
            json.object { json in
                json.field("committed", actual.list ?? [actual[0]], asList: actual.list != nil)
                json.field("returned", actual.list == nil ? [most] : joint.returned, asList: actual.list != nil)
                if joint.isAfterFinalBill { json.field("afterFinalBill", true) }
            }
            return .json(json.buffer, isReplayed: answer.decision.isReplayed)
        case .exceeded(let reserved):
            let permit: Int? = joint.returned.firstIndex { $0 < 0 }
            var problem: Problem = Reserver.exceeded(reserved, by: actual[permit ?? 0], ofPermit: permit)
            if answer.decision.isReplayed {
                problem.headers = [.init(name: .replayed, value: "true")]
            }
            throw problem
        case .notOpen: throw Reserver.notOpen(id, since: joint.earlierEnd, billed: joint.billed)
        case .wrongLength(let permits): throw Reserver.wrongLength(actual, field: "actual", permits: permits)
        case .tooManyLabels:
            throw .malformed(
                "with the reservation's own, the labels are more than \(CallNote.maximumLabels), or have more than "
                    + "\(CallNote.maximumLabelBytes) bytes; it is still open", remedy: "commit with fewer labels")
        case nil:
            throw .unavailable(
                "the cluster has not confirmed the end of the reservation",
                remedy: "try again, at any node: a reservation ends only once")
        }
    }

    private static func number(_ id: String) throws(Problem) -> UInt64 {
        guard let number = UInt64(id, radix: 16), number != 0 else { throw notOpen(id, since: nil, billed: []) }
        return number
    }

    private static func costs(in body: ByteBuffer, field: StaticString, takesLabels: Bool = false) throws(Problem) -> (
        costs: ActualCosts, labels: [CallNote.Label]?
    ) {
        do {
            return try AcquireScanner.scanActual(body.readableBytesUInt8Span, field: field, takesLabels: takesLabels)
        } catch {
            throw .malformed(
                "body, byte \(error.offset): \(error.message)",
                remedy: #"send JSON such as {"\#(field)":812}, or {"\#(field)":[812,24]} with a number for each permit"#
            )
        }
    }

    // MARK: Problems

    static let holdsNothing: Problem = .malformed(
        "a reservation of 0 tokens holds nothing", remedy: "reserve at least 1")

    private static func exceeded(_ reserved: Int64, by actual: Int64, ofPermit permit: Int?) -> Problem {
        Problem(
            status: .unprocessableContent, name: "actual-above-reserved", title: "More was used than was reserved",
            detail: "\(actual) tokens were used of \(reserved) reserved; all \(reserved) count as used",
            remedy:
                "POST the rest to \(Route.charge.rawValue), and reserve the most that the work can cost: what is "
                + "not used goes back",
            members: permit.map { [("permit", String($0))] } ?? [])
    }

    /// The answer to progress or a renewal that finds no open reservation.
    private static func endedDuringWork(_ id: String, _ joint: JointAnswer) -> Problem {
        var problem: Problem = notOpen(id, since: joint.earlierEnd, billed: joint.billed)
        if joint.earlierEnd == .expired { problem.remedy = "commit what was used, within an hour of the expiry" }
        return problem
    }

    private static func notOpen(_ id: String, since end: ReservationEnd?, billed: [Int64]) -> Problem {
        let (reason, fate, remedy): (String?, String, String) =
            switch end {
            case .settled:
                (
                    "settled", "has been committed or cancelled already",
                    "settle a reservation once; to repeat a commit safely, give it an 'Idempotency-Key'"
                )
            case .expired where !billed.isEmpty:
                (
                    "expired", "has expired, so its last progress counts as used",
                    "POST what was used beyond 'billed' to \(Route.charge.rawValue), with an 'Idempotency-Key'"
                )
            case .expired:
                (
                    "expired", "has expired, so all its tokens count as used",
                    "reserve with a longer 'ttlMs', or commit sooner"
                )
            case nil:
                (
                    nil, "was never made, or has ended too long ago to say how",
                    "send the 'id' from the answer to \(Route.reserve.rawValue), once, and within its 'ttlMs'"
                )
            }
        var problem = Problem(
            status: .notFound, name: "no-open-reservation", title: "There is no such open reservation",
            detail: "'\(String(id.prefix(40)))' \(fate)", remedy: remedy,
            members: reason.map { [("reason", "\"\($0)\"")] } ?? [])
        if !billed.isEmpty { problem.members.append(("billed", "[\(billed.map(String.init).joined(separator: ","))]")) }
        return problem
    }

    private static func wrongLength(_ costs: ActualCosts, field: String, permits: Int) -> Problem {
        let length: Int = costs.list?.count ?? 1
        return Problem(
            status: .badRequest, name: "actual-of-wrong-length", title: "The list of actual costs has the wrong length",
            detail:
                "'\(field)' has \(length) number\(length == 1 ? "" : "s"), but the reservation has \(permits) "
                + "permit\(permits == 1 ? "" : "s"); it is still open",
            remedy: "send one number for each permit, in their order, or one number for all")
    }
}
