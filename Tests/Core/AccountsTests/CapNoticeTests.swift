import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The notice of a key that is refused for lack of overage.
struct CapNoticeTests {
    private func caps(_ log: RateLog) -> [Int64?] { log.notices().notices.map(\.notice.cap) }

    @Test(arguments: [(15, []), (16, [200])] as [(Int, [Int64?])])
    func theFirstRefusalHasANoticeUnderAnyRule(format: Int, expected: [Int64?]) {
        let log = RateLog(shop(), format: format)
        log.edit(.plan("pro"), .cap(200))
        log.take(1_200)
        #expect(caps(log) == [])
        for _ in 0..<3 { #expect(log.take(1).result == .refused(by: .quota)) }
        #expect(caps(log) == expected && log.notices().notices.allSatisfy(\.notice.isRefusal))
    }

    @Test func aHigherCapAndTheNextWindowHaveTheirOwn() {
        let log = RateLog(shop())
        log.edit(.plan("pro"), .cap(0))
        log.take(1_000)
        log.take(1)
        log.edit(.cap(nil))
        log.take(501)
        log.edit(.cap(100))
        log.take(101)
        log.wait(until: date(1, 2))
        log.take(1_100)
        log.take(1)
        #expect(caps(log) == [0, 500, 100])
    }

    @Test func itComesBesideTheShares() {
        let log = RateLog(shop().keeping(notifyAt: [50, 100]))
        log.edit(.plan("pro"))
        log.take(400)
        log.take(1_200)
        log.take(200)
        log.take(1_200)
        #expect(log.shares == [100, 0, 50] && caps(log) == [nil, 500, nil])
    }

    @Test func tokensThatMayComeBackCauseNone() {
        let log = RateLog(shop())
        log.edit(.plan("pro"))
        log.stream(1_500, as: 1)
        #expect(log.take(1).result == .refused(by: .quota) && caps(log) == [])
    }

    @Test func aPlanWithoutOverageHasNoCap() throws {
        let plan = try Plan(name: "free", quotas: [quota(10)], overage: 0)
        let log = RateLog(rule(.unlimited, quota(100), plans: [plan]))
        log.edit(.plan("free"), .cap(5))
        log.take(10)
        #expect(log.take(1).particulars?.first?.overage == nil && caps(log) == [])
    }
}
