import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// A reservation of 30 tokens, which lasts a minute, is renewed.
struct RenewalTests {
    private let log = RateLog(shop().journaling())

    private var isOpen: Bool {
        log.apply([.readClock])
        return log.ledger.table.holds.contains(1)
    }

    /// Returns the seconds that the reservation has left, rounded; nil if it is not open.
    @discardableResult
    private func renew(after seconds: Int64) -> Int64? {
        log.wait(seconds * second)
        guard case .renewed(let left) = log.apply([.renew(reservation: 1)])[0] else { return nil }
        return (left + second / 2) / second
    }

    @Test(arguments: [true, false]) func itExpiresAMinuteAfterItsLastRenewal(billsProgress: Bool) {
        log.reserve(billsProgress: billsProgress)
        #expect([50, 50, 1].map(renew) == [60, 60, 60])
        log.wait(59 * second)
        #expect(isOpen && log.billed() == 30 && log.lines.count == 1)
        log.wait(2 * second)
        #expect(!isOpen && log.billed() == (billsProgress ? 0 : 30))
    }

    @Test func itLastsAnHourAtMost() {
        log.reserve()
        for _ in 0..<70 { #expect(renew(after: 50) == 60) }
        #expect([50, 40, 11].map(renew) == [50, 10, nil])
    }

    @Test func aLongerLifeStays() {
        var part = Reserved.Part(account: log.ledger.account("k"), rule: 0, cost: 0)
        part.time = 1
        let reserved = Reserved(id: 1, life: 7_200 * second, caller: 0, cost: 0, parts: [part])
        log.apply([.call(LoggedCall([], reserving: reserved))])
        #expect([10, 7_180].map(renew) == [7_190, 10])
    }

    @Test func oneThatHasEndedSaysHow() {
        log.reserve(billsProgress: true)
        log.reserve(Invoked(id: "other"), as: 2)
        log.progress(.all(7))
        log.end(2, actual: 1)
        log.wait(61 * second)
        #expect(
            log.apply([1, 2, 3].map { .renew(reservation: $0) }) == [
                .notEnded(.expired(billed: [7])), .notEnded(.notOpen(.settled)), .notEnded(.notOpen(nil)),
            ])
        #expect(log.billed() == 8)
    }

    @Test func itCanBeCommittedOrUndone() {
        log.reserve()
        log.reserve(Invoked(id: "other"), as: 2)
        log.wait(50 * second)
        log.apply([.renew(reservation: 1), .renew(reservation: 2)])
        log.wait(50 * second)
        log.end(2, actual: 12)
        #expect(log.undo() == .undone && log.bill == ["- 12 0 0"])
    }

    @Test(arguments: [15, 16]) func itIsProposedOnlyOnceAllNodesCanReadIt(format: Int) {
        log.use(format: format)
        var batcher = AccountBatcher(process: Ledger.process)
        let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: true)
        let outcome: AccountOutcome? = batcher.submit(
            .renew(reservation: 1), for: .nobody, table: log.ledger.table, context: context, now: ClockTime(ns: 0))
        #expect(outcome == (format == 15 ? .answer(AccountAnswer(.undecided(.notUpgraded))) : nil))
        #expect(batcher.pendingRecords == (format == 15 ? 0 : 1))
    }

    /// A replica from a snapshot knows only the new deadline, and must come to the same order.
    @Test func reservationsExpireInTheOrderOfTheirLastDeadlines() {
        var table = ReservationTable<Reserved>()
        for id: UInt64 in [1, 2] {
            let reserved = Reserved(id: id, life: 1, caller: 0, cost: 1, parts: [])
            #expect(table.add(reserved.entry(until: Int64(id)), as: id) == true)
        }
        table.postpone(1, until: 3)
        #expect(table.takeExpired(at: 9).map(\.value.id) == [2, 1])
    }
}
