import MillraceAccounts
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

/// What a refusal tells its caller, and how it is counted.
struct RefusalTests {
    private func monthly(_ tokens: Int64, named name: String = "r") throws -> Rule {
        try Rule(name: name, limit: .unlimited).with(quotas: [Quota(tokens: tokens, per: .duration(30 * day))])
    }

    private func reserve(_ cost: Int64, id: UInt64, for seconds: Int64 = 60, in script: Script) -> Decision {
        script.decide(Call(reserving: [script.permit(cost)], id: id, life: seconds * second))
    }

    private func addCredits(_ tokens: Int64, in script: Script) {
        _ = script.cluster.answer(to: KeyRequest(rule: "r", key: Array("k".utf8), action: .credit(tokens)), at: 0)
    }

    @Test func reservedTokensMayBeBackWhenTheFirstReservationEnds() throws {
        let script = Script([try monthly(10_000)])
        #expect(reserve(5_000, id: 1, for: 600, in: script).isAllowed && reserve(3_000, id: 2, in: script).isAllowed)
        #expect(script.take(1_000).isAllowed)
        for refusal in [reserve(2_000, id: 3, in: script), script.take(2_000), script.take(9_000, at: 1)] {
            #expect((55 * second...60 * second).contains(refusal.retryAfter) && refusal.resetAfter > 29 * day)
        }
        // The 1,000 tokens that are spent do not come back.
        #expect(script.take(9_001).retryAfter > 29 * day)
        script.decide(Call(ending: 2, actual: 3_000))
        #expect((590 * second...600 * second).contains(reserve(2_000, id: 4, in: script).retryAfter))
        script.decide(Call(ending: 1, actual: 5_000))
        #expect(reserve(2_000, id: 5, in: script).retryAfter > 29 * day)
    }

    @Test func aPrepaidKeyNeedsCreditsUnlessTheyAreOnlyReserved() throws {
        let script = Script([try monthly(0), try monthly(10, named: "s")])
        #expect(script.take(1).needsCredits)
        addCredits(8, in: script)
        #expect(script.take(100).needsCredits && reserve(8, id: 1, in: script).isAllowed)
        #expect((55 * second...60 * second).contains(script.take(8).retryAfter) && script.take(9).needsCredits)
        // Credits outrank another permit's wait, but not a cost that can never pass.
        #expect(script.take(10, rule: "s").isAllowed)
        #expect(script.decide(Call(taking: [script.permit(1, rule: "s"), script.permit(9)])).needsCredits)
        #expect(script.decide(Call(taking: [script.permit(9), script.permit(11, rule: "s")])).retryAfter == -1)
    }

    @Test func aBanAsksForNoCredits() throws {
        let none: [Quota] = [try Quota(tokens: 0, per: .calendar(.day))]
        let range: AddressRange = try #require(AddressRange("192.0.2.0/24".utf8))
        let ranged: Rule = try Rule(name: "r", limit: .unlimited)
            .with(quotas: none, plans: [Plan(name: "banned", quotas: none, addresses: [range])])
        let script = Script([ranged, try monthly(0, named: "s").keeping(Bookkeeping(keepWindows: 0))])
        func visit(from address: String) -> Decision {
            let bucket: RequestedBucket = script.cluster.bucket(0, rule: "r", key: address)!
            return script.decide(Call(taking: 1, from: bucket, key: Array(address.utf8)), at: 0)
        }
        for ban in [visit(from: "192.0.2.7"), script.take(1, rule: "s")] {
            #expect(!ban.isAllowed && !ban.needsCredits && (1...30 * day).contains(ban.retryAfter))
        }
        #expect(visit(from: "198.51.100.7").needsCredits)
    }

    @Test func anAnswerTellsAClientOfReservedTokens() throws {
        var answer = AccountAnswer(.refused(by: .quota))
        answer.windows.append(.init(limit: 9, used: 9, previousUsed: 0, end: day, length: day, unit: nil))
        answer.held = [.init(tokens: 5, firstEnd: second)]
        let told: ClientMessage = .accountAnswers([NumberedAnswer(number: 1, answer: answer)])
        #expect(try ClientCodec.decode(ClientCodec.encode(told)[...]) == told)
    }

    @Test func onlyTheRuleThatRefusesCountsARefusal() throws {
        let script = Script([try monthly(100), try monthly(1, named: "s")])
        let outcomes: [Decision.Outcome] = (0..<3).map { _ in
            script.decide(Call(taking: [script.permit(1), script.permit(1, rule: "s")]), at: 0).outcome
        }
        #expect(outcomes == [.allowed, .limited, .limited])
        let counted: [RuleDecisions] = script.cluster.nodes[0].process!.runtime.decisionsByRule.map(\.decisions)
        #expect(counted == [RuleDecisions(allowed: 1), RuleDecisions(allowed: 1, limited: 2)])
    }
}
