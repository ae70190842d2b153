import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct PlanEndTests {
    private let log = RateLog(rule(quota(100), plans: shopPlans))

    @Test func aFreeTrialEndsByItself() {
        log.edit(.plan("trial"), .until(.after(14 * day), then: nil))
        #expect(log.takeAll() == 20 && log.state?.planEnd.map { $0.until / second } == date(15, 1) / second)
        log.wait(14 * day - second)
        #expect(log.takeAll() == 0)
        log.wait(2 * second)
        let onTrial: () -> Int = { log.ledger.table.keyCount(onPlan: "trial", ofRule: "api") }
        #expect(log.takeAll() == 100 && log.state?.planEnd == nil && log.state?.isPlanStored == false && onTrial() == 0)
    }

    @Test func aDowngradeAtTheWindowsEndLeavesItsRowAlone() {
        log.edit(.plan("pro"))
        log.take(500)
        log.edit(.until(.windowEnd, then: "trial"))
        #expect(log.state?.planEnd == PlanEnd(until: date(1, 2), then: "trial") && log.state?.plan == "pro")
        log.wait(until: date(1, 2))
        #expect(log.takeAll() == 20 && log.rows().map(\.plan) == ["pro", "trial"])
    }

    @Test(arguments: [-5, 0, 9] as [Int64])
    func aDateBeginsInTheKeysTimeZone(hours: Int64) throws {
        let zone = try TimeZoneRules(name: "Test/Zone", offset: Int32(hours * 3_600), changes: [])
        log.edit(.plan("pro"), .timeZone(zone), .until(.date(date(1, 2)), then: "trial"))
        log.take(500)
        #expect(log.state?.planEnd?.until == date(1, 2) - hours * hour)
        log.wait(until: date(2, 2))
        #expect(log.rows().map(\.plan) == ["pro"])
    }

    @Test func theRowOfASilentKeyHasThePlanThatHasCountedIt() {
        log.edit(.plan("trial"), .until(.at(date(15, 1)), then: "pro"))
        log.take(5)
        log.wait(until: date(20, 3))
        #expect(log.rows().map(\.plan) == ["trial"] && log.rows().map(\.limit) == [20])
    }

    @Test func aNodeSeesTheEndBeforeAnyBatch() {
        log.edit(.plan("pro"), .until(.after(day), then: "trial"))
        var clock: ClusterClock = log.ledger.table.clock
        clock.time += day
        let answer: AccountAnswer = log.ledger.table.ruling(on: log.permit(0), at: clock, drift: .standard).answer
        #expect(answer.plan == PlanID(name: "trial") && answer.windows[0].limit == 20)
    }

    @Test func noAnswerAndNoPrecedentOutlivesThePlan() {
        log.edit(.plan("pro"), .until(.at(date(2, 1)), then: "trial"), .thenSameWindow)
        log.take(30)
        let follows: () -> Bool = {
            log.ledger.shortWay(for: log.permit(1)) != nil
        }
        #expect(follows())
        log.wait(day - second / 2)
        #expect(log.take(1).life < second / 2 && log.take(1, want: 10).life < second / 2)
        log.wait(second / 2)
        #expect(log.take(1).admitted == 0)
    }

    @Test func theRateChangesAtTheEndAndNotAtTheNextCall() {
        let slow: Limit = try! Limit(tokens: 1, per: hour, burst: 100)
        let log = RateLog(
            rule(try! Limit(tokens: 10, per: hour, burst: 100), plans: [try! Plan(name: "slow", limit: slow)]))
        log.edit(.until(.after(2 * hour), then: "slow"))
        log.take(100)
        log.wait(7 * hour + 60 * second)
        #expect(log.takeAll() == 25)
    }

    @Test func manyEndsAtOnceTakeSeveralBatches() {
        let actions: [KeyRequest.Action] = [.plan("pro"), .until(.at(date(2, 1)), then: "trial")]
        let items: [KeyRequest.Item] = (0..<5_000).flatMap { i in
            actions.map { KeyRequest.Item(key: Array("\(i)".utf8), action: $0) }
        }
        log.apply([.change(KeyRequest(rule: "api", items: items), by: .unknown)])
        log.wait(2 * day)
        let answers: [AccountOutcome] = log.apply((0..<50).map { .request(log.permit(21, key: "\($0)")) })
        var left: [Int] = [log.ledger.table.keyCount(onPlan: "pro", ofRule: "api")]
        log.apply([])
        left.append(log.ledger.table.keyCount(onPlan: "pro", ofRule: "api"))
        #expect(answers.allSatisfy { $0.answer.admitted == 0 } && left[0] > 0 && left[1] == 0)
    }

    @Test(arguments: [.plan("pro"), .until(nil, then: nil)] as [KeyRequest.Action])
    func aLaterChangeCancelsTheEnd(action: KeyRequest.Action) {
        log.edit(.plan("pro"), .until(.after(day), then: "trial"))
        log.edit(action)
        log.wait(2 * day)
        #expect(log.state?.plan == "pro" && log.state?.planEnd == nil)
    }

    @Test func badEndsChangeNothing() {
        log.follow([rule(quota(100), plans: shopPlans + [try! Plan(name: "all", isUnlimited: true)])])
        #expect(log.edit(.plan("pro"), .until(.at(newYear - 1), then: nil)) == .refused(KeyRequest.endInThePast))
        #expect(log.edit(.plan("pro"), .until(.after(day), then: "gold")).isRefused)
        #expect(log.edit(.plan("all"), .until(.windowEnd, then: "pro")).isRefused)
        #expect(log.state == nil)
    }

    @Test func aDurationKeepsItsRestWhenTheClockIsSetAndADateStays() {
        var ledger = Ledger(rule(quota(100), plans: shopPlans))
        ledger.change(.until(.after(10 * day), then: "pro"), key: "lasting")
        ledger.change(.until(.at(date(11, 1)), then: "pro"), key: "dated")
        ledger.wall -= 3 * day
        _ = ledger.apply(.setClock)
        let ends: [Int64?] = ["lasting", "dated"].map {
            ledger.table.account(of: Array($0.utf8), rule: "api").planEnd?.end.until
        }
        #expect(ends.map { ($0! + second / 2) / second } == [date(8, 1) / second, date(11, 1) / second])
    }

    @Test func aTrialCanEndIntoANewWindow() {
        let log = RateLog(rule(quota(100), plans: shopPlans))
        #expect(log.edit(.plan("trial"), .until(.at(date(15, 1)), then: "pro"), .thenNewWindow) == .done(nil))
        log.take(20)
        log.wait(until: date(20, 1))
        log.take(7)
        let rows: [WindowUsage] = log.rows()
        #expect(
            rows.map(\.used) == [20, 7] && rows.map(\.plan) == ["trial", "pro"] && rows.map(\.limit) == [20, 1_000])
        #expect(rows[0].end == date(15, 1) && rows[1].start == date(15, 1))
    }
}
