import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct JournalTests {
    private let log = RateLog(rule(quota(100), plans: shopPlans).journaling())

    private var reasons: [JournalLine.Reason] { log.journal().entries.compactMap(\.line.reason) }

    @Test func eachChangeOfABillOrABalanceIsALine() {
        log.take(90)
        log.edit(.credit(50))
        log.acquire()
        log.take(500)
        log.undo()
        log.reserve(Invoked(id: "stream"))
        log.end(1, actual: 15)
        log.reserve(Invoked(cost: 1, id: "lost"), as: 2)
        log.wait(90 * second)
        log.edit(.refund(10))
        log.edit(.grant(5))
        log.edit(.used(0, per: nil))
        #expect(
            log.lines == [
                "call 90 90 0 0", "credits 0 90 50 50", "call 30 120 -20 30", "undo -30 90 20 50",
                "reserve 30 120 -20 30",
                "commit -15 105 15 45", "reserve 1 106 -1 44", "expire 0 106 0 44", "refund -10 96 6 50",
                "grant 0 96 0 50", "set -96 0 0 50",
            ])
        #expect(Set(log.journal().entries.compactMap(\.line.figures?.window)) == [newYear])
    }

    @Test func aPurchaseContinuesTheRowWhoseSecondAnEmptyWindowShares() {
        log.use(format: 15)
        log.edit(.used(4, per: nil), .newWindow)
        log.take(1)
        log.edit(.newWindow)
        let breaks: Int = reasons.count
        log.edit(.credit(7))
        #expect(log.lines.last == "credits 0 1 7 7" && reasons.count == breaks)
    }

    @Test func aLoanIsBorrowedAndItsRestReturned() {
        log.endLoan(of: log.take(1, want: 8), unspent: 3)
        #expect(log.lines == ["call 1 1 0 0", "borrow 8 9 0 0", "return -3 6 0 0"])
    }

    @Test func linesHaveTheirCallsIDAndLabelsAlsoByAPrecedentAndAtAReservationsEnd() throws {
        log.acquire(Invoked(cost: 1, id: "first"))
        log.acquire(Invoked(cost: 1, id: "second", labels: ["model": "large"]))
        log.reserve(Invoked(id: "third", labels: ["model": "small"]))
        log.end(1, actual: 30)
        let notes: [String] = log.journal().entries.compactMap(\.line.note?.contents).map { id, labels in
            String(decoding: id + labels.flatMap { [32] + $0.name + [61] + $0.value }, as: UTF8.self)
        }
        #expect(notes == ["first", "second model=large", "third model=small", "third model=small"])
        #expect(log.lines == ["call 1 1 0 0", "call 1 2 0 0", "reserve 30 32 0 0", "commit 0 32 0 0"])
    }

    @Test func aCommitAfterTheMonthsEndNamesThatMonth() {
        log.wait(until: date(1, 2) - second)
        log.reserve()
        log.wait(2 * second)
        log.take(4)
        log.end(1, actual: 0)
        #expect(log.journal().entries.compactMap(\.line.figures?.window) == [newYear, date(1, 2), newYear])
        #expect(log.lines == ["reserve 30 30 0 0", "call 4 4 0 0", "cancel -30 0 0 0"])
    }

    @Test func anErasureBlanksItsKeysWaitingLinesAlsoInSnapshots() {
        let name = "ann@example.com"
        log.acquire(Invoked(keys: [name], id: "order-of-ann"))
        log.take(1)
        log.follow([rule(quota(100))])
        log.edit(.erase, key: name)
        let lines: [JournalLine] = log.journal().entries.map(\.line).filter { $0.kind != .break }
        #expect(lines.map(\.key) == [nil, [107], Array(name.utf8)] && lines.map(\.isErased) == [true, false, false])
        #expect(lines[0].note == nil && lines[0].figures?.tokens == 30 && lines[2].kind == .erase)
        #expect(log.ledger.bytes.firstRange(of: "order-of-ann".utf8) == nil)
        log.apply([.acknowledge(through: log.journal().next.count)])
        #expect(log.ledger.bytes.firstRange(of: name.utf8) == nil)
    }

    @Test func aRequestThatNamesTermsHasOneLineWithThoseAsTheyAreAfterwards() {
        var end = PlanEnd(until: date(15, 1), then: "trial")
        log.edit(.plan("pro"), .until(.at(end.until), then: "trial"), .thenSameWindow, .credit(5))
        log.edit(.plan("pro"), .quotas([quota(7)]), .cap(0), .startDay(3), .timeZone(nil))
        log.edit(.plan("pro"), .until(.at(end.until), then: "trial"))
        log.edit(.reset)
        log.edit(.block(hour))
        let until: Int64? = log.state?.blockedUntil
        log.edit(.reset)
        var expected: [[JournalLine.Terms.Term]] = [
            [.plan("pro"), .end(end)], [.plan("pro"), .quotas([quota(7)]), .cap(0), .startDay(3), .timeZone(nil)],
        ]
        end.beginsWindow = true
        expected += [[.plan("pro"), .end(end)], [.blockedUntil(until)], [.blockedUntil(nil)]]
        #expect(until != nil && log.journal().entries.compactMap(\.line.terms?.all) == expected)
        log.edit(.erase)
        #expect(log.journal().entries.filter { $0.line.kind == .terms && $0.line.isErased }.count == 5)
        #expect(log.journal().entries.allSatisfy { $0.line.terms == nil })
    }

    @Test(arguments: [15, 16]) func breaksSayWhereSumsAreNotPromised(format: Int) {
        log.use(format: format)
        log.follow([rule(quota(100), quota(9, .calendar(.day))).journaling(.calendar(.day))])
        log.wait(second / 10)
        for _ in 0..<2 {
            log.edit(.newWindow)
            log.take(1)
        }
        log.leap(by: -2 * hour)
        log.apply([.setClock])
        log.follow([])
        #expect(reasons == [.started, .period] + (format == 15 ? [.window] : []) + [.clock, .stopped])
    }

    @Test(arguments: 0..<4 as Range<UInt64>)
    func theLinesAddUpUnderAnyOperations(group: UInt64) throws {
        var rows: Int = 0
        for seed in 0..<4 as Range<UInt64> {
            var random = try RandomLog(seed: group << 8 | seed, format: min(14 + Int(seed), 16))
            _ = try random.run(batches: 100, restarts: true)
            random.upgrade(to: 16)
            _ = try random.run(batches: 100, restarts: true)
            rows += random.law.checkedRows
        }
        #expect(rows > 100)
    }

    /// With many permits, a call often names one key under several plans.
    @Test(arguments: Tier.sample(112..<172 as Range<UInt64>, first: 4))
    func theLinesOfLargeCallsAddUp(seed: UInt64) throws {
        var random = try RandomLog(seed: seed, format: 16)
        random.mostPermits = 12
        _ = try random.run(batches: 160, restarts: false)
    }

    /// Entries of log format 14 must keep their lines.
    @Test(.long) func theLinesOfALargeCallInFormat14DoNotAddUp() throws {
        var random = try RandomLog(seed: 115, format: 14)
        random.mostPermits = 12
        withKnownIssue { _ = try random.run(batches: 400, restarts: false) }
    }

    // MARK: The reader

    @Test func aReaderGoesOnFromItsCursorOrFromWhatIsNotAcknowledged() {
        log.follow([rule(quota(1_000_000)).journaling()])
        log.apply((0..<3_000).map { _ in .request(log.permit(1)) })
        let first: JournalPage = log.journal(top: 1_501)
        log.apply([.acknowledge(through: first.next.count)])
        let rest: JournalPage = log.journal(after: first.next)
        #expect(
            rest.count == 1_500 && rest == log.journal() && !rest.missed
                && log.journal(after: first.entries[0].cursor).missed)
        #expect((first.entries + rest.entries).compactMap(\.line.figures?.usedAfter) == Array(1...3_000))
        #expect(log.apply([.acknowledge(through: 3_002)]) == [.journal(.foreignCursor)])
        #expect(log.ledger.table.journal.page(after: log.notices().next, top: 1, in: 1) == .foreignCursor)
    }

    @Test(arguments: [14, 15])
    func aFullOutboxDropsItsOldestLinesIfItsOperatorOrItsFormatSaysSo(format: Int) {
        var ledger = Ledger(rule(quota(1_000)).journaling())
        ledger.use(format: format)
        let answer: JournalAnswer = format == 14 ? .unavailable(.notUpgraded) : .changed
        #expect(ledger.apply(.changeJournal(.whenFull(.drop))) == .journal(answer))
        ledger.table.journal.capacity = 2_000
        for _ in 0..<100 { #expect(ledger.take(1).admitted == 1) }
        let figures: JournalFigures = ledger.table.journal.figures(at: newYear)
        guard case .page(let page) = ledger.table.journal.page(after: nil, top: 1_000, in: 1) else {
            preconditionFailure("no page")
        }
        #expect(page.missed && page.entries.last?.line.figures?.usedAfter == 100 && (0.95...1).contains(figures.used))
        #expect(figures.waiting == page.count && figures.dropped + figures.waiting == 101)
    }

    @Test func afterARestoreAnOldCursorLeadsToTheBreak() {
        var ledger = Ledger(rule(quota(1_000)).journaling())
        ledger.take(1)
        ledger.table.leave(cluster: 1)
        ledger.take(1)
        let lost = JournalPage.Cursor(cluster: ledger.table.journal.end(in: 1).cluster, count: 9)
        guard case .page(let page) = ledger.table.journal.page(after: lost, top: 9, in: 2) else {
            preconditionFailure("no page")
        }
        #expect(page.entries.map(\.number) == [3, 4] && page.entries[0].line.reason == .restore && !page.missed)
    }

    @Test func aMillionOrdinaryLinesFitIntoAnEighthOfAGibibyte() {
        let uuid = String(repeating: "0", count: 36)
        log.apply([.acknowledge(through: 1)])
        log.acquire(Invoked(keys: ["customer-1234567"], id: uuid, labels: ["model": "large"]))
        #expect(log.ledger.table.journal.expectedBytes * 1_000_000 <= 128 << 20)
    }
}
