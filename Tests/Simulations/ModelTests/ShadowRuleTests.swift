import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns

/// A shadow rule refuses nobody, and counts as exactly as any other.
struct ShadowRuleTests {
    private static func run(_ quotas: [Model.Quota], rate: Model.Rate? = nil) -> ModelRun {
        var shadow = Model.Rule("s", rate: rate, quotas: quotas)
        shadow.isShadow = true
        return ModelRun(Model.Rule("r", quotas: monthly(53)), shadow)
    }

    private func used(_ run: ModelRun) -> Int? {
        run.answers(to: .key(rule: "s", key: "k", .look), at: 0)[0].state?.quotas[0].used
    }

    @Test func itCountsTheFirstOfTheCallsThatPass() {
        let run = Self.run(monthly(40), rate: daily(40))
        run.perform(.call(.acquire([Model.Permit("r", "k", cost: 2), Model.Permit("s", "k", cost: 5)]), times: 30))
        #expect(used(run) == 40 && run.disagreement == nil)
    }

    @Test(arguments: [[], monthly(40)])
    func aCostAboveItsBurstPasses(quotas: [Model.Quota]) {
        let (run, permit) = (Self.run(quotas, rate: Model.Rate(5, per: 1)), Model.Permit("s", "k", cost: 6))
        let calls: [Model.Call] = [
            .acquire([permit]), .once(id: "a", .acquire([permit])), .acquire([Model.Permit("r", "k"), permit]),
            .reserve(id: 1, permit), .charge(Model.Permit("s", "k", cost: 20_000)),
        ]
        #expect(calls.allSatisfy { run.call($0).status == .ok } && run.disagreement == nil)
    }

    @Test(arguments: [[], monthly(40)])
    func itHoldsNoCallerBack(quotas: [Model.Quota]) {
        var shadow = Model.Rule("s", rate: Model.Rate(1, per: 60), quotas: quotas)
        (shadow.isShadow, shadow.delay) = (true, 600)
        let (run, call) = (ModelRun(shadow), Model.Call.acquire([Model.Permit("s", "k")]))
        for call in [call, call, .once(id: "a", call), .once(id: "a", call)] { run.call(call) }
        #expect(run.turns.isEmpty && run.disagreement == nil)
    }

    @Test(arguments: [
        Model.Call.reserve(id: 1, Model.Permit("s", "k", cost: 5)),
        .acquire([Model.Permit("r", "k"), Model.Permit("s", "k", cost: 5)]),
    ])
    func aCallCountsOnceIfItsNodeCrashesAfterTheFirstLogEntry(call: Model.Call) throws {
        let run = Self.run(monthly(40))
        let call = Model.Call.once(id: "a", call)
        let node = try run.beginUntilLogged(call, after: .acquire([Model.Permit("r", "k"), Model.Permit("s", "k")]))
        run.perform(.crash([node]))
        #expect(run.answers(to: call, at: node)[0].isReplayed && used(run) == 6)
        guard case .reserve = call.plain else { return }
        #expect(run.answers(to: .commit(id: 1, actual: 2), at: node)[0].status == .ok && used(run) == 3)
    }

    @Test func aReservationThatItsQuotaRefusesKeepsItsIDAndReturnsNothing() {
        let run = Self.run(monthly(8))
        run.call(.acquire([Model.Permit("s", "k")]))
        let calls: [Model.Call] = (1...3).map { .once(id: "a\($0)", .reserve(id: $0, Model.Permit("s", "k", cost: 5))) }
        run.perform(.race(calls, nil))
        #expect(calls.map { run.call($0).isReplayed } == [true, true, true] && used(run) == 6)
        for id in 1...3 { #expect(run.call(.commit(id: id, actual: 0)).status == .ok) }
        #expect(used(run) == 1 && run.disagreement == nil)
    }

    @Test(arguments: [false, true], [1, 2])
    func callsAtOnceUseUpAQuotaThatCountsRefusals(hasIDs: Bool, permits: Int) throws {
        var rule = Model.Rule("r", rate: daily(10), quotas: monthly(10))
        (rule.isShadow, rule.quotas[0].countsRefused) = (true, true)
        let run = ModelRun(rule, Model.Rule("s", quotas: monthly(10)))
        let call = Model.Call.acquire(Array([Model.Permit("r", "k", cost: 8), Model.Permit("s", "k")][..<permits]))
        for i in 0..<3 { try run.begin(hasIDs ? .once(id: "\(i)", call) : call, as: i, at: 0) }
        let decisions = run.decisions(3)
        #expect(decisions.count { $0.isAllowed && !$0.isReplayed } == 3)
        if permits == 1 { #expect(decisions.count { $0.isShadowed } == 2) }
        #expect(run.look()?.quotas.map(\.used) == [16])
    }

    /// The rate has room for both calls for five tokens, and the quota for only one.
    @Test(arguments: UInt64(1)...4) func aCallThatLosesARaceDoesNotKeepAnotherFromCounting(seed: UInt64) {
        var rule = Model.Rule("r", rate: daily(10), quotas: monthly(8))
        rule.isShadow = true
        let run = ModelRun(seed: seed, start: february20)
        run.call(.put(rule))
        run.perform(.race([5, 5, 1].map { .acquire([Model.Permit("r", "k", cost: $0)]) }, nil))
        #expect(run.look()?.quotas[0].used == 6 && run.disagreement == nil)
    }
}
