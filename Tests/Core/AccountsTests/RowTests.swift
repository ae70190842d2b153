import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Tokens are billed under the plan that has counted them.
struct RowTests {
    private let log = RateLog(shop().journaling())

    @Test func aDowngradeLeavesTheTokensWithTheirPlan() {
        log.edit(.plan("pro"))
        log.take(800)
        log.wait(until: date(20, 1))
        log.edit(.plan(nil))
        #expect(log.take(1).admitted == 0)
        #expect(log.bill == ["pro 800 0 0"])
        #expect(log.rows().map { [$0.start, $0.end / second] } == [[date(1, 1), date(20, 1) / second]])
        // The row becomes final with its window, and an export from after its own end has it.
        log.wait(until: date(31, 1))
        #expect(log.page(.since(date(25, 1))).keys.flatMap(\.usage).map(\.isFinal) == [false])
        log.wait(until: date(2, 2))
        #expect(log.rows().map(\.isFinal) == [true])
    }

    @Test func anUpgradeGivesNoQuotaTwice() {
        log.take(60)
        log.edit(.plan("max"))
        log.take(7)
        #expect(log.bill == ["- 60 0 0", "max 7 0 0"])
        #expect(log.takeAll() == 1_933)
    }

    @Test func plansThatAlternateHaveOneRowEach() {
        for _ in 0..<5 { for plan in ["pro", "max"] { log.take(3, plan: plan) } }
        #expect(log.bill == ["pro 15 0 0", "max 15 0 0"])
        let plans: [String?] = log.journal().entries.filter { $0.line.kind == .call }.map(\.line.figures!.plan)
        #expect(plans == Array(repeating: ["pro", "max"], count: 5).flatMap(\.self))
    }

    @Test func rowsOfTheLastSecondHaveEndsOfTheirOwnAndLeaveTheNextWindowAlone() {
        log.wait(until: date(1, 2) - second / 2)
        for plan in ["pro", "max", nil] { log.take(1, plan: plan) }
        log.wait(second)
        log.take(1)
        let ends: [Int64] = log.rows().map { JournalLine.Figures.rounded($0.shownEnd ?? $0.end) }
        #expect(ends == [date(1, 2) - 2 * second, date(1, 2) - second, date(1, 2), date(1, 3)])
        #expect(log.rows().allSatisfy { $0.shownStart == nil })
    }

    @Test func tokensComeBackToTheirOwnRow() {
        log.edit(.plan("pro"))
        log.stream(500, as: 1)
        log.acquire()
        log.edit(.plan("max"))
        log.take(40)
        log.end(1, actual: 100)
        log.undo()
        #expect(log.bill == ["pro 100 0 0", "max 40 0 0"])
    }

    @Test func aRefundTakesFromTheLatestPlanButNotWhatItsReservationsHold() {
        log.take(90)
        log.edit(.plan("max"))
        log.take(20)
        log.stream(500, as: 1)
        log.edit(.refund(50))
        log.end(1, actual: 100)
        #expect(log.bill == ["- 60 0 0", "max 100 0 0"])
    }

    @Test func anUnlimitedPlanIsCountedAndTakesNothingOfAnotherQuota() {
        let answer: AccountAnswer = log.take(5_000, plan: "staff", want: 100)
        // A holder must not decide the next request by itself.
        #expect((answer.admitted, answer.lent, answer.life) == (1, 0, 0))
        #expect(log.takeAll() == 100)
        #expect(log.bill == ["staff 5000 0 0", "- 100 0 0"])
    }

    @Test func creditsThatAreBoughtLaterPayNoEarlierOverage() {
        log.edit(.plan("pro"))
        log.take(1_200)
        log.edit(.credit(50))
        log.stream(50, as: 1)
        log.end(1, actual: 10)
        #expect(log.bill == ["pro 1210 10 200"] && log.credits == 40)
    }

    @Test func aPurchaseDuringAStreamChangesNothingOfItsBill() {
        log.edit(.plan("pro"), .credit(300))
        log.take(1_000)
        log.stream(500, as: 1)
        log.edit(.credit(50))
        log.end(1, actual: 100)
        #expect(log.bill == ["pro 1100 100 0"] && log.credits == 250)
    }

    @Test func overageStaysWhenTheKeyGoesBackToThePlanThatHasUsedTheQuota() {
        log.edit(.plan("max"))
        log.take(1_000)
        log.edit(.plan("pro"))
        log.take(400)
        log.edit(.plan("max"))
        log.stream(500, as: 1)
        log.end(1, actual: 10)
        #expect(log.bill == ["pro 400 0 400", "max 1010 0 0"])
    }

    @Test(arguments: [1, 2]) func aWindowThatBecomesEmptyAfterItsResetRevivesNoEarlierOne(resets: Int) {
        log.take(60)
        log.wait(hour + 1)
        log.edit(.plan("pro"))
        log.edit(.reset)
        log.wait(day)
        log.stream(500, as: 1)
        log.edit(.reset)
        log.end(1, actual: 0)
        for _ in 1..<resets { log.edit(.reset) }
        log.take(1_300)
        #expect(log.bill == ["- 60 0 0", "pro 1300 0 300"])
    }

    @Test func aResetWhileTheRuleLacksItsPeriodKeepsTheRowsOfEndedWindows() {
        log.take(8)
        log.edit(.plan("pro"))
        log.take(3)
        log.wait(hour + 1)
        log.edit(.reset)
        log.take(2)
        log.edit(.plan("max"))
        log.follow([rule(quota(100, .duration(400 * day)))])
        log.edit(.reset)
        log.follow([shop()])
        log.take(5)
        #expect(log.bill == ["- 8 0 0", "pro 3 0 0", "max 5 0 0"])
    }

    @Test func aResetLeavesTheBillAlone() {
        log.take(90)
        log.wait(hour)
        log.edit(.reset)
        #expect(log.takeAll() == 100)
        #expect(log.bill == ["- 90 0 0", "- 100 0 0"])
    }

    @Test func aResetAtEachLoginMakesABoundedNumberOfRows() {
        log.snapshotInterval = 64
        for _ in 0..<300 {
            log.take(1)
            log.wait(second + 1)
            log.edit(.reset)
        }
        #expect(log.rows().count < 160 && log.rows().reduce(0) { $0 + $1.used } == 300)
    }

    @Test func aLoadOfSeveralRowsCanBeRepeated() {
        for _ in 0..<2 {
            log.edit(.used(0, per: nil), .plan("pro"), .used(800, per: nil), .plan("max"), .used(807, per: nil))
            #expect(log.bill == ["pro 800 0 0", "max 7 0 0"])
        }
    }

    @Test(arguments: [(nil, 100), (.thenSameWindow, 0)] as [(KeyRequest.Action?, UInt32)])
    func aTrialEndsWithANewWindow(choice: KeyRequest.Action?, free: UInt32) {
        let end: KeyRequest.Action = .until(.after(14 * day), then: nil)
        if let choice { log.edit(.plan("pro"), end, choice) } else { log.edit(.plan("pro"), end) }
        log.take(700)
        log.wait(15 * day)
        #expect(log.takeAll() == free)
        #expect(log.bill.first == "pro 700 0 0")
    }

    @Test func aPlanThatALeapHasEndedComesBackWithItsWindow() {
        log.edit(.plan("pro"), .until(.at(date(2, 1)), then: nil))
        log.take(700)
        log.leap(by: 40 * hour)
        log.take(5)
        log.leap(by: -40 * hour)
        log.apply([.setClock])
        #expect(log.state?.plan == "pro" && log.state?.planEnd?.until == date(2, 1))
        #expect(log.takeAll() == 795)
        log.wait(until: date(3, 1))
        #expect(log.bill == ["pro 1500 0 500"])
        #expect(log.state?.plan == nil)
    }

    @Test func aChargeCountsAlthoughItsRatesCannotOweIt() {
        let log = RateLog(shop(rate()), rule(rate(), name: "guard"))
        #expect(!log.charge(log.permit(50_000, rule: "guard")))
        #expect(log.charge(log.permit(50_000), log.permit(50_000, rule: "guard")) && log.charge(log.permit(7)))
        #expect(log.bill == ["- 50007 0 49907"])
        // The burst, and an hour of the rate.
        #expect(log.used() == 36_100 && log.used(rule: "guard") == 36_100)
    }

    @Test func theSwitchKeepsAWindowAndDividesItFromThenOn() {
        let log = RateLog(shop(), format: 14)
        log.take(60)
        log.edit(.plan("max"))
        #expect(log.bill == ["max 60 0 0"])
        log.use(format: 15)
        log.edit(.plan("pro"))
        log.take(7)
        #expect(log.bill == ["max 60 0 0", "pro 7 0 0"])
    }
}
