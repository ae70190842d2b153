import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// A customer's life in figures that need no model. The runs begin on 20 February.
struct CustomerTests {
    private let rule: Model.Rule = {
        var rule = Model.Rule("r", quotas: monthly(10), plans: ["pro": Model.Plan(quotas: monthly(100))])
        rule.notifyAt = [80, 100]
        return rule
    }()
    private let months: Model.Call = .pastUsage(rule: "r", key: "k", per: .calendar(.month), seconds: 400 * day)

    private func rows(_ run: ModelRun) -> [String] {
        (run.call(months, at: 1).past?.rows ?? []).map { "\($0.used) \($0.plan ?? "free")" }
    }

    private func percents(_ run: ModelRun) -> [Int] { run.call(.notices(rule: "r"), at: 2).notices.map(\.percent) }

    @Test(arguments: [Model.End.windowEnd, .after(seconds: day)])
    func aSilentKeyIsBilledUnderThePlanThatHasCountedItsTokens(end: Model.End) {
        let run = ModelRun(rule)
        run.change(.all([.plan("pro"), .until(end, then: nil)]))
        run.take(50)
        run.perform(.wait(seconds: 45 * day))
        run.perform(.crash([0, 1, 2]))
        #expect(rows(run) == ["50 pro"] && run.take(11).status == .neverPasses)
        #expect(run.disagreement == nil)
    }

    @Test func aReservationFromBeforeANewWindowGoesBackToTheOldRow() {
        let run = ModelRun(rule)
        run.reserve(9, as: 1)
        run.change(.all([.plan("pro"), .startDay(20), .newWindow]))
        run.take(100)
        run.call(.commit(id: 1, actual: 4))
        #expect(rows(run) == ["4 free", "100 pro"] && run.take(1).refusedBy == [.quota(per: "month")])
        #expect(run.disagreement == nil)
    }

    @Test func aRefundLeavesReservedTokensAndRepeatsNoNotice() {
        let run = ModelRun(rule)
        run.take(8)
        run.reserve(2, as: 1)
        let refund = Model.Call.once(id: "a", .key(rule: "r", key: "k", .refund(10)))
        #expect([0, 1].map { run.call(refund, at: $0).settled?.returned } == [[8], [8]])
        run.take(8)
        #expect(percents(run) == [80])
        run.call(.commit(id: 1, actual: 2))
        #expect(percents(run) == [80, 100])
        #expect(run.disagreement == nil)
    }

    @Test func aListOfTheWrongLengthLeavesItsReservationOpen() {
        let run = ModelRun(rule, Model.Rule("s", rate: daily(50)))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 9), Model.Permit("s", "k", cost: 40)], life: hour))
        #expect(run.call(.commit(id: 1, actual: [1, 2, 3])).status == .invalid)
        #expect(run.call(.commit(id: 1, actual: [4, 10]), at: 1).settled?.returned == [5, 30])
        #expect(run.call(.acquire([Model.Permit("s", "k", cost: 41)])).refusedBy == [.rate])
        #expect(run.disagreement == nil)
    }

    @Test func aChargeNamesItsDebtAlthoughALaterPermitOfTheKeyHasNone() {
        let wide = Model.Plan(rate: Model.Rate(1, per: 100, burst: 50))
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 3), plans: ["pro": wide]))
        let answer = run.call(.charge([Model.Permit("r", "k", cost: 5), Model.Permit("r", "k", plan: "pro")]))
        #expect(answer.dueIn?.rounded() == 200 && run.disagreement == nil)
    }

    @Test func anErasedKeyGetsNothingBackFromItsReservation() {
        let run = ModelRun(rule)
        run.change(.credit(20))
        run.take(10)
        run.reserve(15, as: 1)
        run.change(.erase)
        run.call(.commit(id: 1, actual: 0))
        #expect(rows(run) == [] && percents(run) == [] && run.look()?.credits == 0)
        #expect(run.disagreement == nil)
    }

    @Test(arguments: Home.allCases)
    func aKeyThatIsErasedUnderADeletedRuleComesBackWithAFullBucket(home: Home) {
        let rated: Model.Rule = Model.Rule("r", rate: Model.Rate(10, per: 900)).counted(by: home)
        let run = ModelRun(rated)
        run.take(10)
        run.call(.delete(rule: "r"))
        run.change(.erase)
        run.call(.put(rated))
        #expect(run.take(10).status == .ok && run.disagreement == nil)
    }

    /// The second permit fits its own plan, so the call can pass in the next month.
    @Test func aPermitOfASmallPlanIsNotJudgedByTheCostsOfOthers() {
        let small = Model.Plan(quotas: [Model.Quota(3, per: .calendar(.minute))])
        let run = ModelRun(
            Model.Rule("r", rate: daily(100), quotas: monthly(100), plans: ["small": small], blockFor: 30))
        run.change(.credit(2))
        run.take(100)
        run.perform(.wait(seconds: 120))
        let permits = [(2, nil), (1, "small"), (8, nil)].map { Model.Permit("r", "k", cost: $0, plan: $1) }
        #expect(run.call(.acquire(permits)).status == .refused && run.disagreement == nil)
    }

    /// February has ended 36 days ago, and the rule keeps three months.
    @Test(arguments: [([5], nil, true), ([], nil, false), ([], 30, false), ([4], nil, false), ([5], 100, true)])
    func theJudgeFindsAMissingRow(used: [Int], missingDaysAgo: Double?, isRight: Bool) {
        var (judge, export) = (Judge(precision: 0.1), Model.Answer(.ok))
        let (start, march): (Double, Double) = (Double(february20), 1_803_859_200)
        var rule: Model.Rule = rule
        rule.keepWindows = 3
        for call in [.put(rule), Model.Call.acquire([Model.Permit("r", "k", cost: 5)])] {
            #expect(judge.check(call, [Model.Answer(.ok)], at: start) == nil)
        }
        export.past = Model.PastUsage(
            rows: used.map { .init(end: march, used: $0, fromCredits: 0, overage: 0, plan: nil) },
            missingUntil: missingDaysAgo.map { march + (36 - $0) * day })
        #expect((judge.check(months, [export], at: march + 36 * day) == nil) == isRight)
    }

    @Test(arguments: [[], [80], [80, 80], [80, 100]])
    func theJudgeFindsANoticeTooManyOrTooFew(percents: [Int]) {
        var (judge, page) = (Judge(precision: 0.1), Model.Answer(.ok))
        for call in [.put(rule), Model.Call.acquire([Model.Permit("r", "k", cost: 9)])] {
            #expect(judge.check(call, [Model.Answer(.ok)], at: Double(february20)) == nil)
        }
        page.notices = percents.map { Model.Notice(key: "k", per: "month", end: 1_803_859_200, percent: $0) }
        #expect((judge.check(.notices(rule: "r"), [page], at: Double(february20) + 1) == nil) == (percents == [80]))
    }
}
