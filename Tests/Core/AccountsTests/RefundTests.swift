import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct RefundTests {
    private let log = RateLog(rule(rate(), quota(1_000)))

    private func refund(_ tokens: Int64) -> Int64? {
        if case .refunded(let returned, isReplayed: false) = log.edit(.refund(tokens)) { returned } else { nil }
    }

    @Test func aRefundNeverGoesBelowZeroAndTouchesNoRate() {
        log.take(8)
        #expect([refund(5), refund(5), refund(5)] == [5, 3, 0] && log.billed() == 0 && log.used() == 8)
    }

    @Test func aRepeatGetsTheFirstAnswer() {
        log.take(3)
        #expect(log.edit(.refund(5), id: "a") == .refunded(3, isReplayed: false))
        log.take(9)
        log.wait(6 * day)
        #expect(log.edit(.refund(5), id: "a") == .refunded(3, isReplayed: true) && log.billed() == 9)
        #expect(log.edit(.refund(4), id: "a") == .conflict)
    }

    @Test func creditsComeBackFirst() {
        log.edit(.quotas([quota(10)]), .credit(30))
        log.take(14)
        #expect(refund(6) == 6 && log.state?.terms.credits == 30)
        #expect(log.rows().map { [$0.used, $0.fromCredits] } == [[8, 0]])
    }

    @Test func creditsAreTakenBackDownToZero() {
        log.edit(.credit(50))
        log.edit(.credit(-30), id: "a")
        #expect(log.edit(.credit(-30), id: "a") == .replayed(nil) && log.state?.terms.credits == 20)
        log.edit(.credit(-30))
        #expect(log.state?.terms.credits == 0)
    }

    @Test func anEndedWindowKeepsItsTokens() {
        log.follow([rule(quota(100, .calendar(.day)), quota(1_000))])
        log.take(7)
        log.wait(day)
        log.take(2)
        #expect(refund(5) == 5 && log.rows(per: .day).map(\.used) == [7] && log.rows(per: .month).map(\.used) == [4])
    }

    @Test func reservedTokensAndTheirCreditsDoNotComeBackTwice() {
        log.edit(.quotas([quota(10)]), .credit(30))
        log.take(12)
        log.call([log.permit(20)], reserving: 1)
        #expect(refund(50) == 12 && log.state?.terms.credits == 10)
        log.take(4)
        log.end(1, actual: 0)
        #expect(log.billed() == 4 && log.state?.terms.credits == 30)
    }

    @Test func lentTokensDoNotComeBackTwice() {
        let loan: AccountAnswer = log.take(5, want: 20)
        let isHeld: [Bool] = [5, 6].map {
            log.ledger.table.loansHoldBack(KeyRequest(rule: "api", key: [107], action: .refund($0)))
        }
        #expect(isHeld == [false, true] && refund(50) == 5)
        log.take(7)
        log.endLoan(of: loan, unspent: 17)
        #expect(log.billed() == 10)
    }

    @Test func aLoanThatReturnsAfterItsRefundLeavesAReservationItsTokens() {
        let loan: AccountAnswer = log.take(5, want: 20)
        log.call([log.permit(30)], reserving: 1)
        log.wait(2 * second)
        #expect(refund(50) == 25)
        log.endLoan(of: loan, unspent: 20)
        log.end(1, actual: 30)
        #expect(log.billed() == 30)
    }

    @Test func aKeyWithManyLoansGetsItsRefund() {
        let log = RateLog(rule(quota(1_000_000)))
        var request: AccountRequest = log.permit(1)
        request.want = 5
        let answers: [AccountOutcome] = log.apply(Array(repeating: .request(request), count: 1_030))
        #expect(answers.count { $0.answer.lent == 5 } == KeyLoans.maximumCount)
        #expect(log.edit(.refund(2_000)) == .refunded(1_030, isReplayed: false))
    }

    @Test func aRefundBesideLoansOfAnUnknownSizeCanBeRepeated() {
        let log = RateLog(rule(quota(1_000_000)), format: 13)
        var request: AccountRequest = log.permit(1)
        request.want = 5
        log.apply(Array(repeating: .request(request), count: 70))
        log.use(format: 14)
        let first: KeyAnswer = log.edit(.refund(9), id: "a")
        #expect({ if case .unavailable = first { true } else { false } }())
        log.wait(2 * second)
        #expect(log.edit(.refund(9), id: "a") == .refunded(9, isReplayed: false))
    }

    @Test func theTokensOfAWaitingCallDoNotComeBackTwice() {
        log.take(100)
        let turn: AccountAnswer = log.take(30, within: 10 * second)
        #expect(refund(500) == 100)
        log.take(5, within: 10 * second)
        log.giveUp(turn)
        #expect(log.billed() == 5)
    }

    @Test func anUnknownKeyStaysUnknownAndARuleWithoutWindowsRefuses() {
        #expect(refund(5) == 0 && log.state == nil)
        log.follow([rule(quota(10, .sliding(hour)))])
        #expect(log.edit(.refund(1)).isRefused && log.edit(.newWindow).isRefused)
    }
}
