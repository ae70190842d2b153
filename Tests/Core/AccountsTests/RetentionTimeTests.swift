import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The nodes reboot with a wrong year, and an operator sets the clock right.
struct RetentionTimeTests {
    private let log = RateLog(rule(quota(100)).keeping(3))

    private func useFourMonths() {
        for month in 1...4 {
            log.wait(until: date(10, month))
            log.take(Int64(10 * month))
        }
    }

    private func rebootWithAWrongYear(meanwhile: () -> Void = {}) {
        log.leap(by: 365 * day)
        log.sweep()
        meanwhile()
        log.wait(3 * second)
        log.leap(by: -365 * day)
        log.apply([.setClock])
        log.sweep()
    }

    @Test func aSilentKeyKeepsAllItsMonths() {
        useFourMonths()
        let before: [WindowUsage] = log.rows()
        rebootWithAWrongYear { #expect(log.ledger.table.clock.retentionTime / second == date(10, 4) / second) }
        #expect(log.rows() == before && before.map(\.used) == [10, 20, 30, 40])
        #expect(log.page(.since(date(1, 2))).missingUntil == nil && log.takeAll() == 60)
    }

    @Test func callsInTheWrongYearJoinTheirMonth() {
        useFourMonths()
        log.edit(.grant(7))
        rebootWithAWrongYear { log.take(5) }
        #expect(log.rows().map(\.used) == [10, 20, 30, 45] && log.rows().last?.start == date(1, 4))
        #expect(log.page(.previous).keys.flatMap(\.usage).map(\.used) == [30] && log.takeAll() == 62)
    }

    @Test func aWindowOfADurationKeepsItsDates() {
        let period: Period = .duration(14 * day)
        log.follow([rule(quota(100, period))])
        log.take(9)
        let before: [WindowUsage] = log.rows()
        rebootWithAWrongYear()
        #expect(log.rows() == before && log.takeAll() == 91)
    }

    @Test func afterARealOutageUsageExpiresAtTwiceTheSpeed() {
        log.take(9)
        log.leap(by: 200 * day)
        log.apply([])
        log.wait(61 * day)
        #expect(log.rows().count == 1)
        log.wait(2 * day)
        #expect(log.rows().isEmpty)
    }

    @Test func anOperatorConfirmsALeap() {
        log.take(9)
        log.leap(by: 200 * day)
        log.apply([])
        log.apply([.setClock])
        #expect(log.rows().isEmpty)
    }

    @Test func aCallersWindowExpiresByTheClock() throws {
        log.leap(by: day)
        log.apply([.request(log.ledger.request(window: try CallerWindow(tokens: 5, end: .after(second), options: [])))])
        log.wait(5 * second)
        log.sweep()
        let counters: Int = log.ledger.table.counts.counters
        #expect(counters == 0)
    }

    @Test func noUsageIsMissingFromBeforeTheClusterBegan() {
        log.take(9)
        #expect(log.page(.since(0)).missingUntil == nil)
        log.wait(130 * day)
        #expect(log.page(.since(0)).missingUntil != nil)
    }
}
