import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import NIOCore
import Testing

@testable import MillraceServer

@Suite struct EncodedRulesTests {
    private func message(version: UInt64, part: UInt16 = 0, of parts: UInt16 = 2, tokens: Int64) throws -> ClientRules {
        let rule = try Rule(name: "api", limit: Limit(tokens: tokens, per: 1_000_000_000, burst: 5))
        return ClientRules(
            node: NodeProcessID(node: NodeID(1), incarnation: 2),
            cluster: ClientRules.Cluster(id: 3, secretHigh: 4, secretLow: 5, rho: 6), version: version, part: part,
            parts: parts, rules: [VersionedRule(rule: rule, version: 1)])
    }

    @Test func clientsThatConnectLaterShareTheSameBytes() throws {
        var encoded = EncodedRules()
        func address(_ bytes: ByteBuffer) -> UnsafeRawPointer? { bytes.withUnsafeReadableBytes { $0.baseAddress } }
        let first = encoded.bytes(of: try message(version: 7, tokens: 10))
        let other = encoded.bytes(of: try message(version: 7, part: 1, tokens: 20))
        let later = try message(version: 9, tokens: 10)
        #expect(address(encoded.bytes(of: later)) == address(first))
        #expect(address(encoded.bytes(of: try message(version: 9, part: 1, tokens: 20))) == address(other))
        let whole = ClientCodec.encodeBeginning(of: later) + Array(buffer: first)
        #expect(try ClientCodec.decode(whole[...]) == .rules(later))
        #expect(encoded.bytes(of: try message(version: 10, tokens: 11)) != first)
    }

    @Test func olderClientsGetNoRulesThatAreTried() throws {
        var encoded = EncodedRules()
        let known = try message(version: 7, tokens: 10)
        #expect(encoded.bytes(of: known, in: .withoutTrials) == encoded.bytes(of: known))
        var tried = known
        let rule = try Rule(name: "next", limit: known.rules[0].rule.limit).trying(beside: "api")
        tried.rules.append(VersionedRule(rule: rule, version: 8))
        #expect(encoded.bytes(of: tried, in: .withoutTrials) == ByteBuffer(bytes: ClientCodec.encode(known.rules)))
        #expect(encoded.bytes(of: tried) == ByteBuffer(bytes: ClientCodec.encode(tried.rules)))
    }

    @Test(arguments: EncodedRules.Dialect.allCases) func eachClientGetsWhatItKnows(dialect: EncodedRules.Dialect) throws
    {
        var whole: ClientRules = try message(version: 7, tokens: 10)
        let plain: Rule = whole.rules[0].rule
        let full: Rule = try plain.with(quotas: [Quota(tokens: 5, per: .calendar(.day))], blockFor: 1_000_000_000)
            .limiting(to: Concurrency(slots: 2, lease: 10_000_000_000, weights: []))
        let trial: Rule = try Rule(name: "next", limit: plain.limit).trying(beside: "api")
        let billing: Rule = try full.rememberingIds(for: 600_000_000_000)
        let housed: Rule = billing.counted(by: .log)
        let newest: Rule = try housed.keeping(Bookkeeping.standard.journaling(.calendar(.day)))
        whole.rules = [newest, trial].map { VersionedRule(rule: $0, version: 1) }
        let expected: [Rule] =
            switch dialect {
            case .current: [newest, trial]
            case .withoutJournal: [housed, trial]
            case .withoutHomes: [billing, trial]
            case .withoutBilling: [full, trial]
            case .withoutAccounts: [try full.with(), trial]
            case .withoutTrials: [try full.with()]
            case .firstRelease: [plain]
            }
        var encoded = EncodedRules()
        let bytes: [UInt8] = ClientCodec.encode(expected.map { VersionedRule(rule: $0, version: 1) })
        #expect(encoded.bytes(of: whole, in: dialect) == ByteBuffer(bytes: bytes))
    }

    /// A client of protocol 5 that got the messages of protocol 3 would close its connection after each call.
    @Test func eachClientGetsTheMessagesOfItsOwnProtocol() {
        let all: [EncodedRules.Dialect] = EncodedRules.Dialect.allCases
        let state = KeyState(plan: "pro", isPlanStored: true, blockedUntil: nil, limits: [])
        var (ending, joint): (KeyState, JointAnswer) = (state, JointAnswer(end: .notOpen))
        (ending.planEnd, joint.billed) = (PlanEnd(until: 5, then: nil), [3])
        let look: ClientMessage = .keyAnswer(number: 1, .done(ending))
        let reply: ClientMessage = .callReply(number: 1, .answered(Decision(outcome: .allowed, limit: 1), joint))
        #expect(all.filter { $0.known(of: reply) == reply } == [.current])
        #expect(all.filter { $0.known(of: look) == look } == [.current, .withoutJournal])
        #expect(
            all.filter { $0.known(of: look) != nil } == [.current, .withoutJournal, .withoutHomes, .withoutBilling])
        #expect(all.allSatisfy { $0.known(of: .goodbye) == .goodbye })
    }
}
