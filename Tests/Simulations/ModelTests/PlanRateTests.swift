import MillraceLimiterModel
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Usage drains at the rate in force, and a plan that a key does not have never affects it.
struct PlanRateTests {
    @Test func aCustomerWhoUpgradesIsNotBlocked() {
        let run = ModelRun(
            Model.Rule("r", rate: daily(1_000), plans: ["pro": Model.Plan(rate: .init(500, per: 1))], blockFor: hour))
        run.take(600)
        run.change(.plan("pro"))
        run.perform(.wait(seconds: 6))
        #expect(run.take(1).status == .ok && run.disagreement == nil)
    }

    @Test(arguments: Home.allCases, [nil, "fast"]) func aSilentKeyDrainsAtTheRateThatFollowsItsPlan(
        home: Home, then: String?
    ) {
        let plans = ["trial": Model.Plan(rate: daily(10)), "fast": Model.Plan(rate: .init(20, per: 5))]
        let run = ModelRun(Model.Rule("r", rate: .init(20, per: 10), plans: plans).counted(by: home))
        run.change(.all([.plan("trial"), .until(.after(seconds: 30), then: then)]))
        run.take(8)
        run.perform(.wait(seconds: 40))
        #expect(run.take(20).status == .ok && run.disagreement == nil)
    }

    @Test func refusedTokensThatAQuotaCountsDoNotLengthenTheRatesWait() throws {
        let quotas = [Model.Quota(45, per: .duration(hour), countsRefused: true)]
        let run = ModelRun(Model.Rule("r", rate: daily(40), quotas: quotas))
        let answers = run.answers(to: .acquire([Model.Permit("r", "k", cost: 10)]), at: 0, times: 30)
        let hours = answers.filter { $0.status == .refused }.map { ($0.retryAfter / hour).rounded() }
        #expect(hours == Array(repeating: 6, count: 26))
        #expect((run.take(10).retryAfter / hour).rounded() == 6)
    }

    @Test func aRefusedPermitTakesNothingBesideACallUnderAnotherPlan() {
        let run = ModelRun(Model.Rule("r", rate: daily(100), plans: ["a": Model.Plan(rate: daily(40))]))
        run.call(.put(Model.Rule("s", rate: daily(1))))
        let left: [Int?] = (0..<6).map { i in
            let key = "k\(i)"
            _ = run.answers(to: .acquire([Model.Permit("s", key)]), at: 2)
            let calls: [Model.Call] = [
                .acquire([Model.Permit("r", key, cost: 5), Model.Permit("s", key)]),
                .acquire([Model.Permit("r", key, plan: "a")]),
            ]
            let directory = run.cluster.nodes[0].process!.directory!
            for (node, call) in calls.enumerated() {
                run.cluster.begin([try! run.request(for: call, in: directory)], from: node, at: node)
                run.cluster.run(for: 200_000)
            }
            run.cluster.run(for: 100_000_000)
            run.cluster.scriptAnswers!.decided = [:]
            return run.answers(to: .key(rule: "r", key: key, .look), at: 2)[0].state?.rateRemaining
        }
        #expect(left == Array(repeating: 99, count: 6))
    }

    @Test func aSlowerRateActsBesideAnUnusedPlan() {
        let plans = ["other": Model.Plan(rate: .init(7, per: 1))]
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 5), plans: plans))
        run.take(100)
        run.call(.put(Model.Rule("r", rate: daily(100), plans: plans)))
        run.perform(.wait(seconds: 6))
        #expect(run.take(90).status == .refused && run.disagreement == nil)
    }

    @Test func aStoredPlanThatGetsARateActsBeforeTheNextRequest() {
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 10)))
        run.take(100)
        run.call(.put(Model.Rule("r", quotas: monthly(500), plans: ["b": Model.Plan()])))
        run.change(.plan("b"))
        run.call(.put(Model.Rule("r", quotas: monthly(500), plans: ["b": Model.Plan(rate: daily(100))])))
        run.perform(.wait(seconds: 10))
        #expect(run.take(90).status == .refused && run.disagreement == nil)
    }

    /// Calls at all nodes, of which every `nth` names no plan. Returns how many have passed.
    private func passing(of count: Int, perSecond: Int64, nth: Int, slow: Model.Rate, at home: Home, nodes: Int = 3)
        -> Int
    {
        let run = ModelRun(
            Model.Rule("r", rate: slow, plans: ["pro": Model.Plan(rate: .init(100, per: 1))]).counted(by: home))
        let start = run.cluster.time
        return (1...count).count { i in
            run.cluster.run(for: max(0, start + Int64(i) * ModelRun.second / perSecond - run.cluster.time))
            let call = Model.Call.acquire([Model.Permit("r", "k", plan: i % nth == 0 ? nil : "pro")])
            let isOK = run.answers(to: call, at: i / 40 % nodes)[0].status == .ok
            return isOK && run.cluster.time - start < Int64(count + 1) * ModelRun.second / perSecond
        }
    }

    @Test(.slow, arguments: [Model.Rate(5, per: 1, burst: 10), Model.Rate(50, per: 1)], [5, 200])
    func twoPlansGiveAKeyNoMoreThanTheFasterOne(slow: Model.Rate, nth: Int) {
        for home in Home.allCases {
            #expect((300...501).contains(passing(of: 1_000, perSecond: 250, nth: nth, slow: slow, at: home)), "\(home)")
        }
    }

    /// In the log, what another node has borrowed under the large burst may fill the small one until it is back.
    @Test(.slow, arguments: [(Home.owners, 3), (.log, 1)])
    func aKeyWithinBothOfItsPlansIsNotRefused(home: Home, nodes: Int) {
        #expect(
            passing(of: 200, perSecond: 45, nth: 5, slow: Model.Rate(50, per: 1, burst: 10), at: home, nodes: nodes)
                == 200)
    }

    /// An allowance of the fast rate is larger than the slow one's burst.
    @Test(.slow, arguments: 61..<66, Home.allCases)
    func aDowngradeRefusesNoCallerWithinTheSlowerRate(period: Int, home: Home) {
        let plans = ["fast": Model.Plan(rate: .init(2_000, per: 1))]
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 1), plans: plans).counted(by: home))
        let refused = (0..<6 * period).count { i in
            run.cluster.run(for: 20_000_000)
            let change = Model.Call.key(rule: "r", key: "k", .plan(i / period % 2 == 0 ? "fast" : nil))
            if i % period == 0 { _ = run.answers(to: change, at: 0) }
            return run.answers(to: .acquire([Model.Permit("r", "k")]), at: 0)[0].status != .ok
        }
        #expect(refused == 0)
    }

    @Test(.slow, arguments: 0..<3, ["slow", nil])
    func aPlanThatChangesWhileItsKeyHasNoOwnerActs(crashed: Int, plan: String?) {
        let plans = ["fast": Model.Plan(rate: .init(100, per: 100)), "slow": Model.Plan(rate: daily(100))]
        let run = ModelRun(Model.Rule("r", rate: daily(100), plans: plans))
        run.change(.plan("fast"))
        run.take(100)
        run.cluster.crash(crashed, parts: 3)
        #expect(run.answers(to: .key(rule: "r", key: "k", .plan(plan)), at: (crashed + 1) % 3)[0].status == .ok)
        run.start([crashed], afterCrash: true)
        run.perform(.wait(seconds: 100))
        #expect(run.answers(to: .acquire([Model.Permit("r", "k", cost: 20)]), at: 0)[0].status == .refused)
    }

    @Test(arguments: [[0, 1, 2], [0], [1], [2]], [0, 2])
    func aSlowerRateAfterACrashForgivesNothingThatTheLogHas(crashed: [Int], turns: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(1)))
        let (fast, slow) = (Model.Rate(100, per: 1, burst: 2_000), Model.Rate(1, per: 3_600, burst: 2_000))
        let start = run.now
        run.call(.throttle(key: "k", fast, cost: 2_000))
        run.perform(.crash(crashed))
        for rate in Array(repeating: [slow, fast], count: turns).joined() {
            _ = run.answers(to: .throttle(key: "k", rate, cost: 1), at: 0)
        }
        let refilled = Int((run.now - start) * 100)
        #expect(run.answers(to: .throttle(key: "k", slow, cost: refilled + 10), at: 0)[0].status == .refused)
    }

    /// Its range is idle, so the first call waits for the log.
    @Test func aCrashCostsANearlyIdleKeyNoTokenOfASlowerRate() {
        let run = ModelRun(
            Model.Rule("r", rate: .init(100, per: 1, burst: 5_000), plans: ["slow": Model.Plan(rate: daily(500))]))
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0))
        run.perform(.crash([0, 1, 2]))
        #expect(run.take(499, plan: "slow").status == .ok)
    }

    /// The look opens the key at the rule's own rate.
    @Test(arguments: [false, true])
    func theCostOfACrashStaysTimeUnderASlowerRate(isHandedOver: Bool) {
        let run = ModelRun(
            Model.Rule("r", rate: .init(100, per: 1, burst: 10_000), plans: ["slow": Model.Plan(rate: daily(1_000))]))
        run.take(1)
        run.perform(.crash([0, 1, 2]))
        #expect(run.look()!.rateRemaining! < 9_900)
        if isHandedOver { run.perform(.restart([0, 1, 2])) }
        #expect(run.take(990, plan: "slow").status == .ok)
    }

    @Test func aRestartDoesNotRepeatTheRemovalOfAPlan() {
        let run = ModelRun(Model.Rule("r", rate: daily(100), plans: ["fast": Model.Plan(rate: .init(100, per: 100))]))
        for plan in ["fast", nil] { run.change(.plan(plan)) }
        run.take(100, plan: "fast")
        run.perform(.crash([0, 1, 2]))
        run.perform(.wait(seconds: 120))
        #expect(run.take(100, plan: "fast").status == .ok)
    }

    /// With a burst of 5, the request is refused.
    @Test(arguments: [1_000, 5])
    func aCrashKeepsThePlanThatARequestHasJustNamed(burst: Int) {
        let plans = ["fast": Model.Plan(rate: .init(100, per: 1, burst: burst))]
        let run = ModelRun(Model.Rule("r", rate: daily(10), plans: plans))
        run.take(10)
        let answer = run.answers(to: .acquire([Model.Permit("r", "k", plan: "fast")]), at: 0)[0]
        #expect(answer.status == (burst > 10 ? .ok : .refused))
        run.perform(.crash([0, 1, 2]))
        run.perform(.wait(seconds: 80))
        #expect(run.take(10).status == .ok)
    }

    @Test func aCrashCostsTimeAndNotTheTokensOfAnotherPlan() {
        let run = ModelRun(
            Model.Rule("r", rate: .init(100, per: 1, burst: 10_000), plans: ["slow": Model.Plan(rate: daily(1_000))]))
        run.change(.plan("slow"))
        run.take(1)
        run.perform(.crash([0, 1, 2]))
        run.change(.reset)
        #expect(run.take(1).status == .ok && run.take(999).status == .ok && run.take(1).status == .refused)
        #expect(run.disagreement == nil)
    }

    @Test func twoPlansWithOneRateAddNoUsage() {
        let plans = ["a": Model.Plan(), "slow": Model.Plan(rate: daily(10))]
        let run = ModelRun(seed: 43_396)
        run.call(.put(Model.Rule("r", rate: .init(10, per: 10), plans: plans)), at: 1)
        let start = run.now
        run.take(10)
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k", cost: 5, plan: "a")]), node: 0))
        run.take(10)
        let lacking = 5 - (run.now - start)
        #expect(abs(run.take(5, plan: "slow").retryAfter / 8_640 - lacking) < 0.1)
    }

    @Test func anEarlierCrashForgivesNoDebtOfABusyKey() {
        let run = ModelRun(
            Model.Rule("r", rate: .init(10, per: 60, burst: 100), plans: ["slow": Model.Plan(rate: daily(20))]))
        let start = run.now
        run.take(20)
        run.perform(.crash([0, 1, 2]))
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 2, times: 15))
        run.cluster.run(for: 2 * ModelRun.second)
        let lacking = 16 - (run.now - start) / 6
        #expect(run.take(1, plan: "slow").retryAfter / 4_320 > lacking - 0.02)
    }

    @Test(arguments: [false, true]) func aPlanThatWasNamedAfterARemovalOutlivesItsOwner(isCrash: Bool) throws {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(40, per: 10), plans: ["a": Model.Plan(rate: daily(40))]))
        run.perform(.hurriedCall(.key(rule: "r", key: "k", .plan(nil)), node: 0))
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k", cost: 3, plan: "a")]), node: 0))
        let owner = try run.owner()
        run.perform(isCrash ? .crash([owner]) : .restart([owner]))
        run.perform(.wait(seconds: 20))
        #expect(run.look(plan: "a")?.rateRemaining == 37 && run.disagreement == nil)
    }

    @Test func aRequestThatHasWaitedForANewOwnerComesAfterARemoval() throws {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(40, per: 10), plans: ["a": Model.Plan(rate: daily(40))]))
        let owner = try run.owner()
        run.change(.plan(nil))
        run.cluster.crash(owner, parts: 3)
        #expect(
            run.answers(to: .acquire([Model.Permit("r", "k", cost: 3, plan: "a")]), at: (owner + 1) % 3)[0].status
                == .ok)
        run.cluster.run(for: 20_000_000_000)
        let look = Model.Call.key(rule: "r", key: "k", plan: "a", .look)
        #expect(run.answers(to: look, at: (owner + 1) % 3)[0].state?.rateRemaining == 37)
    }

    @Test(arguments: [false, true]) func aStoredPlanThatTheRuleHasLostPutsNoRateInForce(isDeleted: Bool) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(20), plans: ["lost": Model.Plan()]))
        run.change(.plan("lost"))
        run.call(.put(Model.Rule("r", quotas: monthly(20), plans: ["b": .init(rate: daily(500))])))
        run.take(20, plan: "b")
        run.call(isDeleted ? .delete(rule: "r") : .put(Model.Rule("r", quotas: monthly(20), plans: ["b": .init()])))
        run.perform(.restart([0]))
        run.call(.put(Model.Rule("r", rate: .init(1, per: 1, burst: 100), plans: ["b": .init(rate: daily(500))])))
        run.perform(.wait(seconds: 5))
        #expect(run.look()?.rateRemaining == 80 && run.disagreement == nil)
    }

    @Test func aPlanThatWasRemovedDoesNotKeepALaterRateAway() {
        var rule = Model.Rule("r", quotas: monthly(100))
        rule.plans = ["slow": Model.Plan(rate: Model.Rate(20, per: 86_400))]
        let run = ModelRun(rule)
        run.change(.plan("slow"))
        run.take(10)
        run.change(.plan(nil))
        rule.rate = Model.Rate(1, per: 5, burst: 50)
        run.call(.put(rule))
        run.perform(.wait(seconds: 60))
        #expect(run.look()?.rateRemaining == 50 && run.disagreement == nil)
    }

    @Test func aPlanThatWasRemovedWhileTheRuleHadNoRateKeepsNoLaterRateAway() {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 20, burst: 40), plans: ["a": Model.Plan()]))
        run.take(10, plan: "a")
        run.call(.put(Model.Rule("r", quotas: monthly(10))))
        run.change(.plan(nil))
        var unlimited = Model.Plan()
        unlimited.isUnlimited = true
        run.call(.put(Model.Rule("r", rate: daily(10), plans: ["a": unlimited])))
        run.perform(.wait(seconds: 600))
        #expect(run.take(1).status == .refused && run.disagreement == nil)
    }
}
