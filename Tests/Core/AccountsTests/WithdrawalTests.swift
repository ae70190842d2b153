import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct WithdrawalTests {
    private let log = RateLog(rule(rate(), quota(100)).journaling())

    /// A proxy's call, a client's, and those with a key of their caller's choice.
    private static let callers: [Invoked] = [
        Invoked(attempt: nil, isAutomatic: true), Invoked(isAutomatic: true), Invoked(attempt: nil), Invoked(),
    ]

    private func attempts(of call: Invoked = Invoked(), _ serials: UInt32...) -> [Invoked] {
        serials.map { serial in
            var attempt: Invoked = call
            attempt.serial = serial
            return attempt
        }
    }

    private func withdraw(_ call: Invoked, reserves: Bool = false) {
        log.apply([.withdraw(Withdrawal(of: reserves ? log.reservation(call) : log.acquisition(call))!)])
    }

    @Test(arguments: callers)
    func theOnlyAttemptLeavesTheBillAndNoTrace(call: Invoked) {
        let all: [Invoked] = attempts(of: call, 7, 8)
        log.acquire(all[0])
        withdraw(all[0])
        #expect(log.billed() == 0 && log.used() >= 29 && log.ledger.table.used.ids == 0)
        #expect(log.acquire(all[1]).result == .admitted)
        withdraw(all[0])
        #expect(log.billed() == 30 && log.lines == ["call 30 30 0 0", "undo -30 0 0 0", "call 30 30 0 0"])
    }

    @Test(arguments: callers, [[0, 1, 2], [2, 1, 0], [1, 0, 2]])
    func onlyTheLastWithdrawalTakesItBack(call: Invoked, order: [Int]) {
        let all: [Invoked] = attempts(of: call, 7, 8, 9, 10)
        for attempt in all[..<3] { log.acquire(attempt) }
        // One attempt has never reached the log, and two are withdrawn twice.
        for i in [3] + order[..<2] + order[..<2] { withdraw(all[i]) }
        #expect(log.billed() == 30)
        withdraw(all[order[2]])
        #expect(log.billed() == 0 && log.ledger.table.used.ids == 0)
    }

    @Test(arguments: [[7, 0], [0, 7]] as [[UInt32]])
    func anAttemptWithoutANumberKeepsItForGood(serials: [UInt32]) {
        for serial in serials { log.acquire(Invoked(serial: serial)) }
        withdraw(Invoked(serial: 7))
        #expect(log.billed() == 30)
    }

    @Test(arguments: [Attempts.maximumReplays, Attempts.maximumReplays + 1])
    func tooManyReplaysKeepIt(replays: Int) {
        let all: [Invoked] = (0...replays).map { Invoked(serial: UInt32($0 + 1)) }
        for attempt in all { log.acquire(attempt) }
        for attempt in all { withdraw(attempt) }
        #expect(log.billed() == (replays > Attempts.maximumReplays ? 30 : 0))
    }

    @Test func aWithdrawnInvocationIsAStrangerToTheNextCall() {
        let both: [Invoked] = [Invoked(serial: 7), Invoked(attempt: 2, serial: 8)]
        for attempt in both { log.acquire(attempt) }
        for attempt in both { withdraw(attempt) }
        log.acquire(Invoked(attempt: 3, serial: 9))
        #expect(log.acquire(Invoked(attempt: 2, serial: 10)).result == .replayed)
        #expect(log.undo(Invoked(attempt: 3)) == .replayed && log.billed() == 30)
    }

    @Test func itDoesNotReachTheCallThatHasItsIDAfterAnUndo() {
        for attempt in attempts(7, 8) { log.acquire(attempt) }
        #expect(log.undo() == .undone)
        let next = Invoked(attempt: 2, serial: 9)
        log.acquire(next)
        for attempt in attempts(7, 8) { withdraw(attempt) }
        #expect(log.billed() == 30 && log.acquire().result == .conflict)
        withdraw(next)
        #expect(log.billed() == 0)
    }

    @Test func aCallWithoutAnInvocationStillCannotBeUndone() {
        log.acquire(Invoked(attempt: nil, serial: 7))
        #expect(log.undo() == .replayed && log.billed() == 30)
    }

    @Test func creditsComeBackUnderAllKeys() {
        log.edit(.credit(50))
        log.take(90)
        log.wait(10 * second)
        let call = Invoked(keys: ["k", "team", "k"], isAutomatic: true, serial: 7)
        #expect(log.acquire(call).result == .admitted && log.state?.terms.credits == 0)
        withdraw(call)
        #expect(log.billed() == 90 && log.state?.terms.credits == 50 && log.ledger.table.used.ids == 0)
    }

    @Test(arguments: [0, 2 * 60 * second])
    func aReservationEndsWithNothingAndItsRepeatReservesAnew(after wait: Int64) {
        let all: [Invoked] = attempts(7, 8)
        log.reserve(all[0])
        log.wait(wait)
        withdraw(all[0], reserves: true)
        #expect(log.billed() == 0 && log.ledger.table.holds.count == 0)
        // An embedded client repeats the reservation's own id, too.
        #expect(log.reserve(all[1]).result == .admitted)
        log.end(1, actual: 12)
        #expect(log.billed() == 12)
    }

    @Test func aCallThatIsOnNoBillKeepsItsIDForItsRepeat() {
        log.follow([try! Rule(name: "api", limit: rate(1, burst: 30))])
        let all: [Invoked] = attempts(7, 8)
        log.acquire(all[0])
        withdraw(all[0])
        #expect(log.acquire(all[1]).result == .replayed)
    }

    @Test(arguments: [hour - second, hour + 2 * second])
    func itWorksForAnHour(after wait: Int64) {
        log.acquire(Invoked(serial: 7))
        log.wait(wait)
        withdraw(Invoked(serial: 7))
        #expect(log.billed() == (wait < hour ? 0 : 30))
    }

    @Test(arguments: [15, 16])
    func attemptsHaveNumbersFromFormat16On(format: Int) throws {
        log.use(format: format)
        var batcher = AccountBatcher(process: Ledger.process)
        let room = AccountBudget.Amounts(places: 1_000, ids: 1_000, buckets: 1_000)
        let context = AccountBatcher.Context(room: room, drift: .standard, isCurrent: true)
        let now = ClockTime(ns: 0)
        _ = batcher.submit(
            log.acquisition(Invoked(serial: 7)), for: .nobody, table: log.ledger.table, context: context, now: now)
        let sent: AccountOperation = try #require(batcher.flush(applied: 1, now: now, isTick: true).first).operations[0]
        #expect((Withdrawal(of: sent) != nil) == (format == 16))
        #expect(batcher.leftovers(applied: 1).count == (format == 16 ? 1 : 0))
    }
}
