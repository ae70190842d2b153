import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// What pays for a token when limits change and other tokens come back. Where a test has a format, 15 is the log of
/// 0.6.0, whose entries keep their results.
struct OverageFollowsLimitTests {
    private static func saas(pro: Int64 = 1_000, overage: Int64 = Overage.unlimited) -> Rule {
        let plans = try! [
            Plan(name: "pro", quotas: [quota(pro)], overage: overage),
            Plan(name: "annual", quotas: [quota(12_000, .calendar(.year))], overage: Overage.unlimited),
            Plan(name: "staff", isUnlimited: true),
        ]
        return rule(.unlimited, quota(100), plans: plans).journaling()
    }

    private func customer(format: Int = 16, of rule: Rule = saas()) -> RateLog {
        let log = RateLog(rule, format: format)
        log.edit(.plan("pro"))
        return log
    }

    @Test(arguments: [(15, "pro 4500 0 0"), (16, "pro 4500 0 1500")])
    func seatsForAMomentEraseNoOverage(format: Int, row: String) {
        let log = customer(format: format)
        log.edit(.quotas([quota(3_000)]))
        log.take(4_500)
        log.edit(.quotas([quota(5_000)]))
        #expect(log.bill == ["pro 4500 0 0"])
        log.edit(.quotas([quota(3_000)]))
        #expect(log.bill == [row])
    }

    @Test func aLowerLimitTakesBackOnlyWhatAHigherOneHasPaid() {
        let log = customer()
        log.take(1_200)
        log.edit(.quotas([quota(2_000)]))
        log.take(500)
        log.edit(.quotas([quota(1_600)]))
        #expect(log.bill == ["pro 1700 0 100"])
        log.edit(.quotas([quota(10)]))
        #expect(log.bill == ["pro 1700 0 200"])
    }

    @Test(arguments: [(15, "pro 1400 0 0", 100), (16, "pro 1400 100 300", 0)] as [(Int, String, Int64)])
    func aMistypedQuotaMovesNoCredits(format: Int, row: String, credits: Int64) {
        let log = customer(format: format)
        log.edit(.credit(100))
        log.take(1_400)
        log.follow([Self.saas(pro: 10_000)])
        log.stream(50, as: 1)
        log.end(1, actual: 0)
        log.follow([Self.saas()])
        #expect(log.bill == [row] && log.credits == credits)
    }

    @Test func aStreamFromBeforeAMistypedQuotaEndsAsWithoutIt() {
        let log = customer()
        log.edit(.credit(100))
        log.stream(500, as: 1)
        log.take(900)
        log.follow([Self.saas(pro: 10_000)])
        log.edit(.cap(nil))
        log.end(1, actual: 150)
        log.follow([Self.saas()])
        #expect(log.bill == ["pro 1050 50 0"] && log.credits == 50)
    }

    @Test func noLowerLimitTakesAKeyPastItsCap() {
        let log = customer(of: Self.saas(overage: 500))
        log.take(1_500)
        log.edit(.quotas([quota(1_600)]))
        #expect(log.takeAll() == 100)
        log.edit(.quotas([]))
        #expect(log.bill == ["pro 1600 0 500"])
    }

    @Test func aGrantPaysAlsoIfTheLimitHasFallenBelowTheUsage() {
        let log = customer()
        log.edit(.quotas([quota(5_000)]))
        log.take(4_000)
        log.edit(.quotas([quota(3_000)]))
        log.take(500)
        log.edit(.grant(300))
        #expect(log.bill == ["pro 4500 0 200"])
        log.take(100)
        #expect(log.bill == ["pro 4600 0 300"])
    }

    @Test func aLineSaysWhatItHasTakenOffTheForgivenOverage() {
        let log = customer()
        log.take(1_500)
        log.edit(.quotas([quota(5_000)]))
        log.edit(.refund(300))
        log.edit(.grant(50))
        let lines: [JournalLine] = log.journal().entries.map(\.line).filter { $0.figures?.row?.forgiven ?? 0 != 0 }
        #expect(lines.map(\.kind) == [.limit, .refund, .grant])
        #expect(lines.map(\.figures?.row?.forgiven) == [500, -300, -50])
    }

    @Test func aGrantPaysForGoodAndSoFreesTheCap() {
        let log = customer(of: Self.saas(overage: 500))
        log.take(1_500)
        log.edit(.grant(300))
        #expect(log.bill == ["pro 1500 0 200"])
        #expect(log.takeAll() == 300)
    }

    @Test(arguments: [(15, "pro 1300 0 300", 500), (16, "pro 1300 300 0", 200)] as [(Int, String, Int64)])
    func anUndoLeavesTheRowAsIfItsCallHadNeverCome(format: Int, row: String, credits: Int64) {
        let log = customer(format: format)
        log.take(1_000)
        log.edit(.credit(500))
        log.acquire(Invoked(cost: 500))
        log.take(300)
        log.undo(Invoked(cost: 500))
        #expect(log.bill == [row] && log.credits == credits)
    }

    @Test func anUndoErasesNoOverageFromBeforeItsCall() {
        let log = customer()
        log.take(1_200)
        log.edit(.credit(50))
        log.acquire(Invoked(cost: 80))
        log.undo(Invoked(cost: 80))
        #expect(log.bill == ["pro 1200 0 200"] && log.credits == 50)
    }

    @Test func creditsThatAStreamHoldsAreRepaidAlthoughTheLimitRisesMeanwhile() {
        let log = customer()
        log.edit(.credit(50))
        log.stream(1_000, as: 1)
        log.stream(30, as: 2)
        log.end(1, actual: 0)
        log.edit(.grant(5))
        log.end(2, actual: 30)
        #expect(log.bill == ["pro 30 0 0"] && log.credits == 50)
    }

    @Test(arguments: [(15, 2_000), (16, 0)] as [(Int, Int64)])
    func anAnnualContractBeginsWhole(format: Int, overage: Int64) {
        let log = customer(format: format)
        log.take(9_000)
        log.edit(.plan("annual"))
        log.take(5_000)
        #expect(log.rows(per: .year).map { [$0.used, $0.overage] } == [[9_000, 0], [5_000, overage]])
    }

    @Test(arguments: [(15, 60), (16, 20)] as [(Int, UInt32)])
    func tokensThatWereFreeReturnNoQuota(format: Int, left: UInt32) {
        let log = customer(format: format)
        log.edit(.plan("staff"))
        log.stream(40, as: 1)
        log.edit(.quotas([quota(100)]))
        log.take(80)
        log.end(1, actual: 0)
        #expect(log.takeAll() == left)
    }

    /// A stream of 900 tokens that expires just before February, without progress.
    private func expireAtTheMonthsEnd(format: Int = 16) -> RateLog {
        let log = customer(format: format)
        log.wait(until: date(1, 2) - 90 * second)
        log.reserve(Invoked(cost: 900), billsProgress: true)
        log.wait(64 * second)
        log.apply([.readClock])
        log.wait(60 * second)
        return log
    }

    @Test(arguments: [(15, [date(1, 2)]), (16, [date(1, 1)])] as [(Int, [Int64])])
    func aLateCommitCountsInItsReservationsMonth(format: Int, starts: [Int64]) {
        let log = expireAtTheMonthsEnd(format: format)
        log.end(1, actual: 900)
        #expect(log.bill == ["pro 900 0 0"] && log.rows(per: .month).map(\.start) == starts)
    }

    @Test func itDoesSoAlsoAfterTheNextMonthHasOpenedUnderAnotherPlan() {
        let log = expireAtTheMonthsEnd()
        log.edit(.plan(nil))
        log.take(7)
        log.end(1, actual: 900)
        #expect(log.bill == ["pro 900 0 0", "- 7 0 0"])
        #expect(log.takeAll() == 93)
    }

    @Test func aLateCommitPaysCreditsAndThenOverageInItsOwnPlansRow() {
        let log = customer()
        log.take(900)
        log.reserve(Invoked(cost: 400), billsProgress: true)
        log.wait(64 * second)
        log.edit(.plan(nil), .credit(50))
        log.end(1, actual: 400)
        #expect(log.bill == ["pro 1300 50 250"] && log.credits == 0)
    }
}
