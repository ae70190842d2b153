import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// One key's rate in the log: ten tokens a second, and a burst of 100.
struct LoggedRateTests {
    private let log = RateLog(rule(rate()))

    @Test func itAdmitsItsBurstAndThenItsRate() {
        #expect(log.takeAll() == 100)
        log.wait(second * 35 / 10)
        #expect(log.takeAll() == 35)
        log.wait(hour)
        #expect(log.take(101).admitted == 0)
        #expect(log.takeAll() == 100)
    }

    @Test func aLoanDelaysATurnByAtMostASecond() {
        #expect(log.take(1, want: 20, within: hour).lent == 10)
        #expect(log.take(90, within: hour).rate!.dueIn <= second)
    }

    @Test func eachPermitOfOneKeyGetsItsOwnRestBack() {
        log.call([log.permit(10), log.permit(50)], reserving: 7)
        log.wait(2 * second)
        log.apply([.end(reservation: 7, actual: .each([10, 20]))])
        #expect((9...10).contains(log.used()))
    }

    @Test func aPermitWithoutARateReturnsNoOthersTokens() throws {
        let log = RateLog(rule(rate(), plans: [try Plan(name: "staff", isUnlimited: true)]))
        log.call([log.permit(20, plan: "staff"), log.permit(50), log.permit(20, plan: "staff")], reserving: 7)
        log.apply([.end(reservation: 7, actual: .each([0, 50, 0]))])
        #expect((49...50).contains(log.used()))
    }

    @Test func tokensThatAreKeptForOthersDoNotRemainInARefusal() throws {
        var rate: RateStanding = try #require(log.take(85).rate)
        (rate.usage, rate.closed) = (85 * second / 10, 2 * second)
        let bucket = RequestedBucket(id: .none, range: RangeID(0), terms: rate.terms)
        #expect(rate.refusal(of: 1, .take, by: bucket, after: 0).remaining == 0)
    }

    @Test func whatOneLimitRefusesCountsInNoOther() {
        let log = RateLog(rule(rate(), quota(150)))
        #expect(log.takeAll() == 100)
        #expect(log.billed() == 100)
        log.wait(10 * second)
        #expect(log.takeAll() == 50)
        #expect([log.used(), log.billed()] == [50, 150])
    }

    @Test func aChargeLeavesADebt() {
        var charge: AccountRequest = log.permit(130)
        charge.purpose = .charge
        #expect(log.ask(charge).wait == 3_000)
        log.wait(4 * second)
        #expect(log.takeAll() == 10)
    }

    @Test func onlyACostThatCouldPassBlocksItsKey() {
        let log = RateLog(rule(rate(), blockFor: 60 * second))
        #expect([log.take(101), log.take(100), log.take(1)].map { $0.blockedUntil > 0 } == [false, false, true])
        log.wait(59 * second)
        #expect(log.take(1).result == .refused(by: .block))
        log.wait(2 * second)
        #expect(log.take(100).admitted == 1)
    }

    // MARK: Loans

    @Test(arguments: [0, 1]) func withTwoLoansOutAndOneReturnedTheBurstPasses(returned: Int) {
        let loans: [AccountAnswer] = (0..<2).map { _ in log.take(4, want: 100) }
        #expect(loans.map(\.lent) == [24, 17])
        log.endLoan(of: loans[returned], unspent: loans[returned].lent)
        #expect(8 + loans[1 - returned].lent + Int64(log.takeAll()) == 100)
    }

    @Test func lentTokensDrainOnlyOnceTheyAreReported() {
        let loan: AccountAnswer = log.take(4, want: 20)
        log.wait(second)
        #expect(log.used() == 20)
        for _ in 0..<2 { log.endLoan(of: loan, unspent: 5) }
        #expect(log.used() == 15)
        log.wait(second)
        #expect(log.used() == 5)
    }

    @Test func aLoanThatExpiresWasSpent() {
        let loan: AccountAnswer = log.take(4, want: 20)
        // It expires after 1.2 s.
        log.wait(second * 22 / 10)
        log.endLoan(of: loan, unspent: 20)
        #expect(log.used() == 10)
    }

    @Test func oneLoanCoversRateAndQuota() {
        let log = RateLog(rule(rate(), quota(84)))
        let loan: AccountAnswer = log.take(4, want: 100)
        #expect([loan.lent, log.used(), log.billed()] == [10, 14, 14])
        log.endLoan(of: loan, unspent: 7)
        #expect([log.used(), log.billed()] == [7, 7])
    }

    @Test func nothingIsLentWhileATurnWaits() {
        let loan: AccountAnswer = log.take(20, want: 20)
        #expect(log.take(70, want: 20, within: hour).wait == 1_000)
        log.endLoan(of: loan, unspent: 20)
        #expect(log.take(1, want: 20).lent == 0)
        log.wait(second)
        #expect(log.take(1, want: 20).lent == 4)
    }

    @Test func aTurnAndALoanTogetherFitTheBurst() {
        log.take(20, want: 20)
        #expect([log.take(81, within: hour).wait, log.take(80, within: hour).wait] == [nil, 2_000])
    }

    // MARK: Reservations

    @Test(arguments: [(0, 30, 30), (4, 0, 0), (4, 50, 10), (4, 100, 60), (4, 500, 60)] as [(Int64, Int64, Int64)])
    func aReservationsRestComesBackUnlessItHasDrained(seconds: Int64, actual: Int64, used: Int64) {
        log.call([log.permit(100)], reserving: 7)
        log.wait(seconds * second)
        for _ in 0..<2 { log.end(7, actual: actual) }
        #expect(log.used() == used)
    }

    @Test func aReservationThatHasDrainedFreesNoLaterTokens() {
        log.call([log.permit(50)], reserving: 7)
        log.wait(4 * second)
        log.take(90)
        log.end(7, actual: 0)
        #expect(log.used() == 90)
    }

    @Test func beforeALaterTurnOnlyTheQuotaGetsTheRest() {
        let log = RateLog(rule(rate(), quota(1_000)))
        log.call([log.permit(100)], reserving: 7)
        log.take(10, within: hour)
        log.end(7, actual: 0)
        #expect([log.used(), log.billed()] == [110, 10])
    }

    // MARK: Turns

    /// Empties the bucket, and lets three calls for ten tokens wait.
    private func queue(in log: RateLog) -> [AccountAnswer] {
        log.take(100)
        return (0..<3).map { _ in log.take(10, within: hour) }
    }

    @Test func turnsComeInOrderAndWithinTheirCallersPatience() {
        #expect(queue(in: log).map(\.wait) == [1_000, 2_000, 3_000])
        #expect([log.take(10, within: 4 * second - 1).wait, log.take(10, within: 4 * second).wait] == [nil, 4_000])
    }

    @Test func aTurnComesBackOnceNoLaterOneWaits() {
        let log = RateLog(rule(rate(), quota(1_000)))
        let turns: [AccountAnswer] = queue(in: log)
        log.giveUp(turns[1])
        #expect([log.used(), log.billed()] == [130, 120])
        log.giveUp(turns[2])
        #expect([log.used(), log.billed()] == [110, 110])
    }

    @Test func aDeadTurnGoesOnceToACallThatCostsNoMore() {
        log.giveUp(queue(in: log)[0])
        #expect([11, 5, 5].map { log.take($0, within: hour).wait } == [4_100, 1_000, 4_600])
    }

    @Test func aKeyGivesNoMoreTurnsThanItCanNote() {
        log.take(100)
        var request: AccountRequest = log.permit(1)
        request.terms!.maximumWait = hour
        log.ledger.table.books.update(request.account, rule: nil) { account, _ in
            for id in 1..<UInt64(Pledges.maximumPlaces) { account.bucket!.keepPlace(as: id) }
        }
        #expect((0..<2).map { _ in log.ledger.apply(.request(request)).answer.wait } == [100, nil])
    }

    @Test func theRepeatOfACallThatWaitsGetsItsTurn() {
        log.take(100)
        var request: AccountRequest = log.permit(20)
        (request.id, request.terms!.maximumWait) = (log.ledger.named(20, id: "a").id, hour)
        let first: AccountAnswer = log.ask(request)
        log.wait(second)
        let again: AccountAnswer = log.ask(request)
        #expect(again.result == .replayed && Int64(again.firstResult) == first.time + 2 * second)
        #expect(log.used() == 110)
    }

    // MARK: Changes

    @Test func aChangedRuleKeepsTheTokensAndDrainsThemAtItsNewRate() {
        log.take(100)
        log.wait(2 * second)
        log.follow([rule(rate(1))])
        log.wait(10 * second)
        #expect(log.used() == 70)
    }

    /// Keys with a quota have cells, and the others do not.
    @Test(.slow, arguments: [false, true]) func manyKeysGetTheirNewRateInSteps(withQuota: Bool) {
        func api(_ tokens: Int64) -> Rule { withQuota ? rule(rate(tokens), quota(1_000)) : rule(rate(tokens)) }
        let (log, count) = (RateLog(api(10)), AccountTable.convertedAtOnce + 50)
        func admitted(_ cost: Int64) -> Int {
            log.snapshotInterval = 1_000
            defer { log.snapshotInterval = 1 }
            let requests: [AccountOperation] = (0..<count).map { .request(log.permit(cost, key: "k\($0)")) }
            return stride(from: 0, to: count, by: 500).flatMap { log.apply(Array(requests[$0...].prefix(500))) }
                .count { $0.answer.admitted > 0 }
        }
        #expect(admitted(100) == count)
        log.follow([api(1)])
        let afterOneBatch: Bool = log.ledger.table.hasChangedRules
        log.apply([])
        #expect([afterOneBatch, log.ledger.table.hasChangedRules] == [true, false])
        // Under the old rate, a key would be full again.
        log.wait(20 * second)
        #expect(admitted(30) == 0)
    }

    @Test func theLastTurnComesBackUnderAnotherRate() {
        let turns: [AccountAnswer] = queue(in: log)
        log.follow([rule(rate(5))])
        log.giveUp(turns[0])
        #expect(log.used() == 130)
        log.giveUp(turns[2])
        #expect(log.used() == 120)
    }

    @Test func aLoanAndAReservationComeBackUnderAnotherRate() {
        log.call([log.permit(40)], reserving: 7)
        let loan: AccountAnswer = log.take(4, want: 10)
        log.follow([rule(rate(1))])
        log.end(7, actual: 10)
        log.endLoan(of: loan, unspent: 8)
        #expect(log.used() == 16)
    }

    /// The key has used 100 tokens at 10 a second. The other plan has 1 a second, and a burst of 50.
    @Test(arguments: [(0, 50), (1, 95), (51, 50)] as [(Int64, Int64)], [false, true])
    func aRefusedCallPutsItsPlanInForceIfItCouldPass(story: (cost: Int64, used: Int64), hasTwoPermits: Bool) throws {
        let log = RateLog(rule(rate(), plans: [try Plan(name: "slow", limit: rate(1, burst: 50))]))
        log.take(100)
        let permit: AccountRequest = log.permit(story.cost, plan: "slow")
        if hasTwoPermits { log.call([permit, log.permit(101, key: "other")]) } else { log.ask(permit) }
        log.wait(5 * second)
        #expect(log.used() == story.used)
    }

    @Test func aStoredPlanActsAtOnce() throws {
        let log = RateLog(rule(rate(), plans: [try Plan(name: "slow", limit: rate(1))]))
        log.take(100)
        log.change(.plan("slow"))
        log.wait(5 * second)
        log.change(.plan(nil))
        log.wait(5 * second)
        #expect(log.used() == 45)
    }

    @Test func nothingFromBeforeAResetComesBackAfterIt() {
        log.call([log.permit(40)], reserving: 7)
        let (loan, turn) = (log.take(4, want: 10), log.take(60, within: hour))
        log.change(.reset)
        #expect(log.takeAll() == 100)
        log.end(7, actual: 0)
        log.endLoan(of: loan, unspent: 10)
        log.giveUp(turn)
        #expect(log.used() == 100)
    }
}
