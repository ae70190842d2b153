import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The quota pays first, then credits, and the rest is overage.
struct OverageTests {
    private let log = RateLog(shop().keeping(notifyAt: [100, 150]).journaling())

    init() { log.edit(.plan("pro")) }

    @Test func overageComesAfterTheQuotaAndTheCredits() {
        log.edit(.credit(200))
        #expect(log.takeAll() == 1_700)
        #expect(log.bill == ["pro 1700 200 500"] && log.shares == [100, 150])
        #expect(log.state?.limits[0].overage == Overage(used: 500, allowed: 500))
    }

    @Test(arguments: [(0, 1_000), (120, 1_120), (900, 1_500)] as [(Int64, UInt32)])
    func aCapOnlyLowersIt(cap: Int64, admitted: UInt32) {
        log.edit(.cap(cap))
        #expect(log.takeAll() == admitted)
    }

    @Test func anUpgradeNeitherForgivesOverageNorCountsItTwice() {
        log.take(1_300)
        log.edit(.plan("max"))
        #expect(log.takeAll() == 1_000)
        #expect(log.bill == ["pro 1300 0 300", "max 1000 0 0"])
    }

    @Test func aSmallerQuotaTurnsNothingThatItHasPaidIntoOverage() {
        log.take(900)
        log.edit(.quotas([quota(100)]))
        #expect(log.takeAll() == 500)
        #expect(log.bill == ["pro 1400 0 500"])
    }

    @Test func aGrantPaysForOverage() {
        log.take(1_300)
        log.edit(.grant(200))
        #expect(log.bill == ["pro 1300 0 100"])
    }

    private static let orders: [[UInt64]] = [[1, 2, 3, 4], [4, 3, 2, 1], [3, 1, 4, 2], [1, 4, 2, 3]]

    @Test(arguments: orders, [(100, "pro 400 0 0", 1_000), (300, "pro 1200 200 0", 800)] as [(Int64, String, Int64)])
    func creditsPayOnlyWhatTheQuotaCannot(order: [UInt64], end: (actual: Int64, row: String, credits: Int64)) {
        log.edit(.credit(1_000))
        for id: UInt64 in 1...4 { log.stream(500, as: id) }
        for id in order { log.end(id, actual: end.actual) }
        #expect(log.bill == [end.row] && log.credits == end.credits)
    }

    @Test(arguments: orders) func aPromotionIsSpentBeforeAnyOverage(order: [UInt64]) {
        log.take(1_000)
        log.edit(.credit(100))
        for id: UInt64 in 1...4 { log.stream(150, as: id) }
        for id in order { log.end(id, actual: 20) }
        #expect(log.bill == ["pro 1080 80 0"] && log.credits == 20)
    }

    @Test func aCancelledCallCostsNoCreditsBesideOlderOverage() {
        log.take(1_300)
        log.edit(.credit(100))
        log.stream(40, as: 1)
        log.end(1, actual: 0)
        #expect(log.bill == ["pro 1300 0 300"] && log.credits == 100)
    }

    @Test(arguments: [.credit(-500), .setCredits(0)] as [KeyRequest.Action])
    func creditsThatWereTakenBackStayGone(takeBack: KeyRequest.Action) {
        log.take(1_000)
        log.edit(.credit(500))
        log.stream(200, as: 1)
        log.edit(takeBack)
        log.end(1, actual: 50)
        #expect(log.credits == 0 && log.bill == ["pro 1050 50 0"])
        #expect(log.lines.suffix(2) == ["commit -150 1050 150 150", "credits 0 1050 -150 0"])
        // The next purchase owes nothing.
        log.edit(.credit(100))
        log.stream(80, as: 2)
        log.end(2, actual: 10)
        #expect(log.credits == 90)
    }

    @Test func aLeapOverTwoWindowsSpendsNoCreditsTwice() {
        let log = RateLog(rule(quota(0, .calendar(.hour))).keeping(12))
        log.edit(.credit(500))
        log.take(100)
        log.leap(by: 2 * hour)
        log.take(1)
        log.leap(by: -2 * hour)
        log.apply([.setClock])
        #expect(log.rows().map { [$0.used, $0.fromCredits] } == [[101, 101]] && log.credits == 399)
    }

    // MARK: Notices of credits

    private func levels(of log: RateLog) -> [String] {
        log.notices().notices.map { "\($0.notice.credits!)" + ($0.notice.isRefusal ? " refused" : "") }
    }

    @Test func aPurchaseBelowTheLowestLevelGetsOneNotice() {
        let log = RateLog(rule(quota(0)).notifying(atCredits: 250))
        log.edit(.credit(200))
        for cost: Int64 in [200, 1, 1] { log.take(cost) }
        #expect(levels(of: log) == ["250 refused"])
    }

    @Test func anUndoneCallDoesNotUseUpANotice() {
        let log = RateLog(rule(quota(0)).notifying(atCredits: 250))
        log.edit(.credit(270))
        log.acquire()
        log.undo()
        for cost: Int64 in [100, 500] { log.take(cost) }
        #expect(levels(of: log) == ["250", "250"])
    }

    @Test func overageNeedsAQuotaWithWindows() {
        let refusing = try! Quota(tokens: 5, per: .calendar(.day), countsRefused: true)
        for (quotas, overage) in [([], 5), ([quota(5, .sliding(hour))], 5), ([refusing], 5), ([quota(5)], -1)]
            as [([Quota], Int64)]
        {
            #expect(throws: RuleError.self) { try rule(rate()).with(quotas: quotas, overage: overage) }
        }
        #expect(KeyRequest(rule: "api", key: [107], action: .cap(-1)).fault?.contains("cap") == true)
    }
}
