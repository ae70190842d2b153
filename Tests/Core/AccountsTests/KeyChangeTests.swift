import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct KeyChangeTests {
    private let plans = [
        try! Plan(name: "pro", quotas: [quota(100)]), try! Plan(name: "office", isUnlimited: true),
    ]

    @Test func aStoredPlanWinsAndEachPeriodKeepsItsOwnUsage() {
        var ledger = Ledger(rule(quota(10, .calendar(.day)), plans: plans))
        #expect(ledger.ask(20).admitted == 10)
        #expect(ledger.ask(5, plan: "office").admitted == 5)
        ledger.change(.plan("pro"))
        let answer = ledger.ask(200, plan: "office")
        #expect(answer.admitted == 100 && answer.isPlanStored && answer.plan == PlanID(name: "pro"))
        ledger.follow([rule(quota(120, .calendar(.day)))])
        #expect(ledger.ask(200).admitted == 110)
    }

    @Test func aRequestWithAnUnknownPlanChangesNothing() {
        var ledger = Ledger(rule(quota(10), plans: plans))
        let answer = ledger.change(.block(hour), .plan("gold"))
        #expect(answer == .refused("rule 'api' has no plan 'gold': its plans are office, pro"))
        #expect(ledger.ask().admitted == 1)
        let changes = ledger.table.pastChanges
        #expect(changes.isEmpty)
    }

    @Test func aGrantLastsForOneWindowAndHasALimit() {
        var ledger = Ledger(rule(quota(10, .calendar(.day))))
        ledger.change(.grant(5))
        #expect(ledger.ask(20).admitted == 15)
        #expect(ledger.change(.grant(Quota.maximumTokens)) != .done(nil))
        #expect(ledger.change(.grant(Quota.maximumTokens - 5)) == .done(nil))
        ledger.wait(day)
        #expect(ledger.ask(20).admitted == 10)
    }

    @Test func aRefusalLocksOutOnceAndAResetEndsThat() {
        var ledger = Ledger(rule(quota(2, .duration(60 * second)), blockFor: hour))
        #expect(ledger.ask(2).blockedUntil == 0)
        let until = ledger.ask().blockedUntil
        ledger.wait(hour - second)
        let late = ledger.ask()
        #expect(late.result == .refused(by: .block) && late.blockedUntil == until)
        ledger.wait(2 * second)
        #expect(ledger.ask(3).admitted == 2)
        ledger.change(.reset)
        #expect(ledger.ask(2).admitted == 2)
    }

    @Test func aShadowRuleLocksNobodyOut() {
        var shadow = rule(quota(1), blockFor: hour)
        shadow.shadow = true
        var ledger = Ledger(shadow)
        #expect(ledger.ask(2).admitted == 1)
        ledger.follow([rule(quota(5), blockFor: hour)])
        #expect(ledger.ask().admitted == 1)
    }

    @Test func tokensThatAreLentLockNobodyOut() {
        var ledger = Ledger(rule(quota(81), blockFor: hour))
        let loan = ledger.ask(want: 10)
        #expect(ledger.ask(80).blockedUntil == 0)
        ledger.putBack(10, of: loan)
        #expect(ledger.ask(10).admitted == 10)
    }

    @Test(.slow) func theHistoryIsBounded() {
        var ledger = Ledger(rule(quota(10), plans: plans))
        let many = (0..<100).map { KeyRequest.Item(key: [UInt8($0)], action: .plan("pro")) }
        _ = ledger.apply(.change(KeyRequest(rule: "api", items: many), by: .unknown))
        let first = ledger.table.pastChanges
        #expect(first.map(\.others) == [99])
        for i in 0...2 * PastKeyChange.maximumCount { ledger.change(.reset, key: "\(i)") }
        let last = ledger.table.pastChanges
        #expect(
            last.count == PastKeyChange.maximumCount + 1 && last.last == first[0] && last[0].key == Array("8192".utf8))
        #expect(last[0].origin.author == "support")
    }

    @Test func aFloodLeavesRoomForOtherRulesUntilItsWindowsAreOver() {
        var ledger = Ledger(rule(quota(1, .aligned(hour))), rule(quota(1), name: "other"))
        var keys = 0
        while ledger.hasRoom(among: 2_700) {
            ledger.take(1, key: "\(keys)")
            keys += 1
        }
        let hasRoom = ledger.hasRoom(under: "other", among: 2_700)
        // A key takes two places, and might take three. All share one shape and one bill.
        #expect(keys == 1_136 && hasRoom)
        var (new, known) = (ledger.request(key: "new"), ledger.request(cost: 0, key: "0"))
        (new.mayOpen, known.mayOpen) = (false, false)
        let answers = [new, known].map { ledger.table.ruling(on: $0, at: ledger.table.clock, drift: .standard).answer }
        #expect(answers[0].result == .refused(by: .room) && answers[1].windows[0].used == 1)
        ledger.wait(3 * hour)
        ledger.ask()
        let counters = ledger.table.counts.counters
        #expect(counters == 1)
    }
}
