import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceLimiterModel
@testable import MillraceModelRuns
@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// Only a caller that is over its limit is blocked, and a refusal names the longest wait.
struct BlockTests {
    private let one = Model.Call.acquire([Model.Permit("r", "k")])

    /// Otherwise a caller that waits for as long as it was told could meet the end of its block.
    @Test(arguments: [false, true], 0..<3)
    func aBlockIsInTheLogWhenItsCallerHearsOfIt(countsRefused: Bool, node: Int) throws {
        var rule = Model.Rule("r", rate: daily(countsRefused ? 50 : 5), blockFor: hour)
        if countsRefused { rule.quotas = [Model.Quota(5, per: .duration(600), countsRefused: true)] }
        let run = ModelRun(rule)
        run.take(3)
        try run.begin(.acquire([Model.Permit("r", "k", cost: 3)]), as: 0, at: node)
        for _ in 0..<50_000 where run.cluster.scriptAnswers!.decided.isEmpty { run.cluster.run(for: 20_000) }
        #expect(run.decisions(1).first?.account?.blockedUntil != nil)
        let hasBlocks = run.cluster.nodes[node].process!.runtime.replica.state.accounts.hasBlocks
        #expect(hasBlocks)
    }

    @Test(arguments: 0..<3)
    func aKeyGetsTheRestOfItsBurstRightAfterACrash(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 1, burst: 20), blockFor: hour))
        let calls = (0..<8).map { Model.Call.acquire([Model.Permit("r", "\($0)", cost: 10)]) }
        for call in calls { _ = run.answers(to: call, at: node) }
        run.perform(.crash([0, 1, 2]))
        #expect(calls.allSatisfy { run.answers(to: $0, at: node)[0].status == .ok })
    }

    @Test(arguments: [1, 5])
    func aCrashCostsABusyKeyNothingUnderARuleThatBlocks(cost: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(50), blockFor: hour))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: cost)])
        run.perform(.hurriedCall(call, node: 0, times: 25 / cost))
        for step in [.crash([0, 1, 2]), ScriptStep.wait(seconds: 20)] { run.perform(step) }
        let answers = run.perform(.hurriedCall(call, node: 0, times: 25 / cost))
        #expect(answers.allSatisfy { $0.status == .ok })
        #expect(run.take(1).blocked == [true] && run.disagreement == nil)
    }

    @Test func requestsThatTheRateRefusesNeverFillTheQuota() {
        let run = ModelRun(Model.Rule("r", rate: .init(2, per: 1), quotas: quota(10, in: 30 * day)))
        let answers = run.perform(.call(one, times: 14))
        #expect(answers.count { $0.status == .ok } == 2 && answers.allSatisfy { $0.retryAfter <= 1 })
        #expect(run.look()?.quotas.first?.used == 2)
    }

    @Test(arguments: [false, true], [0, 3])
    func aUserIsNotBlockedForTheSitesLimit(hasRates: Bool, left: Int) {
        let run = ModelRun(
            hasRates
                ? Model.Rule("r", rate: .init(5, per: 900), blockFor: hour)
                : Model.Rule("r", quotas: quota(5, in: 900), blockFor: hour),
            hasRates ? Model.Rule("site", rate: daily(10)) : Model.Rule("site", quotas: monthly(10)))
        run.call(.acquire([Model.Permit("site", "all", cost: 10 - left)]), at: 1)
        let answers = run.perform(.call(.acquire([Model.Permit("r", "k"), Model.Permit("site", "all")]), times: 12))
        #expect(answers.count { $0.status == .ok } == left)
        #expect(run.take(5 - left).status == .ok && run.disagreement == nil)
    }

    @Test func requestsThatTheQuotaRefusesCauseNoLongWaitForTheRate() {
        let run = ModelRun(Model.Rule("r", rate: .init(10, per: 30 * 86_400), quotas: quota(1, in: hour)))
        #expect(run.perform(.call(one, times: 30)).allSatisfy { $0.retryAfter <= hour })
        #expect(run.look()?.rateRemaining == 9)
    }

    @Test(arguments: [nil, daily(1_000)])
    func refusalsCountOnlyUntilTheWindowIsUsedUp(rate: Model.Rate?) {
        let run = ModelRun(
            Model.Rule("r", rate: rate, quotas: [Model.Quota(40, per: .duration(hour), countsRefused: true)]))
        run.perform(.call(.acquire([Model.Permit("r", "k", cost: 25)]), times: 12))
        #expect(run.look()?.quotas.first?.used == 50)
    }

    @Test func aFastCallerIsBlockedLikeASlowOne() {
        let run = ModelRun(Model.Rule("r", quotas: quota(100, in: 60), blockFor: hour))
        let answers = (0..<110).flatMap { _ in run.answers(to: one, at: 0) }
        #expect(answers.count { $0.status == .ok } == 100 && answers.suffix(10).allSatisfy { $0.blocked == [true] })
    }

    @Test func aRefusalByTheRateDoesNotHideAQuotaThatWasJustUsedUp() {
        let run = ModelRun(Model.Rule("r", rate: .init(1, per: 1), quotas: quota(1, in: hour)))
        #expect(run.perform(.call(one, times: 3)).map { $0.retryAfter > 3_590 } == [false, true, true])
    }

    @Test func aCostThatCanNeverPassBlocksNobody() {
        let run = ModelRun(
            Model.Rule("r", quotas: monthly(100), plans: ["pro": Model.Plan(quotas: monthly(1_000))], blockFor: hour))
        #expect([run.take(150).status, run.take(1).status] == [.neverPasses, .ok])
    }

    @Test func aShortBlockDoesNotHideTheRatesWait() {
        let run = ModelRun(Model.Rule("r", rate: .init(3, per: 3_600), blockFor: 2))
        // The later ones are refused from the table.
        let answers = (0..<60).flatMap { _ in run.answers(to: one, at: 0) }
        #expect(answers.dropFirst(3).allSatisfy { (1_195...1_200).contains($0.retryAfter) })
    }

    /// The fourteenth call would wait for half a second, and the later ones for longer.
    @Test func callsThatTheQuotaRefusesTakeNoShortTurns() {
        var rule = Model.Rule("r", rate: .init(40, per: 10), quotas: monthly(4))
        rule.delay = 3_600
        let run = ModelRun(rule)
        run.perform(.call(.acquire([Model.Permit("r", "k", cost: 3)]), node: 1, times: 30))
        #expect(run.look()?.rateRemaining == 40 && run.disagreement == nil)
    }

    /// The log refuses the second permit on top of the first, and the node sleeps through its call's deadline.
    @Test(.slow, arguments: Array(stride(from: 4_000, through: 9_000, by: 500)))
    func aPauseAfterTheLogsRefusalDoesNotSpareAKey(microseconds: Int) {
        let run = ModelRun(seed: 1, start: february20, hasRaces: true)
        run.call(.put(Model.Rule("r", rate: daily(100), quotas: monthly(9), blockFor: hour)))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 2), Model.Permit("r", "k", cost: 3)])
        let fault = ScriptStep.Fault(kind: .pause, node: 2, microseconds: microseconds)
        run.perform(.race([call, .acquire([Model.Permit("r", "other")]), call], fault))
        #expect(run.disagreement == nil && run.look()?.quotas[0].used ?? 0 <= 5)
    }

    @Test(arguments: ["k", "other"]) func aClientsPermitsWaitForTheBlockAndNotForAnEmptyBucket(second: String) {
        let run = ModelRun(Model.Rule("r", rate: daily(10)))
        run.change(.block(seconds: 20))
        let call = Model.Call.acquire([Model.Permit("r", "k"), Model.Permit("r", second, cost: 2)])
        #expect((15...20).contains(run.call(call, at: ScriptStep.client).retryAfter) && run.disagreement == nil)
    }

    @Test func aClientsPermitsForOneBlockedKeyWaitUntilBothFit() {
        let run = ModelRun(Model.Rule("r", rate: .init(1, per: 100, burst: 10)))
        run.take(7)
        run.change(.block(seconds: 20))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 2), Model.Permit("r", "k", cost: 3)])
        #expect((190...200).contains(run.call(call, at: ScriptStep.client).retryAfter) && run.disagreement == nil)
    }

    @Test func aClientsFloodIsBlockedRightAfterACrash() {
        let run = ModelRun(Model.Rule("r", rate: .init(20, per: 10, burst: 100), blockFor: hour))
        run.perform(.crash([0, 1, 2]))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 8)])
        #expect(run.perform(.call(call, node: ScriptStep.client, times: 30)).contains { $0.blocked == [true] })
    }

    @Test func allLosersOfARaceSeeTheQuotaThatTheWinnerHasUsed() {
        let run = ModelRun(seed: 39)
        run.call(.put(Model.Rule("r", rate: .init(100, per: 86_400, burst: 20), quotas: quota(40, in: 200))))
        run.call(.put(Model.Rule("s", rate: .init(100, per: 1), quotas: monthly(100), blockFor: 3)))
        let (r, s) = (Model.Permit("r", "k", cost: 11), Model.Permit("s", "k", cost: 51))
        run.perform(
            .race([.once(id: "1", .acquire([r, s])), .once(id: "2", .acquire([s, r])), .acquire([s, r])], nil))
        #expect(run.disagreement == nil)
    }

    /// The first call spends the credits that the others need.
    @Test func aCallThatARaceHasMadeImpossibleBlocksNobody() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(10)), Model.Rule("s", quotas: monthly(8), blockFor: hour))
        run.change(.credit(20))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 25), Model.Permit("s", "k", cost: 5)])
        #expect(run.perform(.call(call, node: 1, times: 3)).map(\.status) == [.ok, .neverPasses, .neverPasses])
        #expect(run.call(.acquire([Model.Permit("s", "k")])).status == .ok && run.disagreement == nil)
    }
}
