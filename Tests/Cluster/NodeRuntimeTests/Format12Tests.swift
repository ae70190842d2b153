import MillraceClusterState
import MillraceLimiterCore
import MillraceSimulator
import Testing

/// While nodes of release 0.3.0 may remain, the owners have all rates, and nothing goes back to those.
struct Format12Tests {
    /// "r" has a burst of 100 and a quota, and "small" a burst of 10.
    private func script(quota: Int64 = 500, blockFor: Int64? = nil) throws -> Script {
        let quotas: [Quota] = [try Quota(tokens: quota, per: .calendar(.month))]
        let rules: [Rule] = [
            try rule("r", 100, per: day).with(quotas: quotas, blockFor: blockFor), try rule("small", 10, per: day),
        ]
        return Script(rules, format: .calls)
    }

    @Test(arguments: [70, 500] as [Int64]) func theLowerOfRateAndQuotaPasses(quota: Int64) throws {
        let script = try script(quota: quota)
        #expect(script.take(60).outcome == .allowed)
        var passed: Int64 = 60
        for i in 0..<50 where script.take(1, at: script.cluster.living[i % 2]).isAllowed { passed += 1 }
        #expect(passed == min(quota, 100))
        // The nodes return their allowances of the quota.
        script.cluster.run(for: 2 * second)
        #expect(script.used()[1] == passed)
        #expect(script.home() == nil)
    }

    @Test(arguments: ["r", "small"]) func aCallWithAnIdCountsOnce(rule: String) throws {
        let script = try script()
        let decisions: [Decision] = script.cluster.living.map { script.take(6, rule: rule, id: "a", at: $0) }
        #expect(decisions.map(\.outcome) == [.allowed, .allowed] && decisions.map(\.isReplayed) == [false, true])
        #expect(script.take(3, rule: rule, id: "a").isConflict)
        #expect(script.used(rule: rule) == (rule == "r" ? [6, 6] : [6]))
    }

    @Test func aReservationEndsAtAnyNodeAndBillsWhatItHasUsed() throws {
        let script = try script()
        #expect(script.decide(Call(reserving: [script.permit(60)], id: 7, life: 60 * second)).outcome == .allowed)
        let ends: [JointAnswer.End?] = script.cluster.living.reversed().map {
            script.cluster.answers(to: [Call(ending: 7, actual: 25)], at: $0)[0].joint?.end
        }
        #expect(ends == [.returned(35), .notOpen])
        #expect(script.used() == [60, 25])
    }

    @Test func aChargeOfSeveralPermitsAndAListOfActualCostsNeedTheUpgrade() throws {
        let script = try script()
        script.decide(Call(reserving: [script.permit(60)], id: 7, life: 60 * second))
        func calls() -> [Call] {
            [
                Call(charging: [script.permit(3), script.permit(4, rule: "small")]),
                Call(ending: 7, actual: .each([25])),
            ]
        }
        #expect(calls().map { script.decide($0).cause } == [.notUpgraded, .notUpgraded])
        #expect(script.used() == [60, 60] && script.used(rule: "small") == [0])
        script.upgrade()
        script.cluster.run(for: 5 * second)
        #expect(calls().map { script.decide($0).outcome } == [.allowed, .allowed])
        #expect(script.used()[1] == 28 && script.used(rule: "small") == [4])
    }

    @Test(arguments: [70, 500] as [Int64]) func aRefusalNamesItsLimit(quota: Int64) throws {
        let script = try script(quota: quota)
        script.take(60)
        let refusal: Decision = script.take(quota == 70 ? 20 : 50)
        #expect(refusal.refusedBy == (quota == 70 ? refusal.account.map { .quota($0.limits[1]) } : .rate))
    }

    @Test func aRefusedCallForSeveralPermitsBillsNothing() throws {
        let script = try script()
        let call = Call(taking: [script.permit(30), script.permit(6, rule: "small")])
        #expect([script.decide(call), script.decide(call)].map(\.outcome) == [.allowed, .limited])
        #expect([script.used()[1], script.used(rule: "small")[0]] == [30, 6])
        #expect(script.takeAll() <= 70)
    }

    @Test(arguments: [70, 500] as [Int64]) func onlyAQuotaBlocksItsKey(quota: Int64) throws {
        let script = try script(quota: quota, blockFor: 60 * second)
        #expect([60, quota == 70 ? 20 : 50].map { script.take($0).outcome } == [.allowed, .limited])
        #expect(script.take(1).outcome == (quota == 70 ? .limited : .allowed))
    }
}
