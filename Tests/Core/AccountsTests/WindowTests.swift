import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct WindowTests {
    @Test func aWindowAdmitsItsTokensAndTheNextOneShowsThem() {
        var ledger = Ledger(rule(quota(10)))
        #expect(ledger.ask(4, cost: 3).admitted == 3)
        #expect(ledger.ask(2).admitted == 1)
        ledger.wait(31 * day - second)
        #expect(ledger.ask().admitted == 0)
        ledger.wait(second)
        let february = ledger.ask(20)
        #expect(february.admitted == 10 && february.windows[0].previousUsed == 10)
        #expect(february.windows[0].end == newYear + 59 * day)
        ledger.wait(60 * day)
        #expect(ledger.look()[0].previousUsed == 0)
    }

    @Test func aDurationBeginsWithTheFirstAdmission() {
        var ledger = Ledger(rule(quota(2, .duration(hour))))
        #expect(ledger.look()[0].end == 0)
        ledger.wait(day + 7 * second)
        #expect(ledger.ask(3).admitted == 2)
        ledger.wait(hour - second)
        #expect(ledger.ask().admitted == 0)
        ledger.wait(2 * second)
        #expect(ledger.ask(3).admitted == 2)
    }

    @Test(arguments: [-5, 1] as [Int64])
    func inFormat11AnotherTimeZoneMovesTheEnd(hoursEast: Int64) throws {
        var ledger = Ledger(rule(quota(5)))
        ledger.use(format: 11)
        #expect(ledger.ask(9).admitted == 5)
        let zone = try TimeZoneRules(name: "Other", offset: Int32(hoursEast * 3_600), changes: [])
        ledger.follow([rule(quota(5, .calendar(.month, zone: zone)))])
        ledger.wait(31 * day - hoursEast * hour - second)
        #expect(ledger.ask().admitted == 0)
        ledger.wait(2 * second)
        #expect(ledger.ask(9).admitted == 5)
        ledger.wait(day)
        #expect(ledger.ask().admitted == 0)
    }

    @Test func severalQuotasCountAllOrNothing() {
        var ledger = Ledger(rule(quota(5, .calendar(.day)), quota(8)))
        #expect(ledger.ask(9).admitted == 5)
        ledger.wait(day)
        #expect(ledger.ask(9).admitted == 3)
        #expect(ledger.look().map(\.used) == [3, 8])
    }

    @Test(arguments: [true, false])
    func wallClocksThatGoBackOpenNoWindowTwiceAndStopNone(knowsCalls: Bool) {
        var ledger = Ledger(rule(quota(1, .calendar(.hour))))
        ledger.use(format: knowsCalls ? 14 : 11)
        #expect(ledger.ask().admitted == 1)
        ledger.wall += hour
        #expect(ledger.ask().admitted == 1)
        ledger.wall -= 10 * day
        #expect(ledger.ask().admitted == 0)
        // In log format 11, the clock ran a tenth slower.
        ledger.wait(knowsCalls ? hour - second : hour)
        #expect(ledger.ask().admitted == 0)
        ledger.wait(knowsCalls ? 2 * second : hour / 8)
        #expect(ledger.ask().admitted == 1)
    }

    @Test func anAllowanceIsSmallAndEndsBeforeItsWindow() {
        var ledger = Ledger(rule(quota(801, .aligned(second))))
        let first = ledger.ask(want: 1_000)
        #expect(first.lent == 100 && first.life == AccountAnswer.maximumLife)
        ledger.wait(second / 2)
        let late = ledger.ask(want: 10)
        #expect(late.lent == 10 && late.life < second / 2 && late.borrowed > 0)
        ledger.wait(second / 2 - 30_000_000)
        #expect(ledger.ask(want: 10).lent == 0)
        ledger.wait(30_000_000)
        #expect(ledger.ask().admitted == 1)
    }

    @Test func anAnswerCountsTheAllowancesThatAreOut() {
        var ledger = Ledger(rule(quota(1_000)))
        let (spent, _) = (ledger.ask(want: 10), ledger.ask(want: 7))
        #expect(ledger.ask().borrowed == 17)
        ledger.putBack(0, of: spent)
        #expect(ledger.ask().borrowed == 7)
        ledger.wait(second)
        #expect(ledger.ask(want: 3).borrowed == 7)
        // The holder of the 7 has died.
        ledger.wait(second / 2)
        #expect(ledger.ask().borrowed == 3)
    }

    /// Otherwise the replicas would differ in which refusals they count.
    @Test func aSnapshotHasTheLoansAndTheCallsThatWait() throws {
        var ledger = Ledger(rule(quota(10_000)))
        var request = ledger.named(3, id: "a")
        request.wait = 60 * second
        _ = (ledger.apply(.request(request)), ledger.ask(want: 10))
        try ledger.restart()
        #expect(ledger.ask().borrowed == 13)
        ledger.wait(59 * second)
        #expect(ledger.ask().borrowed == 3)
        ledger.wait(2 * second)
        #expect(ledger.ask().borrowed == 0)
    }

    @Test func inFormat13TooManyLoansMayHaveAnySize() {
        var ledger = Ledger(rule(quota(10_000)))
        ledger.use(format: 13)
        for _ in 0..<64 { _ = ledger.ask(want: 10) }
        ledger.wait(second)
        #expect(ledger.ask(want: 3).lent == 3 && ledger.ask().borrowed == .max)
        ledger.wait(second / 2)
        #expect(ledger.ask().borrowed == 3)
    }

    @Test(arguments: [0, 1, 300, Int64.max - 1, Int64.max])
    func aClientHearsWhatIsBorrowed(borrowed: Int64) throws {
        var (answer, writer) = (AccountAnswer(.refused(by: .block)), ByteWriter())
        (answer.borrowed, answer.counters) = (borrowed, borrowed % 2 == 0 ? [] : [5, .max])
        answer.lastTurn = borrowed % 7
        writer.write(answer)
        var reader = ByteReader(writer.bytes)
        #expect(try reader.readAccountAnswer() == answer)
    }

    @Test func aJumpOfTheClocksWaitsForTheAllowances() {
        var ledger = Ledger(rule(quota(100, .calendar(.day))))
        #expect(ledger.ask(want: 10).lent == 10)
        ledger.wall += 400 * day
        #expect(ledger.ask().result == .postponed)
        ledger.wait(AccountAnswer.maximumLife - 1_000)
        #expect(ledger.ask().result == .postponed)
        ledger.wait(second / 100)
        #expect(ledger.ask(101).admitted == 100)
    }

    @Test func tokensGoBackOnlyToTheirOwnWindow() {
        var ledger = Ledger(rule(quota(100, .calendar(.day))))
        let first = ledger.ask(cost: 50)
        ledger.putBack(10, of: first)
        #expect(ledger.look()[0].used == 40)
        ledger.wait(day)
        let next = ledger.ask(cost: 30)
        ledger.putBack(5, of: first)
        #expect(ledger.look().map { [$0.used, $0.previousUsed] } == [[30, 35]])
        ledger.change(.reset)
        ledger.ask(cost: 20)
        ledger.putBack(25, of: next)
        #expect(ledger.look().map { [$0.used, $0.previousUsed] } == [[20, 5]])
    }

    @Test func aChargeMayExceedTheQuotaUntilTheWindowEnds() {
        var ledger = Ledger(rule(quota(10, .calendar(.day))))
        ledger.ask(cost: 25, purpose: .charge)
        #expect(ledger.ask().admitted == 0 && ledger.look()[0].used == 25)
        ledger.wait(day)
        #expect(ledger.ask(11).admitted == 10)
    }

    @Test func aCallersWindowKeepsItsCountUnderOtherNumbers() throws {
        var ledger = Ledger()
        let (small, large) = (
            try CallerWindow(tokens: 3, end: .after(hour)), try CallerWindow(tokens: 5, end: .after(day))
        )
        #expect(ledger.ask(9, window: small).admitted == 3)
        let second = ledger.ask(9, window: large)
        #expect(second.admitted == 2 && second.windows[0].end - newYear < hour + 1_000)
        #expect(ledger.ask(cost: 0, purpose: .reset, window: small).windows[0].used == 5)
        #expect(ledger.ask(9, window: small).admitted == 3)
    }

    @Test func refusalsCountOnlyWhereTheQuotaSaysSo() throws {
        var ledger = Ledger()
        let window = try CallerWindow(tokens: 10, end: .aligned(hour), options: .countsRefused)
        ledger.ask(cost: 6, window: window)
        var reservation = ledger.request(cost: 6, window: window)
        reservation.mayDrain = false
        _ = ledger.apply(.request(reservation))
        #expect(ledger.ask(cost: 6, window: window).windows[0].used == 6)
        #expect(ledger.ask(window: window).admitted == 0)
    }

    @Test(.slow) func aReplicaFromASnapshotDecidesTheSame() throws {
        let rules = rule(
            quota(20, .aligned(3 * second)), quota(60, .duration(20 * second)),
            plans: [try Plan(name: "pro", quotas: [quota(40, .calendar(.minute))])], blockFor: 2 * second)
        var one = Ledger(rules)
        var other = Ledger(rules)
        var random = SplitMix64(seed: 1)
        var admitted: UInt32 = 0
        for step in 0..<2_000 {
            let (key, pause) = (
                "k\(random.next(below: 20))", Int64(random.next(below: 100) == 0 ? 90_000 : 40) * 1_000_000
            )
            let actions: [KeyRequest.Action] = [.reset, .plan("pro"), .plan(nil), .grant(5), .block(second)]
            let operation: AccountOperation =
                random.next(below: 10) > 0
                ? .request(one.request(UInt32(random.next(below: 12)), key: key, want: Int64(random.next(below: 3))))
                : .change(KeyRequest(rule: "api", key: Array(key.utf8), action: actions[step % 5]), by: .unknown)
            one.wait(pause)
            other.wait(pause)
            let outcomes = (one.apply(operation), other.apply(operation))
            try #require(outcomes.0 == outcomes.1, "step \(step)")
            if case .answer(let answer) = outcomes.0 { admitted += answer.admitted }
            if step % 50 == 0 { try other.restart() }
        }
        let bytes = (one.bytes, other.bytes)
        #expect(bytes.0 == bytes.1 && admitted > 2_000)
    }
}
