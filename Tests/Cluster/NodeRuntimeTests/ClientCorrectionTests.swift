import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

/// When an embedded client undoes a call, reports progress, or charges after an expiry.
struct ClientCorrectionTests {
    private let client: PassedCallTests.Client
    private let attempt = Attempt(random: 9)

    init() throws { client = try PassedCallTests.Client() }

    private func identified(_ call: Call) throws -> Call {
        try call.idempotent(by: IdempotencyKey("a")).attempted(as: attempt).noted(CallNote(id: [0x61]))
    }

    private func acquire(_ rule: String = "api") throws {
        client.submit(try identified(Call(taking: 2, from: client.permit(rule).bucket, key: [1])))
    }

    private func reply(_ decision: Decision, _ change: (inout JointAnswer) -> Void = { _ in }) throws {
        var joint = JointAnswer()
        change(&joint)
        let bytes: [UInt8] = ClientCodec.encode(.callReply(number: 1, .answered(decision, joint)))
        guard case .callReply(_, let reply) = try ClientCodec.decode(bytes[...]) else { throw InvalidValue("no reply") }
        try client.reply(reply)
    }

    private func admit(_ change: (inout JointAnswer) -> Void = { _ in }) throws {
        try reply(Decision.admitted(limit: 10), change)
    }

    private var kinds: [JointCall.Kind] { client.calls.map(\.call.kind) }

    /// The last call, as its node reads it.
    private func lastRequest() throws -> PendingRequest {
        let bytes: [UInt8] = ClientCodec.encode(.call(number: 1, client.calls.last!.call))
        guard case .call(_, let call) = try ClientCodec.decode(bytes[...]) else { throw InvalidValue("no call") }
        return try #require(call.request(in: client.runtime.directory!, caller: 0))
    }

    @Test(arguments: [false, true], [Decision.Outcome.allowed, .limited])
    func onlyARefusalAfterALostAttemptIsUndone(isLost: Bool, outcome: Decision.Outcome) throws {
        try acquire()
        if isLost { try client.connect() }
        try reply(outcome == .allowed ? .admitted(limit: 10) : .neverPasses(limit: 10))
        #expect(client.outcomes == [outcome] && kinds.contains(.undo) == (isLost && outcome == .limited))
        let last: PendingRequest = try lastRequest()
        #expect(
            last.attempt == attempt && last.idempotencyKey == IdempotencyKey("a") && last.note?.contents.id == [0x61])
    }

    @Test(arguments: [Decision.Cause.timeout, .isolated, .overloaded, .journalFull, .idsFull])
    func anUnavailableCallIsUndoneIfTheNodeHasTakenIt(cause: Decision.Cause) throws {
        try acquire()
        try reply(.unavailable(cause, limit: 10))
        #expect(kinds == ([.timeout, .isolated].contains(cause) ? [.acquire, .undo] : [.acquire]))
    }

    @Test func aCallThatWasNeverSentOrHasPassedInIsolationIsNotUndone() throws {
        try acquire("lax")
        client.pass(2 * second)
        client.runtime.disconnected()
        try acquire()
        client.pass(2 * second)
        try client.connect()
        #expect(client.outcomes == [.allowed, .unavailable] && kinds == [.acquire])
    }

    @Test func aReservationThatHasPassedInIsolationIsUndone() throws {
        client.submit(try identified(Call(reserving: [client.permit("lax")], id: 7, life: second)))
        client.pass(2 * second)
        #expect(client.outcomes == [.allowed] && kinds.last == .undo)
    }

    @Test func anUndoIsRepeatedUntilANodeConfirmsIt() throws {
        try acquire()
        client.pass(2 * second)
        try reply(.unavailable(.timeout, limit: 0))
        client.pass(2 * second)
        try client.reply(.declined)
        try client.connect()
        client.runtime.leave(now: client.now)
        #expect(client.outcomes == [.unavailable] && kinds == [.acquire, .undo, .undo, .undo] && !client.hasLeft)
        #expect(try lastRequest().joint?.permits.map(\.cost) == [2])
        try admit { $0.undo = .undone }
        #expect(client.hasLeft)
    }

    @Test func undosAreLimitedInNumberAndInTime() throws {
        client.runtime.disconnected()
        let undo = Call(undoing: [client.permit("api")], key: IdempotencyKey("a")!, attempt: attempt)
        client.runtime.submit(Array(repeating: undo.request, count: 131_073), sink: 0, now: client.now)
        #expect(client.runtime.waitingCount == 131_072)
        client.pass(3_601 * second)
        #expect(client.runtime.waitingCount == 0)
    }

    @Test(arguments: [true, false]) func anOwedChargeIsRepeatedUntilANodeConfirmsIt(isList: Bool) throws {
        let permit: JointCall.Permit = client.permit("api")
        let charge = isList ? Call(charging: [permit, permit]) : Call(charging: 2, to: permit.bucket, key: permit.key)
        client.runtime.disconnected()
        client.runtime.submit(
            charge.idempotent(by: IdempotencyKey("a")).request, ifExpired: nil, sink: 0, now: client.now)
        client.pass(600 * second)
        try client.connect()
        try reply(.unavailable(.timeout, limit: 10))
        client.pass(2 * second)
        #expect(client.calls.count == 2 && client.calls[0].call == client.calls[1].call)
        try admit()
        #expect(client.runtime.waitingCount == 0)
    }

    @Test(arguments: [("api", .unavailable), ("lax", .allowed)] as [(String, Decision.Outcome)])
    func anAutomaticIDMakesNoCallWaitInAnOutage(rule: String, outcome: Decision.Outcome) throws {
        client.runtime.disconnected()
        client.pass(10 * second)
        let call = Call(taking: 2, from: client.permit(rule).bucket, key: [1])
        client.submit(call.idempotent(by: IdempotencyKey("a")?.automatic).attempted(as: attempt))
        #expect(client.outcomes == [outcome] && client.runtime.waitingCount == 0)
    }

    @Test func progressReplacesEarlierProgress() throws {
        client.submit(try identified(Call(reserving: [client.permit("api")], id: 7, life: second).billingProgress()))
        #expect(try lastRequest().billsProgress)
        try admit()
        client.runtime.disconnected()
        for used in 1...2 {
            client.submit(Call(progressOf: 7, used: .all(Int64(used))))
            client.pass(2 * second)
        }
        try client.connect()
        #expect(try lastRequest().joint?.kind == .progress(id: 7, used: .all(2)) && kinds.count == 2)
        client.submit(Call(ending: 7, actual: 2))
        #expect(client.runtime.waitingCount == 1)
    }

    @Test(arguments: [([], nil), ([2, 2], nil), ([0, 1], [2, 1]), ([5, 0], [0, 2])] as [([Int64], [Int64]?)])
    func aLateEndChargesWhatTheExpiryHasNotBilled(billed: [Int64], rest: [Int64]?) throws {
        let charge = Call(charging: [client.permit("api"), client.permit("lax")]).idempotent(by: IdempotencyKey("late"))
        client.runtime.submit(Call(ending: 7, actual: 2).request, ifExpired: charge.request, sink: 0, now: client.now)
        client.pass(0)
        try admit { ($0.end, $0.earlierEnd, $0.billed) = (.notOpen, .expired, billed) }
        guard let rest else { return #expect(kinds.count == 1) }
        try client.connect()
        #expect(try lastRequest().joint?.permits.map(\.cost) == rest && kinds.dropFirst() == [.charge, .charge])
        try admit()
        #expect(client.runtime.waitingCount == 0)
    }
}
