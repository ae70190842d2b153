import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct NoticeTests {
    private let log = RateLog(rule(quota(100), plans: shopPlans).keeping(notifyAt: [80, 100]))

    @Test func aShareIsToldOnceInEachWindow() throws {
        var counts: [Int] = []
        for cost in [1, 78, 1, 19, 1, 1] as [Int64] {
            log.take(cost)
            counts.append(log.shares.count)
        }
        let first: Notice = try #require(log.notices().notices.first).notice
        #expect(counts == [0, 0, 1, 1, 2, 2] && first.at / second == newYear / second)
        #expect(
            first
                == Notice(
                    rule: "api", key: [107], period: .calendar(.month), end: date(1, 2), percent: 80, at: first.at))
        log.wait(until: date(2, 2))
        log.take(100)
        #expect(log.shares == [80, 100, 80, 100])
    }

    @Test func aRefusalTellsTheLastShareOnceAndUsesUpNoOther() {
        for _ in 0..<2 { log.take(30) }
        let needsLog = { [log] in !log.ledger.table.ruling(on: log.permit(50), drift: .standard).isReadOnly }
        #expect(needsLog() && log.take(101).admitted == 0 && log.shares == [])
        #expect(log.take(50).admitted == 0 && log.shares == [100] && !needsLog())
        log.take(30)
        #expect(log.take(50).admitted == 0 && log.shares == [100, 80] && !needsLog())
        log.take(10)
        #expect(log.shares == [100, 80] && log.notices().notices.map(\.notice.isRefusal) == [true, false])
    }

    @Test func aRefusalThatAReservationOrAShadowRuleCausesTellsNothing() {
        log.call([log.permit(70)], reserving: 1)
        #expect(log.take(40).admitted == 0 && log.shares == [])
        log.end(1, actual: 70)
        #expect(log.ask(log.permit(40, need: .optional)).admitted == 0 && log.shares == [])
    }

    @Test func thePermitsOfOneKeyAreRefusedForTheirSum() {
        log.take(45)
        log.call([log.permit(45)], reserving: 1)
        log.call([log.permit(50), log.permit(8)])
        #expect(log.shares == [100])
    }

    @Test func creditsTellAsTheyFallAndAPurchaseArmsThemAgain() {
        log.follow([rule(quota(0)).notifying(atCredits: 100, 20, 0)])
        var levels: [Int64?] { log.notices().notices.map(\.notice.credits) }
        log.take(1)
        log.edit(.credit(50))
        log.call([log.permit(40)], reserving: 1)
        #expect(levels == [])
        log.end(1, actual: 42)
        log.take(2)
        #expect(levels == [20] && log.take(9).admitted == 0 && levels == [20, 0])
        log.edit(.refund(30))
        log.take(30)
        log.edit(.credit(500))
        for cost: Int64 in [509, 509, 508] { log.take(cost) }
        #expect(levels == [20, 0, 20, 0, 100, 20, 0])
        #expect(log.notices().notices.map(\.notice.isRefusal) == [false, true, false, true, false, false, false])
    }

    @Test func aCallThatFollowsAPrecedentIsTold() {
        log.ask(log.permit(1, key: "first"))
        let follows: Bool = log.ledger.shortWay(for: log.permit(80)) != nil
        log.take(80)
        #expect(follows && log.shares == [80])
    }

    @Test(
        arguments: [
            (.refund(50), 1), (.grant(10), 1), (.grant(30), 2), (.reset, 2), (.plan("pro"), 2), (.used(0, per: nil), 2),
            (.used(85, per: nil), 1),
        ] as [(KeyRequest.Action, Int)])
    func aShareComesAgainIfItLiesAheadAfterAChangeButNoRefund(action: KeyRequest.Action, times: Int) {
        log.take(90)
        log.edit(action)
        _ = log.takeAll()
        #expect(log.shares == Array(repeating: 80, count: times) + [100])
    }

    @Test(arguments: [(.refund(50), 1), (.plan("pro"), 2)] as [(KeyRequest.Action, Int)])
    func soDoesAShareThatAnEarlierFormatHasTold(action: KeyRequest.Action, times: Int) {
        let log = RateLog(rule(quota(100), plans: shopPlans).keeping(notifyAt: [80, 100]), format: 13)
        log.take(90)
        log.use(format: 14)
        log.edit(action)
        _ = log.takeAll()
        #expect(log.shares == Array(repeating: 80, count: times) + [100])
    }

    @Test func aLargerQuotaInTheRuleArmsThemToo() {
        log.take(100)
        log.follow([rule(quota(1_000)).keeping(notifyAt: [5, 80, 100])])
        log.take(900)
        #expect(log.shares == [80, 100, 80, 100])
    }

    @Test func aNewWindowHasItsOwnEvenWithTheSameEnd() {
        log.take(80)
        log.edit(.newWindow)
        log.take(80)
        #expect(log.shares == [80, 80])
    }

    @Test func aLowerPlanTells() {
        log.take(17)
        log.edit(.until(.after(hour), then: "trial"), .thenSameWindow)
        log.wait(2 * hour)
        log.apply([])
        #expect(log.shares == [80])
        log.edit(.quotas([quota(10)]))
        #expect(log.shares == [80, 100])
    }

    @Test(arguments: [(2, []), (1, [80]), (nil, [80])] as [(Int64?, [Int])])
    func aLoanCountsOnceItHasEndedOrExpired(unspent: Int64?, shares: [Int]) {
        let loan: AccountAnswer = log.take(70, want: 3)
        log.take(8)
        #expect(loan.lent == 3 && log.shares == [])
        if let unspent { log.endLoan(of: loan, unspent: unspent) } else { log.wait(3 * second) }
        log.apply([])
        #expect(log.shares == shares)
    }

    @Test(arguments: [(79, []), (80, [80]), (nil, [80, 100])] as [(Int64?, [Int])])
    func aReservationCountsOnceItHasEndedOrExpired(actual: Int64?, shares: [Int]) {
        log.call([log.permit(100)], reserving: 1)
        #expect(log.shares == [])
        if let actual { log.end(1, actual: actual) } else { log.wait(2 * hour) }
        log.apply([])
        #expect(log.shares == shares)
    }

    @Test func aRefusedCallTellsNothing() {
        log.call([log.permit(90), log.permit(101, key: "other")])
        #expect(log.shares == [])
    }

    @Test func creditsTakeAKeyBeyondItsQuotaAndAQuotaOfZeroHasNoShares() {
        log.follow([rule(quota(10)).keeping(notifyAt: [150])])
        log.edit(.credit(50))
        log.edit(.credit(50), .quotas([quota(0)]), key: "prepaid")
        for key in ["k", "prepaid"] { log.ask(log.permit(15, key: key)) }
        #expect(log.notices().notices.map(\.notice.key) == [[107]])
    }

    // MARK: Readers

    @Test func aCursorGoesOnWhereItsPageHasEnded() throws {
        for key in ["a", "b", "c"] { log.ask(log.permit(80, key: key)) }
        let first: NoticePage = log.notices(top: 2)
        let rest: NoticePage = log.notices(after: Notice.Cursor(first.next.description))
        #expect(
            (first.notices + rest.notices).map(\.notice.key) == [[97], [98], [99]] && !first.missed && !rest.missed)
        #expect(log.notices(after: first.notices[0].cursor).notices.count == 2)
        #expect(log.notices(after: rest.next) == NoticePage(next: rest.next))
        let ahead = Notice.Cursor(cluster: 1, count: 9)
        #expect(log.notices(after: ahead) == NoticePage(next: ahead))
        for text in ["", "x", String(ahead.description.dropLast()), "1" + ahead.description.dropFirst()] {
            #expect(Notice.Cursor(text) == nil)
        }
    }

    @Test func aSlowReaderIsToldWhatItHasMissed() {
        var notices = NoticeLog()
        let notice = Notice(rule: "api", key: [107], period: .calendar(.day), end: 1, percent: 80, at: 0)
        for _ in 0...Notice.maximumCount { notices.add(notice) }
        let pages: [NoticePage] = [0, 1].map {
            notices.page(after: Notice.Cursor(cluster: 1, count: $0), top: 1, in: 1) { _ in true }
        }
        #expect(pages.map(\.missed) == [true, false] && pages.map(\.next.count) == [2, 2])
    }

    @Test func aCursorOfTheClusterBeforeARestoreMissesNoLaterNotice() {
        var notices = NoticeLog()
        for percent in [80, 100] {
            notices.beginCluster()
            let notice = Notice(rule: "api", key: [107], period: .calendar(.day), end: 1, percent: percent, at: 0)
            notices.add(notice)
        }
        let page: NoticePage = notices.page(after: Notice.Cursor(cluster: 1, count: 7), top: 9, in: 2) { _ in true }
        #expect(page.missed && page.notices.map(\.notice.percent) == [100])
    }

    @Test func noticesDoNotKeepKeysOutOfASmallBudget() {
        let start: Notice.Cursor = log.notices().next
        log.apply((0..<40).map { .request(log.permit(100, key: "\($0)")) })
        let needless: [AccountOperation] = log.ledger.table.makingRoom(in: .init(places: 300))
        log.apply(log.ledger.table.makingRoom(in: .init(places: 150)))
        #expect(needless.isEmpty && log.shares.count == 59 && log.notices(after: start).missed)
    }
}
