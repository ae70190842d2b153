import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// Of 50 reserved tokens, 10 are committed. The window began ten seconds before, and is final after 80 more.
struct LateCommitTests {
    private static let minute = Model.Quota(100, per: .aligned(60))

    /// The answer, which a repeat at another node must give too.
    private func commit(
        after seconds: Double, quotas: [Model.Quota] = [minute], plans: [String: Model.Plan] = [:], credits: Int = 0,
        change: Model.Change = .look
    ) -> Model.Settled? {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(100, per: 1), quotas: quotas, plans: plans))
        if credits > 0 { run.change(.credit(credits)) }
        #expect(run.reserve(50, as: 1) == .ok)
        run.change(change)
        run.perform(.wait(seconds: seconds))
        run.take(1)
        let answers = [ScriptStep.client, 2].map { run.call(.once(id: "a", .commit(id: 1, actual: 10)), at: $0) }
        #expect(answers[1].isReplayed && answers[1].settled == answers[0].settled && run.disagreement == nil)
        return answers[0].settled
    }

    @Test func theWindowBeforeStillTakesThemBack() { #expect(commit(after: 60) == .init(returned: 40)) }

    @Test(arguments: [90.0, 400])
    func aFinalBillKeepsThem(seconds: Double) {
        #expect(commit(after: seconds) == .init(returned: 0, isAfterFinalBill: true))
    }

    @Test(arguments: [Model.Period.calendar(.month), .sliding(hour)])
    func aLongerWindowGetsThem(period: Model.Period) {
        let settled = commit(after: 90, quotas: [Self.minute, Model.Quota(500, per: period)])
        #expect(settled == .init(returned: 40, isAfterFinalBill: true))
    }

    @Test func afterTheExpiryItMovesNoKeyBackToItsFormerPlan() {
        var rule = Model.Rule("r", quotas: monthly(10), plans: ["big": Model.Plan(quotas: monthly(500))])
        rule.journal = .calendar(.month)
        let run = ModelRun(rule)
        run.change(.plan("big"))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 20)], life: 60, billsProgress: true))
        run.perform(.wait(seconds: 200))
        run.take(4)
        run.change(.plan(nil))
        run.take(1)
        run.call(.commit(id: 1, actual: 3))
        run.call(.journal(rule: "r"))
        let rows = run.call(.pastUsage(rule: "r", key: "k", per: .calendar(.month), seconds: hour)).past?.rows ?? []
        #expect(rows.map(\.plan) == ["big", nil] && rows.map(\.used) == [7, 1] && run.disagreement == nil)
    }

    @Test(arguments: [true, false])
    func afterTheExpiryItFindsAnEmptyWindowThatHasEndedEarly(endsAfterExpiry: Bool) {
        let run = ModelRun(Model.Rule("r", quotas: quota(20, in: 30 * day)))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 8)], life: 300, billsProgress: true))
        let waited: Double = endsAfterExpiry ? 400 : 10
        run.perform(.wait(seconds: waited))
        run.change(endsAfterExpiry ? .newWindow : .reset)
        run.perform(.wait(seconds: 500))
        run.take(5)
        run.call(.commit(id: 1, actual: 3))
        let rows = run.call(.pastUsage(rule: "r", key: "k", per: .duration(30 * day), seconds: hour)).past?.rows ?? []
        #expect(rows.map(\.used) == [3, 5] && run.disagreement == nil)
        #expect(rows.first.map { $0.end < Double(february20) + waited + 60 } == true)
    }

    @Test func afterTheExpiryItReopensNoHourThatHasEndedEarlyAndIsFinal() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(20, per: .calendar(.hour))]))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 15)], life: 3_600, billsProgress: true))
        run.change(.newWindow)
        run.perform(.wait(seconds: 66 * 60))
        run.take(8)
        run.call(.commit(id: 1, actual: 1))
        #expect(run.look()?.quotas[0].used == 9 && run.disagreement == nil)
    }

    @Test func afterTheExpiryItCountsInNoQuotaThatItsRuleHasGotSince() {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(10, per: 900)))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 3)], life: 300, billsProgress: true))
        var billed = Model.Rule("r", quotas: monthly(100))
        billed.journal = .calendar(.month)
        run.call(.put(billed))
        run.perform(.wait(seconds: 400))
        run.call(.commit(id: 1, actual: 2))
        run.take(1)
        run.call(.journal(rule: "r"))
        #expect(run.look()?.quotas[0].used == 1 && run.disagreement == nil)
    }

    @Test func aFinalBillKeepsThemWhileItsRuleIsDeleted() {
        let rule = Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.hour))])
        let run = ModelRun(rule)
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 7)], life: 3_600, billsProgress: true))
        run.change(.newWindow)
        run.perform(.wait(seconds: 40 * 60))
        run.call(.delete(rule: "r"))
        run.call(.commit(id: 1, actual: 0))
        run.call(.put(rule))
        #expect(run.look()?.quotas[0].previousUsed == 7 && run.disagreement == nil)
    }

    @Test func aKeptWindowTakesThemBackWhileItsRuleIsDeleted() {
        let rule = Model.Rule("r", quotas: monthly(40))
        let run = ModelRun(rule)
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 2)], life: 3_600, billsProgress: false))
        run.change(.reset)
        run.take(3)
        run.change(.reset)
        run.call(.delete(rule: "r"))
        run.call(.commit(id: 1, actual: 0))
        run.call(.put(rule))
        let rows = run.call(.pastUsage(rule: "r", key: "k", per: .calendar(.month), seconds: hour)).past?.rows ?? []
        #expect(rows.map(\.used) == [3] && run.disagreement == nil)
    }

    @Test func theyFreeLaterCreditsAlsoIfTheRuleHasLostTheirPeriod() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(10, per: .aligned(900))]))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 1)], life: 300, billsProgress: false))
        run.change(.credit(4))
        run.take(10)
        run.call(.put(Model.Rule("r", quotas: monthly(11))))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.look()?.credits == 4 && run.disagreement == nil)
    }

    @Test func theWindowOfAnotherPlanIsNoGainToTheKey() {
        let settled = commit(after: 90, plans: ["big": Model.Plan(quotas: monthly(500))])
        #expect(settled == .init(returned: 0, isAfterFinalBill: true))
    }

    @Test func norIsItsFinalBillALoss() {
        let settled = commit(after: 90, quotas: monthly(500), plans: ["small": Model.Plan(quotas: [Self.minute])])
        #expect(settled == .init(returned: 40))
    }

    @Test func thePlanThatHasAdmittedItCounts() {
        let settled = commit(after: 90, plans: ["big": Model.Plan(quotas: monthly(500))], change: .plan("big"))
        #expect(settled == .init(returned: 0, isAfterFinalBill: true))
    }

    @Test func creditsComeBackAllTheSame() {
        let settled = commit(after: 90, quotas: [Model.Quota(35, per: .aligned(60))], credits: 20)
        #expect(settled == .init(returned: 15, isAfterFinalBill: true))
    }

    @Test func aNewUsageHasTakenThemOffTheBill() {
        #expect(commit(after: 90, change: .used(0, per: nil)) == .init(returned: 40))
    }
}
