import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The export of the windows that have ended in the last period.
struct LastPeriodTests {
    private func previous(_ log: RateLog) -> [WindowUsage] { log.page(.previous).keys.flatMap(\.usage) }

    @Test func aWindowThatAnUpgradeHasEndedIsNotMissed() {
        let log = RateLog(shop())
        log.edit(.plan("pro"))
        log.take(1_400)
        log.wait(until: date(10, 1))
        log.edit(.plan("max"), .newWindow)
        log.take(50)
        log.wait(until: date(2, 2))
        #expect(previous(log).map(\.used) == [1_400, 50] && previous(log).map(\.overage) == [400, 0])
        log.take(1)
        #expect(previous(log).map(\.used) == [1_400, 50])
    }

    @Test(arguments: [1, 10, 28, 31], [1, 2, 28] as [Int64])
    func aMonthlyJobGetsEachWindowOnce(startDay: Int, dayOfJob: Int64) {
        let log = RateLog(shop())
        log.snapshotInterval = 16
        log.edit(.plan("max"), .startDay(startDay))
        var billed: [Int64] = []
        for month in 1...5 {
            for day in [1, 2, 15, 28] as [Int64] {
                log.wait(until: date(day, month) + hour)
                if day == 15, month <= 3 { log.edit(.newWindow) }
                if month <= 3 { log.take(1) }
                log.wait(hour)
                if day == dayOfJob { billed += previous(log).map(\.end) }
            }
        }
        #expect(billed == log.rows().map(\.end))
    }
}
