import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// The end of an open window never moves, so no order of plans gains anything.
struct CalendarTests {
    @Test func plansThatStartOnDifferentDaysShareOneWindow() {
        let run = ModelRun(
            Model.Rule("r", quotas: monthly(100), plans: ["b": Model.Plan(quotas: monthly(100, startDay: 15))]))
        let admitted = (0..<10).count { _ in
            defer { _ = run.look() }
            return run.take(100, plan: "b").status == .ok
        }
        #expect(admitted == 1 && run.disagreement == nil)
    }

    @Test func aStoredPlanKeepsUsageAndGrantsAndThenGetsAShortWindow() {
        let run = ModelRun(
            Model.Rule("r", quotas: monthly(3), plans: ["pro": Model.Plan(quotas: monthly(5, startDay: 20))]),
            start: december29)
        run.take(3)
        run.change(.grant(100))
        let newYear = 1_798_761_600.0
        #expect(
            run.change(.plan("pro")).state?.quotas == [
                .init(limit: 105, used: 3, previousUsed: 0, end: newYear, reserved: 0, exempt: 0)
            ])
        run.perform(.wait(seconds: 4 * day))
        #expect(
            run.look()?.quotas == [
                .init(limit: 3, used: 0, previousUsed: 3, end: newYear + 19 * day, reserved: 0, exempt: 0)
            ],
            "19/31 of 5")
        #expect(run.take(4).status == .refused, "the next window has enough")
        #expect(run.disagreement == nil)
    }

    @Test func aWindowOfLessThanATenthJoinsTheNext() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100)), start: december29)
        run.take(100)
        run.call(.put(Model.Rule("r", quotas: monthly(100, startDay: 3))))
        run.perform(.wait(seconds: 3 * day))
        #expect(run.take(100).status == .ok)
        #expect(run.look()?.quotas.first?.end == 1_798_761_600 + 33 * day && run.disagreement == nil)
    }

    @Test func aLookWithoutThePlanLeavesTheEndOfTheDay() {
        let plan = Model.Plan(quotas: [Model.Quota(100, per: .calendar(.day, zone: "Pacific/Auckland"))])
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.day))], plans: ["b": plan]))
        for _ in 0..<3 {
            run.take(1, plan: "b")
            #expect(run.look()?.quotas.first?.end == Double(february20 - 10) + 23 * hour)
        }
    }

    @Test(arguments: [false, true])
    func aCalendarWhoseFirstWindowIsOverKeepsTheLastBill(isUsed: Bool) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100)), start: december29)
        run.take(50)
        run.perform(.wait(seconds: 7 * day))
        run.change(.startDay(5))
        if isUsed { #expect(run.take(100).status == .ok) }
        let previous = [0, 25, 7].map { days in
            run.perform(.wait(seconds: days * day))
            return run.look()?.quotas[0].previousUsed
        }
        #expect(previous == [50, 50, isUsed ? 100 : 0] && run.disagreement == nil)
    }
}
