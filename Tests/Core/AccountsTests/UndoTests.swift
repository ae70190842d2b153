import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct UndoTests {
    private let log = RateLog(rule(rate(), quota(100), plans: [try! Plan(name: "free", isUnlimited: true)]))
    private let other = Invoked(attempt: 2)

    @Test func aCallComesOffTheBillOnceAndLeavesItsRateAndFreesItsID() {
        log.take(5)
        log.acquire()
        #expect(log.undo() == .undone && log.undo() == .undone && log.billed() == 5 && log.used() >= 34)
        #expect(log.acquire().result == .conflict && log.billed() == 5)
        #expect(log.acquire(other).admitted == 1 && log.undo() == .undone && log.billed() == 35)
    }

    @Test func anAttemptThatComesAfterItsUndoCountsNothingEvenWithAPrecedent() {
        log.take(1)
        log.take(1)
        #expect(log.undo() == .unknown && log.acquire().result == .conflict && log.undo() == .unknown)
        #expect(log.billed() == 2)
    }

    @Test func onlyTheLastInvocationThatWasToldTakesItBack() {
        for call in [Invoked(), Invoked(), other, other] { log.acquire(call) }
        #expect(log.undo(Invoked(attempt: 3)) == .unknown && log.undo() == .replayed && log.undo() == .replayed)
        #expect(log.billed() == 30 && log.undo(other) == .undone && log.billed() == 0)
    }

    @Test(arguments: [[nil, 1], [1, nil]] as [[UInt64?]])
    func aCallerWithoutAnAttemptKeepsItForGood(attempts: [UInt64?]) {
        for attempt in attempts { log.acquire(Invoked(attempt: attempt)) }
        #expect(log.undo() == .replayed && log.billed() == 30)
    }

    @Test func aReplayIsForgottenWithItsCall() {
        log.acquire()
        log.wait(23 * hour + hour / 2)
        log.acquire(other)
        log.wait(hour / 2 + 5 * second)
        log.acquire(Invoked(attempt: 3))
        #expect(log.acquire(other).result == .replayed && log.billed() == 60)
    }

    @Test(arguments: [15, 16])
    func afterSeventyMinutesItIsTooLateForAnAutomaticIDAsWell(format: Int) {
        log.use(format: format)
        let call = Invoked(isAutomatic: true)
        log.acquire(call)
        log.wait(70 * 60 * second)
        #expect(log.undo(call) == (format == 15 ? .unknown : .tooLate) && log.billed() == 30)
    }

    @Test func anotherCostIsAConflictAndChangesNothing() {
        log.acquire()
        #expect(log.undo(Invoked(cost: 31)) == nil && log.billed() == 30)
        #expect(log.undo() == .undone && log.undo(Invoked(cost: 31)) == nil)
    }

    @Test func tokensAndCreditsGoBackToTheMonthThatHasEnded() {
        log.edit(.credit(50))
        log.take(90)
        log.wait(until: date(1, 2) - second)
        log.acquire()
        log.wait(60 * second)
        log.take(7)
        #expect(log.undo() == .undone && log.state?.terms.credits == 50)
        #expect(log.rows().map { [$0.used, $0.fromCredits] } == [[90, 0], [7, 0]])
    }

    @Test func afterARefundItMakesNoCreditsAndLeavesReservationsAlone() {
        log.edit(.credit(50), .quotas([quota(0)]))
        log.acquire()
        log.reserve(Invoked(cost: 10, id: "open"))
        log.edit(.refund(30))
        #expect(log.undo() == .undone && log.billed() == 10 && log.state?.terms.credits == 40)
    }

    @Test(arguments: [0, 7] as [Int64])
    func itLeavesReservationsAloneInTheMonthThatHasEnded(usedSince: Int64) {
        log.edit(.credit(50), .quotas([quota(0)]))
        log.wait(until: date(1, 2) - second)
        log.acquire()
        log.reserve(Invoked(cost: 10, id: "open"))
        log.edit(.refund(30))
        log.wait(2 * second)
        if usedSince > 0 { log.take(usedSince) }
        #expect(log.undo() == .undone && log.state?.terms.credits == 40 - usedSince)
        #expect(log.rows().first.map { [$0.used, $0.fromCredits] } == [10, 10])
    }

    @Test func itLeavesAWaitingCallAlone() {
        log.follow([rule(rate(), quota(1_000))])
        log.acquire()
        log.take(100, within: hour)
        log.edit(.refund(30))
        #expect(log.billed() == 100 && log.undo() == .undone && log.billed() == 100)
    }

    @Test func itsCreditsLeaveTheRowThatTheyHavePaidFor() throws {
        log.follow([rule(quota(0), plans: [try Plan(name: "daily", quotas: [quota(10, .calendar(.day))])])])
        log.edit(.credit(50), .plan("daily"))
        log.acquire()
        log.edit(.plan(nil))
        log.take(2)
        #expect(log.undo() == .undone && log.state?.terms.credits == 48)
        #expect(log.rows().map { [$0.used, $0.fromCredits] } == [[2, 2], [2, 0]])
    }

    @Test func itTakesItsTokensOffTheWindowThatAResetHasEnded() {
        log.take(1)
        log.acquire()
        log.edit(.reset)
        log.take(40)
        #expect(log.undo() == .undone && log.rows().map(\.used) == [1, 40])
    }

    @Test(arguments: [.used(3, per: nil), .erase] as [KeyRequest.Action], [false, true])
    func itTakesNothingOffWhatCameAfterAReset(action: KeyRequest.Action, endsWindow: Bool) {
        log.acquire()
        log.edit(action)
        log.take(40)
        if endsWindow { log.edit(.newWindow) }
        let before: [WindowUsage] = log.rows()
        #expect(log.undo() == .reset && log.rows() == before)
    }

    @Test(arguments: [[.erase, .erase], [.refund(30), .erase], [.refund(30), .reset]] as [[KeyRequest.Action]])
    func aResetCountsAlsoIfItFindsNoUsage(actions: [KeyRequest.Action]) {
        log.acquire()
        for action in actions { log.edit(action) }
        log.take(40)
        log.edit(.newWindow)
        #expect(log.undo() == .reset && log.rows().map(\.used) == [40])
    }

    @Test func aResetInTheNextWindowDoesNotHideTheOneBefore() {
        log.acquire()
        log.edit(.used(0, per: nil))
        log.take(40)
        log.edit(.newWindow)
        log.take(5)
        log.edit(.used(3, per: nil))
        #expect(log.undo() == .reset && log.rows().map(\.used) == [40, 3])
    }

    @Test func settingTheUsageOfOnePeriodLeavesItInTheOthers() {
        log.follow([rule(quota(100), quota(100, .calendar(.day)))])
        log.acquire()
        log.take(7)
        log.edit(.used(50, per: .calendar(.day)))
        log.edit(.newWindow)
        #expect(log.undo() == .undone && log.rows(per: .month).map(\.used) == [7])
        #expect(log.rows(per: .day).map(\.used) == [50])
    }

    @Test(arguments: [false, true], [false, true])
    func itTakesNothingOffAPeriodThatItsRuleDidNotHave(hadItBefore: Bool, endsWindow: Bool) {
        let both: Rule = rule(quota(100), quota(100, .calendar(.day)))
        if hadItBefore {
            log.follow([both])
            log.take(1)
            log.follow([rule(quota(100))])
        }
        log.acquire()
        log.follow([both])
        log.take(40)
        if endsWindow { log.edit(.newWindow) }
        #expect(log.undo() == .undone && log.rows(per: .day).map(\.used) == [hadItBefore ? 41 : 40])
    }

    @Test func aCallUnderAnUnlimitedPlanTakesNothingOffAnother() {
        log.take(40)
        log.edit(.plan("free"))
        log.acquire()
        log.edit(.plan(nil))
        #expect(log.undo() == .undone && log.billed() == 40)
    }

    @Test func aFinalRowAndAnHourKeepIt() throws {
        log.follow([try rule(quota(100, .calendar(.minute))).rememberingIds(for: day)])
        log.acquire()
        log.acquire(Invoked(id: "older"))
        log.wait(100 * second)
        #expect(log.undo() == .final && log.acquire(other).result == .replayed)
        log.wait(hour)
        #expect(log.undo(Invoked(id: "older")) == .tooLate)
    }

    @Test func aSlidingQuotaAndAllKeysOfACallGetTheirTokens() {
        log.follow([rule(quota(100, .sliding(hour)))])
        let call = Invoked(keys: ["k", "team", "k"])
        log.acquire(call)
        #expect(log.billed() == 60 && log.undo(call) == .undone && log.billed() == 0)
        #expect(log.ask(log.permit(0, key: "team")).windows[0].used == 0)
    }

    @Test func aSlidingQuotaThatHasNotCountedItCannotSayThatItIsUndone() {
        log.acquire()
        log.follow([rule(quota(100, .sliding(hour)))])
        #expect(log.undo() == .reset)
    }

    @Test func aTurnThatStillWaitsIsGivenUp() {
        log.follow([rule(rate(), quota(1_000))])
        log.take(100)
        #expect(log.acquire(within: hour).wait ?? 0 > 2_000)
        #expect(log.undo() == .undone && log.billed() == 100 && log.used() <= 100)
    }

    @Test func itFollowsAStepOfTheClock() {
        log.wait(day)
        log.acquire()
        log.leap(by: -2 * hour)
        log.apply([.setClock])
        #expect(log.undo() == .undone && log.billed() == 0)
    }

    // MARK: Reservations

    @Test(
        arguments: [(nil, false, .undone, 0), (nil, true, .undone, 0), (20, false, .committed, 20)]
            as [(Int64?, Bool, UndoOutcome, Int64)])
    func aReservationIsTakenBackUnlessItWasCommitted(actual: Int64?, expires: Bool, outcome: UndoOutcome, bill: Int64) {
        let call = Invoked(keys: ["k", "team"])
        log.reserve(call)
        if let actual { log.end(1, actual: actual) }
        if expires { log.wait(90 * second) }
        #expect(log.undo(call) == outcome && log.billed() == bill && log.ledger.table.holds.count == 0)
    }

    @Test func aJobReservesAnewAfterACancelAndOtherReplaysSayHowItHasEnded() {
        log.reserve()
        #expect(log.reserve(as: 2).fate == nil)
        log.end(1, actual: 0)
        #expect(log.reserve(as: 3).fate == .cancelled && log.reserve(Invoked(attempt: nil), as: 3).fate == .cancelled)
        #expect(log.reserve(other, as: 4).admitted == 1 && log.reserve(as: 5).result == .conflict)
        log.end(4, actual: 9)
        let replay: AccountAnswer = log.reserve(Invoked(attempt: 3), as: 6)
        #expect(replay.fate == .committed && replay.firstResult == 4 && log.billed() == 9)
    }

    @Test func anExpiryBillsTheHighestProgress() {
        log.edit(.credit(50), .quotas([quota(0)]))
        log.reserve(billsProgress: true)
        #expect(
            log.progress(.all(7)) == .progressed(.noted([7])) && log.progress(.each([2])) == .progressed(.noted([7])))
        #expect(log.progress(.all(31)) == .progressed(.aboveReserved(permit: 0, reserved: 30)))
        #expect(log.progress(.each([8, 8])) == .notEnded(.wrongLength(permits: 1)) && log.billed() == 30)
        log.wait(90 * second)
        #expect(log.billed() == 7 && log.state?.terms.credits == 43 && log.ledger.table.holds.expiredCount == 1)
        #expect(log.undo() == .committed && log.reserve(other, as: 2).fate == .expired)
        log.wait(hour)
        #expect(log.apply([.end(reservation: 1, actual: .all(20))]) == [.notEnded(.expired(billed: [7]))])
    }

    @Test func otherReservationsTakeNoProgress() {
        log.reserve()
        #expect(log.progress(.all(7)) == .progressed(.notWanted))
        log.wait(90 * second)
        #expect(log.billed() == 30 && log.progress(.all(7)) == .notEnded(.notOpen(.expired)))
    }
}
