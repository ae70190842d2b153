import MillraceLimiterModel
import MillraceModelRuns
import Testing

struct BillingTests {
    @Test(arguments: 0..<3)
    func permitsThatLoseARaceForCreditsAreToldToRetry(node: Int) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(20)))
        run.change(.credit(30))
        var calls = [Model.Call](repeating: .acquire([Model.Permit("r", "k", cost: 0)]), count: 3)
        calls[node] = .acquire([Model.Permit("r", "k", cost: 25)])
        calls[(node + 1) % 3] = .acquire([25, 8].map { Model.Permit("r", "k", cost: $0) })
        for node in 0..<3 { _ = run.answers(to: .acquire([Model.Permit("r", "other")]), at: node) }
        run.perform(.race(calls, nil))
        #expect(run.disagreement == nil)
    }

    private func once(_ id: String, cost: Int = 1) -> Model.Call {
        .once(id: id, .acquire([Model.Permit("r", "k", cost: cost)]))
    }

    @Test(arguments: [[], monthly(2)])
    func copiesThatRaceNeitherBlockTheKeyNorUseUpItsRate(quotas: [Model.Quota]) {
        let run = ModelRun(Model.Rule("r", rate: daily(2), quotas: quotas, blockFor: hour))
        for id in ["a", "b"] { run.perform(.race(Array(repeating: once(id), count: 3), nil)) }
        #expect(run.look()?.blockedUntil == nil && run.take(1).blocked == [true])
        #expect(run.call(once("a"), at: 2).isReplayed && run.call(once("a", cost: 2)).status == .neverPasses)
        #expect(run.disagreement == nil)
    }

    @Test func aRepeatedResetForgetsNothingMore() {
        let run = ModelRun(Model.Rule("r", rate: daily(9), quotas: monthly(9)))
        let reset = Model.Call.once(id: "a", .key(rule: "r", key: "k", .reset))
        run.call(reset)
        run.take(4)
        let again = run.call(reset, at: 1)
        #expect(again.isReplayed && again.state?.rateRemaining == 5 && again.state?.quotas.first?.used == 4)
    }

    @Test(arguments: [(200, 200), (150, 200), (100, 200), (10, 290)])
    func aLowerUsageFreesNoQuotaThatCreditsHavePaidFor(used: Int, left: Int) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100)))
        run.change(.credit(300))
        run.take(200)
        run.change(.used(used, per: nil))
        #expect(run.take(left).status == .ok && run.take(1).status != .ok && run.disagreement == nil)
    }

    @Test func creditsFollowTheQuotaAndOutliveAll() {
        let run = ModelRun(Model.Rule("r", quotas: quota(10, in: 60)))
        run.change(.credit(30))
        #expect(run.take(41).status == .neverPasses && run.reserve(40, as: 1) == .ok && run.take(1).status == .refused)
        run.perform(.wait(seconds: 400))
        run.change(.reset)
        run.call(.commit(id: 1, actual: 15), at: 1)
        run.call(.charge(Model.Permit("r", "k", cost: 12)))
        #expect(
            run.look()?.credits == 23 && run.call(.usage(rule: "r", key: "k")).lines == [[12, 2, 0]]
                && run.disagreement == nil)
    }

    @Test func creditsCanBeTakenBack() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(0)))
        run.change(.credit(500))
        run.take(20)
        #expect(run.change(.setCredits(5), at: 1).state?.credits == 5)
        #expect([6, 5, 1].map { run.take($0).status } == [.refused, .ok, .refused])
        #expect(run.call(.usage(rule: "r", key: "k")).lines == [[25, 25, 0]] && run.disagreement == nil)
    }

    @Test func callsAtOnceSeeTheCreditsThatTheFirstHasSpent() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(3), blockFor: hour))
        run.change(.credit(2))
        #expect(
            run.perform(.call(.acquire([Model.Permit("r", "k", cost: 5)]), times: 2)).map(\.status) == [
                .ok, .neverPasses,
            ])
        #expect(run.look()?.blockedUntil == nil)
    }

    @Test func aPrepaidKeyIsRefusedUntilItHasCredits() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(0)))
        #expect(run.take(1).status == .refused)
        run.change(.credit(5))
        #expect([6, 5, 1].map { run.take($0).status } == [.refused, .ok, .refused])
    }

    @Test func importedUsageTouchesNoRateAndBlocksNobody() {
        let run = ModelRun(Model.Rule("r", rate: daily(5), quotas: monthly(100), blockFor: hour))
        for change: Model.Change in [
            .startDay(25), .timeZone("Asia/Tokyo"), .quota(monthly(500)[0]), .used(499, per: nil),
        ] {
            #expect(run.change(change) == run.change(change, at: 1))
        }
        // 24 February 2027, 15:00 UTC.
        #expect(
            run.look()?.quotas == [
                .init(limit: 500, used: 499, previousUsed: 0, end: 1_803_481_200, reserved: 0, exempt: 0)
            ])
        #expect(run.take(1).status == .ok)
    }

    @Test func aSlidingQuotaSaysWhenEnoughTokensAreBack() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(5, per: .sliding(hour))]))
        run.take(2)
        run.perform(.wait(seconds: 1_000))
        run.take(3)
        #expect([2, 3].map { Int(run.take($0).retryAfter / 100) } == [25, 35] && run.disagreement == nil)
    }
}
