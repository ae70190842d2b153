import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct ErasingTests {
    private let log = RateLog(rule(rate(), quota(100), plans: shopPlans).keeping(by: .day, notifyAt: [50]))

    @Test(arguments: ["ann@example.com", String(repeating: "a long name ", count: 30)])
    func nothingOfTheKeyIsLeft(key: String) {
        log.take(50)
        log.edit(.plan("trial"), .until(.after(365 * day), then: "pro"), .credit(9), .startDay(5), key: key)
        for _ in 0..<3 {
            log.wait(31 * day)
            log.ask(log.permit(15, key: key))
        }
        log.edit(.refund(1), key: key)
        log.edit(.reset, key: key)
        log.edit(.block(day), key: key)
        let name: [UInt8] = Array(key.utf8.prefix(15))
        #expect(log.ledger.bytes.contains(name))
        #expect(log.edit(.erase, key: key) == .done(nil))
        #expect(!log.ledger.bytes.contains(name) && log.page().names == ["k"] && log.shares == [50])
        let changes: [PastKeyChange] = log.ledger.table.pastChanges
        #expect(changes.contains { $0.action == .erase } && changes.allSatisfy(\.key.isEmpty))

        #expect(log.ask(log.permit(100, key: key)).admitted == 1 && log.shares == [50, 50])
        #expect(log.rows(key: key).map(\.used) == [100, 100] && log.page(key: key).keys[0].state.terms == KeyTerms())
        log.wait(365 * day)
        #expect(log.ask(log.permit(0, key: key)).plan == .none)
    }

    @Test func whatWasOpenDoesNotGoToANewKeyOfTheSameName() {
        let loan: AccountAnswer = log.take(10, want: 5)
        log.edit(.quotas([quota(15)]), .credit(200))
        log.call([log.permit(70)], reserving: 1)
        let turn: AccountAnswer = log.take(30, within: 10 * second)
        #expect(loan.lent == 5 && turn.wait ?? 0 > 0)
        log.edit(.erase)
        log.edit(.credit(1))
        log.take(40)
        log.endLoan(of: loan, unspent: 5)
        log.end(1, actual: 0)
        log.giveUp(turn)
        #expect(log.billed() == 40 && log.used() == 40 && log.state?.terms.credits == 1)
    }

    @Test func aRepeatOfAnEarlierCallDoesNotBringTheNameBack() {
        log.call([log.permit(5)], id: "a")
        log.edit(.erase)
        #expect(log.call([log.permit(5)], id: "a")[0].result == .replayed && log.state == nil)
    }

    @Test func aKeyOfADeletedRuleIsErased() {
        log.edit(.credit(9), key: "ann@example.com")
        log.ask(log.permit(60, key: "ann@example.com"))
        let rules: [Rule] = log.ledger.rules
        log.follow([])
        #expect(log.edit(.erase, key: "ann@example.com") == .done(nil) && log.edit(.reset) == .noSuchRule)
        #expect(!log.ledger.bytes.contains(Array("ann@".utf8)))
        log.follow(rules)
        #expect(log.ask(log.permit(0, key: "ann@example.com")).windows[0].used == 0)
        let unknown = KeyRequest(rule: "other", key: [1], action: .erase)
        #expect(log.apply([.change(unknown, by: .unknown)]) == [.changed(.noSuchRule)])
    }

    @Test func aPeriodThatTheRuleHasLostIsErasedToo() {
        let earlier: Rule = rule(quota(10, .duration(14 * day)))
        log.follow([earlier])
        log.take(9)
        log.follow([rule(quota(10))])
        log.edit(.erase)
        log.follow([earlier])
        #expect(log.takeAll() == 10 && log.rows().map(\.used) == [10])
    }

    @Test func whatAnOpenReservationUsesBeyondItselfDoesNotBringTheNameBack() {
        log.call([log.permit(10), log.permit(10, key: "team")], reserving: 1)
        log.edit(.erase)
        var charges: [AccountRequest] = [log.permit(4), log.permit(4, key: "team")]
        for i in charges.indices { charges[i].purpose = .charge }
        #expect(log.call(charges).map(\.admitted) == [1, 1])
        guard case .ended(let ended?) = log.apply([.end(reservation: 1, actual: .each([14, 14]))])[0] else {
            Issue.record("the reservation has not ended")
            return
        }
        #expect(ended.results.map(\.tokens) == [14, 10])
        #expect(log.page().names == ["team"] && log.rows(key: "team").map(\.used) == [14, 14])
        #expect(log.ask(charges[0]).counted == 4)
    }

    @Test func aRefundDoesNotWriteTheNameIntoTheHistory() {
        log.take(5)
        log.edit(.erase)
        #expect(log.edit(.refund(5)) == .refunded(0, isReplayed: false))
        let names: [[UInt8]] = log.ledger.table.pastChanges.map(\.key)
        #expect(names == [[]])
    }

    @Test func inFormat13ForgottenChangesDoNotReturnToTheHistory() {
        let log = RateLog(rule(quota(100), plans: shopPlans), format: 13)
        log.edit(.plan("pro"), key: "old")
        let change: AccountOperation = .change(KeyRequest(rule: "api", key: [107], action: .plan("pro")), by: .unknown)
        log.apply(Array(repeating: change, count: PastKeyChange.maximumCount))
        log.edit(.erase)
        let count: Int = log.ledger.table.pastChanges.count
        #expect(count == 1)
    }
}
