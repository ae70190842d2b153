import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import MillraceSlots
import Raft
import TestSupport
import Testing

/// The messages between embedded clients and nodes.
struct ClientMessageTests {
    private static let kinds = 11

    private func message(_ kind: Int, _ generator: inout SplitMix64) throws -> ClientMessage {
        switch kind {
        case 0:
            let limit = try Limit(tokens: 10, per: 1_000_000_000, burst: Int64(1 + generator.below(100)))
            let rule = try Rule(
                name: "r\(generator.below(100))", limit: limit,
                onLimit: generator.chance(oneIn: 2) ? .reject : .delay(5)
            ).overriding(generator.chance(oneIn: 2) ? [] : [Rule.Override(key: "k", limit: limit)])
            let earlier = VersionedRule.Earlier(version: generator.number(), limit: limit, overrides: rule.overrides)
            return .rules(
                ClientRules(
                    node: NodeProcessID(node: NodeID(generator.number()), incarnation: generator.number()),
                    cluster: ClientRules.Cluster(
                        id: generator.number(), secretHigh: generator.number(), secretLow: generator.number(),
                        rho: generator.number()), version: generator.number(), part: generator.number(),
                    parts: generator.number(),
                    rules: Array(
                        repeating: VersionedRule(rule: rule, version: generator.number(), previous: [earlier]),
                        count: generator.below(3))))
        case 1: return .report(generator.report())
        case 2: return .answer(generator.answer())
        case 3: return .verdicts(conversation: generator.number(), generator.verdicts())
        case 4: return .slotRequest(number: generator.number(), generator.slotRequest())
        case 5:
            let answers: [SlotAnswer] = [
                .granted(slot: generator.below(100), generation: generator.number(), lease: generator.number()),
                .refused(.full), .givenBack, .unknown, .unavailable(.overloaded),
            ]
            return .slotAnswer(number: generator.number(), generator.pick(answers))
        case 6: return .slotWanted(SlotID(from: &generator))
        case 7: return .record(sampled: generator.chance(oneIn: 2) ? nil : generator.number(UInt32.self))
        case 8: return .recorded(generator.bytes(upTo: 20))
        case 9:
            var figures = ClientFigures()
            for i in 0..<generator.below(3) {
                figures.add(RuleDecisions(allowed: generator.number(), limited: 2, shadowed: 3), ofRule: "r\(i)")
                figures.add(delay: generator.number())
            }
            return .figures(figures)
        default: return .goodbye
        }
    }

    @Test("Figures have a limited number of delays")
    func manyDelays() throws {
        var figures = ClientFigures()
        for _ in 0...ClientFigures.maximumDelays { figures.add(delay: 1_000) }
        #expect(figures.delays.count == ClientFigures.maximumDelays)
        #expect(try ClientCodec.decode(ClientCodec.encode(.figures(figures))[...]) == .figures(figures))
    }

    @Test("Every kind of message can be encoded and decoded", arguments: 0..<kinds)
    func everyKind(kind: Int) throws {
        for seed in 0..<300 {
            var generator = SplitMix64(seed: UInt64(7_000 * kind + seed))
            let message = try message(kind, &generator)
            let bytes = ClientCodec.encode(message)
            #expect(try ClientCodec.decode(bytes[...]) == message, "kind \(kind), seed \(seed)")
        }
    }

    @Test("A message that is too short or too long is refused", arguments: 0..<kinds)
    func truncation(kind: Int) throws {
        var generator = SplitMix64(seed: UInt64(kind))
        for _ in 0..<(Tier.isLong ? 20 : 3) {
            let bytes = ClientCodec.encode(try message(kind, &generator))
            for count in 0..<bytes.count {
                #expect(throws: (any Error).self) { try ClientCodec.decode(bytes[..<count]) }
            }
            #expect(throws: (any Error).self) { try ClientCodec.decode((bytes + [0])[...]) }
        }
    }

    @Test("Changed and random bytes cause an error at worst")
    func mutations() throws {
        var (generator, valid, taken) = (SplitMix64(seed: 1), ClientCodec.encode(.goodbye), 0)
        for n in FuzzRun("messages of embedded clients", usually: 10_000) {
            if n % 8 == 0 { valid = ClientCodec.encode(try message(n / 8 % Self.kinds, &generator)) }
            // The first two bytes are the version and the kind.
            var bytes = n % 8 == 0 ? Array(valid.prefix(2)) + generator.bytes(upTo: 80) : valid
            generator.change(&bytes)
            guard let message = try? ClientCodec.decode(bytes[...]) else { continue }
            taken += 1
            if !message.isFaithful(to: bytes) { Issue.record("\(bytes)") }
            // If it decodes, the check of its numbers must not trap.
            try? message.validateFromClient()
            try? message.validateFromNode()
        }
        #expect(taken > FuzzRun.share(of: 500))
    }

    @Test("The error for an unknown version or kind says what to upgrade")
    func unknown() {
        #expect(throws: DecodingFailure.self) { try ClientCodec.decode([2, 64][...]) }
        #expect(throws: DecodingFailure.self) { try ClientCodec.decode([1, 12][...]) }
        // A message between nodes is not a client's message.
        #expect(throws: DecodingFailure.self) { try ClientCodec.decode([2, 32, 0, 0][...]) }
    }

    @Test("Messages that no correct client sends are refused with a reason")
    func clientMistakes() {
        let terms = BucketTerms(emissionInterval: 1_000, tolerance: 100_000, unit: 1, isExact: false)
        func refusal(of message: ClientMessage) -> String? {
            do { try message.validateFromClient() } catch { return error.description }
            return nil
        }
        func refusal(_ change: (inout ReportItem) -> Void) -> String? {
            var item = ReportItem(
                range: RangeID(1), id: BucketID(high: 1, low: 2), terms: terms,
                waiting: [WaitingGroup(firstTicket: 1, count: 1, time: 1_000, maximumWait: 0)])
            item.name = ItemName(rule: Array("r".utf8), version: 1, key: [1])
            change(&item)
            return refusal(of: .report(Report(conversation: 1, number: 1, verdictsSeen: 0, items: [item])))
        }
        #expect(refusal { _ in } == nil)
        let full = UInt32(Report.maximumClientRequests)
        #expect(refusal { $0.waiting[0].count = full } == nil)
        #expect(
            refusal { $0.waiting.append(WaitingGroup(firstTicket: 2, count: full, time: 1_000, maximumWait: 0)) }
                == "8193 requests in a client's report")
        #expect(refusal { $0.name = nil } == "a bucket without its rule and key, in a client's report")
        #expect(refusal { $0.name!.key = [] } == "a key of 0 bytes")
        #expect(refusal { $0.name!.key = Array(repeating: 1, count: Rule.maximumKeyBytes) } == nil)
        #expect(
            refusal { $0.name!.key = Array(repeating: 1, count: Rule.maximumKeyBytes + 1) } == "a key of 4097 bytes")
        #expect(refusal { $0.waiting[0].time = 1_001 } == "a request for a part of a token")
        #expect(refusal { $0.waiting[0].time = 101_000 } == "a request for 101000 ns")
        #expect(refusal { $0.terms.emissionInterval = 0 } != nil)
        #expect(refusal { $0.used = -1 } == "negative usage or demand")
        #expect(refusal(of: .goodbye) == "a client sent a message that only nodes may send")
    }

    @Test("Rules of any number and size come in parts, and are put together again")
    func parts() throws {
        let limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10)
        let overrides = (0..<900).map { Rule.Override(key: "a-key-of-some-length-\($0)", limit: limit) }
        let rules = try (0..<1_300).map { i in
            VersionedRule(
                rule: try Rule(name: "r\(i)", limit: limit).overriding(i % 100 == 0 ? overrides : []), version: 3)
        }
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        let node = NodeProcessID(node: NodeID(1), incarnation: 9)
        let parts = ClientRules.parts(of: rules, genesis: genesis, version: 7, node: node)
        #expect(parts.count > 2)
        #expect(parts.allSatisfy { ClientCodec.encode(.rules($0)).count < 400_000 })
        var assembly = RuleAssembly()
        #expect(parts.dropLast().allSatisfy { assembly.add($0) == nil })
        #expect(assembly.add(parts.last!)?.rules == rules)
        // An empty set of rules is one part. A part in the wrong order is ignored.
        #expect(ClientRules.parts(of: [], genesis: genesis, version: 7, node: node).count == 1)
        #expect(assembly.add(parts[1]) == nil)
        #expect(parts.dropFirst().allSatisfy { assembly.add($0) == nil })
    }
}
