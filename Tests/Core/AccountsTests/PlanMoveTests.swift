import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// What ends when a key leaves its plan: a trial's window, and the key's own quota.
struct PlanMoveTests {
    private static let trial: KeyRequest.Action = .until(.after(14 * 24 * hour), then: nil)
    private static let seats: KeyRequest.Action = .quotas([quota(5_000)])

    /// A key that has used 900 tokens in the first day of a trial of "max".
    private func duringTrial(format: Int = 16) -> RateLog {
        let log = RateLog(shop(), format: format)
        log.edit(.plan("max"), Self.trial)
        log.take(900)
        log.wait(24 * hour)
        return log
    }

    // MARK: Trials

    @Test(arguments: [(15, 500), (16, 0)])
    func payingDuringATrialDoesNotBillTheTrial(format: Int, overage: Int64) {
        let log: RateLog = duringTrial(format: format)
        log.edit(.plan("pro"))
        log.take(600)
        #expect(log.rows().map(\.used) == [900, 600] && log.rows().map(\.overage) == [0, overage])
        #expect(log.rows().map(\.plan) == ["max", "pro"] && log.rows().last?.end == date(1, 2))
        #expect(log.state?.planEnd == nil && log.state?.terms.startDay == nil)
    }

    @Test func theNewWindowHasTheBillingDayAndTheUsageThatTheChangeNames() {
        let log: RateLog = duringTrial()
        log.edit(.plan("pro"), .startDay(2), .used(7, per: nil))
        #expect(log.rows().map(\.used) == [900, 7] && log.rows().last?.end == date(2, 2))
    }

    @Test func aChangeThatAsksForANewWindowGetsOnlyOne() {
        let log: RateLog = duringTrial()
        #expect(log.edit(.plan("pro"), .newWindow) == .done(nil))
        #expect(log.state?.limits.map(\.used) == [0] && log.state?.limits.map(\.previousUsed) == [900])
    }

    @Test func aTrialThatCallsNameEndsToo() {
        let log = RateLog(shop())
        log.take(900, plan: "max")
        log.edit(Self.trial)
        log.wait(hour)
        log.edit(.plan("pro"))
        #expect(log.state?.limits.map(\.used) == [0])
    }

    @Test(arguments: [
        ([KeyRequest.Action.plan("max"), trial], "max"), ([.plan("pro"), trial], "max"), ([.plan("max")], "pro"),
        ([.plan("max"), trial, .thenSameWindow], "pro"), ([.plan("max"), .until(.windowEnd, then: nil)], "pro"),
    ])
    func noOtherChangeGivesAFreshQuota(before: [KeyRequest.Action], next: String) {
        let log = RateLog(shop())
        let items: [KeyRequest.Item] = before.map { KeyRequest.Item(key: Array("k".utf8), action: $0) }
        log.apply([.change(KeyRequest(rule: "api", items: items), by: .unknown)])
        log.take(900)
        log.wait(hour)
        log.edit(.plan(next))
        #expect(log.state?.limits.map(\.used) == [900])
    }

    // MARK: Own quotas

    @Test(arguments: [(15, 5_000), (16, 100)])
    func cancelledSeatsEndWithTheirPlan(format: Int, limit: Int64) {
        let log = RateLog(shop(), format: format)
        log.edit(.plan("pro"), Self.seats, .cap(7), .until(.windowEnd, then: nil))
        log.take(4_000)
        log.wait(until: date(2, 2))
        #expect(log.state?.limits.map(\.limit) == [limit] && log.state?.terms.cap == 7)
        #expect(log.rows().map(\.limit) == [5_000] && log.rows().map(\.overage) == [0])
    }

    @Test(arguments: [(15, 5_000), (16, 2_000)])
    func anotherPlanEndsAnOwnQuota(format: Int, limit: Int64) {
        let log = RateLog(shop(), format: format)
        log.edit(.plan("pro"), Self.seats)
        log.take(1_500)
        log.edit(.plan("max"))
        log.take(100)
        #expect(log.rows().map(\.limit) == [5_000, limit] && log.rows().map(\.overage) == [0, 0])
    }

    @Test func theEndedQuotaPaysForNothingOfTheNextPlan() {
        let log = RateLog(shop())
        log.edit(.plan("pro"))
        log.take(1_300)
        log.edit(.plan("max"), Self.seats)
        log.take(10)
        log.edit(.plan("pro"))
        #expect(log.rows().map(\.plan) == ["max", "pro"] && log.rows().map(\.overage) == [0, 300])
    }

    @Test func anOwnQuotaOutlivesWhatEndsNoStoredPlan() {
        let log = RateLog(shop())
        log.edit(Self.seats)
        log.edit(.plan("pro"))
        log.edit(.plan("pro"))
        log.edit(.plan("max"), .plan("pro"))
        log.edit(.until(.after(hour), then: "pro"))
        log.wait(2 * hour)
        #expect(log.state?.terms.quotas == [quota(5_000)] && log.state?.planEnd == nil)
        log.edit(.quotas([quota(7)]), .plan("max"))
        #expect(log.state?.terms.quotas == [quota(7)])
        log.edit(.plan(nil))
        #expect(log.state?.terms.quotas ?? [] == [])
    }

    @Test func anOwnQuotaComesBackWhenALeapOfTheClockIsUndone() {
        let log = RateLog(shop())
        log.edit(.plan("pro"), Self.seats, .until(.at(date(2, 1)), then: nil))
        log.take(10)
        log.leap(by: 40 * hour)
        #expect(log.state?.terms.quotas ?? [] == [])
        log.leap(by: -40 * hour)
        log.apply([.setClock])
        #expect(log.state?.plan == "pro" && log.state?.terms.quotas == [quota(5_000)])
    }
}
