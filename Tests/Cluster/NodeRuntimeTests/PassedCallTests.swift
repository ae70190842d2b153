import MillraceAccounts
import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator
import TestSupport
import Testing

/// The calls that an embedded client passes to its node whole.
struct PassedCallTests {
    final class Client {
        var runtime = ClientRuntime(ClientConfiguration(), seed: 1, store: TableStore(capacity: 16))
        var now = ClockTime(ns: second)
        private(set) var calls: [(number: UInt64, call: NamedCall)] = []
        /// Whether its own holder has asked for tokens.
        private(set) var hasAsked: Bool = false
        private(set) var outcomes: [Decision.Outcome] = []

        init() throws { try connect() }

        func connect() throws {
            runtime.disconnected()
            runtime.connected(
                entropy: 1)
            let rate: Limit = try limit(1, burst: 10)
            let rules: [Rule] = [
                try Rule(name: "api", limit: rate), try Rule(name: "lax", limit: rate, onIsolation: .allow),
                try Rule(name: "login", limit: rate).with(quotas: [], blockFor: second),
            ]
            let message = ClientRules(
                node: NodeProcessID(node: NodeID(1), incarnation: 5),
                cluster: .init(id: 1, secretHigh: 2, secretLow: 3, rho: 0),
                version: 9, part: 0, parts: 1, rules: rules.map { VersionedRule(rule: $0, version: 1) })
            try runtime.receive(.rules(message), now: now)
            pass(0)
        }

        func permit(_ rule: String) -> JointCall.Permit {
            let (name, key): ([UInt8], [UInt8]) = (Array(rule.utf8), [1])
            return .init(
                bucket: runtime.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!, key: key, cost: 2)
        }

        func submit(_ call: Call) {
            runtime.submit([call.request], sink: 0, now: now)
            pass(0)
        }

        func reserve(_ rule: String = "api") {
            submit(Call(reserving: [permit(rule)], id: 7, life: second))
        }

        func reply(_ reply: CallReply) throws {
            try runtime.receive(.callReply(number: calls.last!.number, reply), now: now)
            pass(0)
        }

        func pass(_ time: Int64) {
            now = now + time
            runtime.tick(now: now)
            let outputs: ClientOutputs = runtime.finish(now: now)
            outcomes += outputs.decided.map(\.decision.outcome)
            for case .call(let number, let call) in outputs.messages { calls.append((number, call)) }
            for case .report(let report) in outputs.messages where !report.items.isEmpty { hasAsked = true }
        }

        var ends: [Int64] {
            calls.compactMap { if case .end(7, .all(let actual)) = $0.call.kind { actual } else { nil } }
        }
        var hasLeft: Bool { runtime.hasLeft }
    }

    private static let allowed = Decision.admitted(limit: 10)
    private static let admitted: CallReply = .answered(allowed, JointAnswer(decisions: [allowed]))
    private static let ended: CallReply = .answered(allowed, JointAnswer(end: .returned(1)))

    @Test(arguments: ["lax", "login"]) func severalPermitsArePassed(rule: String) throws {
        let client = try Client()
        client.submit(Call(taking: [client.permit("api"), client.permit(rule)]))
        #expect(client.calls.count == 1 && !client.hasAsked)
    }

    @Test func itsOwnHolderDecidesWhatTheNodeCannot() throws {
        let declined = try Client()
        declined.reserve()
        #expect(!declined.hasAsked)
        try declined.reply(.declined)
        #expect(declined.hasAsked && declined.outcomes.isEmpty)
    }

    @Test func aReservationWithoutAReplyIsCancelledAtTheNextNode() throws {
        let client = try Client()
        client.reserve()
        try client.connect()
        #expect(client.calls.count == 2 && client.ends == [0] && client.hasAsked)
    }

    @Test(arguments: ["api", "lax"]) func aReservationThatComesTooLateIsCancelled(rule: String) throws {
        let client = try Client()
        client.reserve(rule)
        client.pass(2 * second)
        try client.reply(Self.admitted)
        #expect(client.outcomes == [rule == "lax" ? .allowed : .unavailable] && client.ends == [0])
    }

    @Test func anEndIsRepeatedUntilANodeConfirmsIt() throws {
        let client = try Client()
        client.submit(Call(ending: 7, actual: 1))
        try client.reply(.answered(.unavailable(.timeout, limit: 0), JointAnswer()))
        client.pass(2 * second)
        #expect(client.ends == [1, 1])
        try client.connect()
        client.runtime.leave(now: client.now)
        #expect(client.ends == [1, 1, 1] && !client.hasLeft)
        try client.reply(Self.ended)
        #expect(client.hasLeft)
    }

    @Test func aRequestDoesNotOvertakeAnEndOfItsKey() throws {
        let client = try Client()
        let bucket: RequestedBucket = client.permit("api").bucket
        client.submit(Call(ending: 7, actual: 1, of: bucket))
        client.submit(Call(taking: 1, from: bucket, key: [1]))
        #expect(!client.hasAsked)
        try client.reply(Self.ended)
        #expect(client.hasAsked)
    }

    @Test(arguments: ["api", "lax"]) func aRequestDoesNotOvertakeAnEndOfAnyOfItsPermits(rule: String) throws {
        let client = try Client()
        client.submit(Call(ending: 7, actual: .each([1, 1]), of: ["api", "lax"].map { client.permit($0).bucket }))
        client.submit(Call(taking: 1, from: client.permit(rule).bucket, key: [1]))
        #expect(!client.hasAsked)
        try client.reply(Self.ended)
        #expect(client.hasAsked)
    }

    @Test func aChargeWithoutAReplyIsNeverAllowed() throws {
        let client = try Client()
        client.submit(Call(charging: [client.permit("lax"), client.permit("lax")]))
        client.submit(Call(charging: 1, to: client.permit("lax").bucket, key: [1]).idempotent(by: IdempotencyKey("a")))
        client.pass(2 * second)
        #expect(client.outcomes == [.unavailable, .unavailable])
    }

    /// The rate and the quota have the same figures, so only the node can say which has refused.
    @Test func aReplyNamesTheRefusingLimit() throws {
        let limits: [LimitStanding] = [.rate, .quota].map {
            .init(kind: $0, limit: 3, used: 3, resetAfter: 5, window: 6)
        }
        var refusal = Decision.refused(by: .quota, wait: .nanoseconds(5), limit: 3, resetAfter: 5)
        func reply(naming limit: Int?) -> ClientMessage {
            refusal.account = AccountDetails(
                plan: (nil, false), limits: limits, blockedUntil: nil, tokens: 0, view: nil, refusingLimit: limit)
            return .callReply(number: 1, .answered(refusal, JointAnswer(decisions: [refusal])))
        }
        guard
            case .callReply(_, .answered(let read, _)) = try ClientCodec.decode(
                ClientCodec.encode(reply(naming: 1))[...])
        else { throw InvalidValue("no answer") }
        #expect(read.refusedBy == .quota(limits[1]))
        #expect(throws: DecodingFailure.self) { try ClientCodec.decode(ClientCodec.encode(reply(naming: 2))[...]) }
    }

    @Test func aReplyCannotNameAPermitThatWasNotAsked() throws {
        let client = try Client()
        client.reserve()
        let joint = JointAnswer(decisions: [Self.allowed, Self.allowed], deciding: 1)
        #expect(throws: ClientViolation.self) { try client.reply(.answered(Self.allowed, joint)) }
    }

    @Test(arguments: [(4, 60 * second), (5, AccountAnswer.maximumLife)] as [(Int64, Int64)])
    func aReplyKeepsBorrowedTokensOutOfTheDebt(borrowed: Int64, debt: Int64) throws {
        let quota = LimitStanding(kind: .quota, limit: 10, used: 15, resetAfter: 60 * second, window: 60 * second)
        var charged: Decision = Self.allowed
        charged.account = AccountDetails(
            plan: (nil, false), limits: [quota], blockedUntil: nil, tokens: 15, view: nil, borrowed: borrowed)
        let bytes: [UInt8] = ClientCodec.encode(.callReply(number: 1, .answered(charged, JointAnswer())))
        guard case .callReply(_, .answered(let heard, _)) = try ClientCodec.decode(bytes[...]) else {
            Issue.record("another message")
            return
        }
        #expect(heard.debt == debt)
    }

    /// Tokens whose place the owner does not know would come back by the client's word alone.
    @Test(arguments: [AxisTime.never, AxisTime(ns: 5)]) func aClientCanGiveUpOnlyATurn(takenAt: AxisTime) throws {
        let id = BucketID(high: 1, low: 2)
        var (turn, part) = (GivenUpTurn(nil, of: id, due: 0), Reserved.Part(account: id, rule: 3, cost: 4))
        part.rate = Reserved.Rate(bucket: id, range: RangeID(1), takenAt: takenAt, drainTime: 0)
        turn.tokens = .init(rate: Reserved(id: 5, life: 0, caller: 0, cost: 4, parts: [part]), quotas: nil)
        let (told, given): (ClientMessage, ClientMessage) = (
            .turn(name: 6, turn), .accountOperations(first: 1, [.giveUp(turn)])
        )
        #expect(try [told, given].map { try ClientCodec.decode(ClientCodec.encode($0)[...]) } == [told, given])
        #expect(((try? given.validateFromClient()) != nil) == (takenAt == .never))
        #expect((try? told.validateFromClient()) == nil)
    }

    @Test func changedMessagesAreRefusedOrKeepTheirMeaning() throws {
        let client = try Client()
        client.reserve()
        client.submit(Call(taking: [client.permit("api"), client.permit("login")]))
        client.submit(Call(ending: 7, actual: 1))
        client.submit(Call(ending: 8, actual: .each([1, 200])))
        client.submit(Call(charging: [client.permit("api"), client.permit("login")]))
        var (late, listed) = (JointAnswer(end: .notOpen), JointAnswer(end: .exceeded(reserved: 2)))
        (late.earlierEnd, listed.returned) = (.expired, [1, -198])
        let ends: [CallReply] = [late, listed, JointAnswer(end: .wrongLength(permits: 2))].map {
            .answered(Self.allowed, $0)
        }
        var blocked = Decision.refused(by: .block, wait: .nanoseconds(5), limit: 3)
        let limits: [LimitStanding] = [.init(kind: .quota, limit: 3, used: 4, resetAfter: 5, window: 6)]
        blocked.account = AccountDetails(plan: "pro", limits: limits, blockedUntil: 9)
        let replies: [ClientMessage] =
            ([.declined, Self.ended, .answered(blocked, JointAnswer(decisions: [blocked]))] + ends)
            .map { (reply: CallReply) in .callReply(number: 1, reply) }
        #expect(try replies.map { try ClientCodec.decode(ClientCodec.encode($0)[...]) } == replies)
        let originals: [[UInt8]] = (replies + client.calls.map { .call(number: $0, $1) }).map { ClientCodec.encode($0) }
        var (generator, valid) = (SplitMix64(seed: 1), 0)
        for n in FuzzRun("calls of clients", usually: 1_200) {
            var bytes: [UInt8] = originals[n % originals.count]
            generator.change(&bytes)
            guard let message = try? ClientCodec.decode(bytes[...]) else { continue }
            #expect(message.isFaithful(to: bytes))
            guard case .call(_, let call) = message else { continue }
            if call.resolved(in: client.runtime.directory!, caller: 1) != nil { valid += 1 }
        }
        #expect(valid > 0)
    }
}
