import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// A call that waits for its turn has taken its tokens, but has not spent them.
struct WaitingCallTests {
    private let log = RateLog(
        rule(
            rate(burst: 50), quota(1_000),
            plans: try! [
                Plan(name: "slow", limit: rate(9, burst: 50)), Plan(name: "fast", limit: rate(100, burst: 50)),
                Plan(name: "uncounted", quotas: []), Plan(name: "large", limit: rate(100, burst: 1_000)),
            ]))

    private func refund(_ tokens: Int64) -> Int64? {
        if case .refunded(let returned, isReplayed: false) = log.edit(.refund(tokens)) { returned } else { nil }
    }

    @Test func noRestComesBackAheadOfATurnAfterAChangeOfPlan() {
        log.call([log.permit(50)], reserving: 1)
        #expect(log.take(50, within: 10 * second).wait == 5_000)
        log.edit(.plan("slow"))
        log.end(1, actual: 0)
        log.wait(5 * second + second / 100)
        #expect(log.take(42).admitted == 0)
    }

    @Test func aFasterRateDrainsNoTurnBeforeItIsDue() {
        log.take(50)
        log.take(50, within: 10 * second)
        log.edit(.plan("fast"))
        #expect(log.take(10, within: 10 * second).wait == 5_100)
        log.wait(5 * second + second / 5)
        #expect(log.takeAll() == 10)
    }

    @Test func aCallThatFitsIntoTheGapBeforeATurnIsToldWhatIsLeft() throws {
        log.take(50)
        log.take(50, within: 10 * second)
        log.edit(.plan("large"))
        let told: RateStanding = try #require(log.take(10).rate)
        #expect(told.terms.tokens(in: told.usage) + 10 == log.used())
    }

    @Test func changesBackAndForthAddNoUsage() {
        log.take(50)
        log.take(30, within: 10 * second)
        for _ in 0..<5 {
            log.edit(.plan("fast"))
            log.edit(.plan(nil))
        }
        #expect(log.used() == 80)
    }

    @Test func aRefundLeavesATurnAloneAfterAChangeOfPlan() {
        log.take(50)
        let turn: AccountAnswer = log.take(40, within: 10 * second)
        log.edit(.plan("slow"))
        #expect(refund(90) == 50)
        var charge: AccountRequest = log.permit(30)
        charge.purpose = .charge
        log.ask(charge)
        log.giveUp(turn)
        #expect(log.billed() == 30)
    }

    @Test func aRefundAndAResetMakeNoCredits() {
        log.edit(.quotas([quota(50)]), .credit(50))
        log.take(50)
        let turn: AccountAnswer = log.take(50, within: 10 * second)
        #expect(refund(50) == 50 && log.state?.terms.credits == 0)
        log.edit(.reset)
        log.giveUp(turn)
        #expect(log.state?.terms.credits == 50)
    }

    @Test func aTurnThatNoQuotaHasCountedHoldsNoRefundBack() {
        log.take(50)
        #expect(log.take(40, plan: "uncounted", within: 10 * second).wait == 4_000 && refund(90) == 50)
    }

    @Test(arguments: [false, true])
    func aNoticeWaitsUntilTheCallHasPassed(callerLeaves: Bool) {
        let log = RateLog(rule(rate(burst: 50), quota(100)).keeping(notifyAt: [80, 100]))
        log.take(50)
        let turn: AccountAnswer = log.take(50, within: 10 * second)
        #expect(log.shares == [])
        if callerLeaves { log.giveUp(turn) }
        log.wait(6 * second)
        log.apply([])
        #expect(log.shares == (callerLeaves ? [] : [80, 100]))
        log.take(30)
        #expect(log.shares == (callerLeaves ? [80] : [80, 100]))
    }

    @Test func aTurnFromBeforeAResetTakesNothingOffTheWindowThatHasEndedSince() {
        let log = RateLog(rule(rate(1, burst: 5), quota(13)))
        log.take(1)
        let waiting: AccountAnswer = log.take(5, within: hour)
        log.edit(.reset)
        log.take(5)
        log.edit(.newWindow)
        log.giveUp(waiting)
        #expect(log.rows().map(\.used) == [1, 5])
    }
}
