import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The journal's readers, and what happens while one of them is away.
struct OutboxTests {
    private let log = RateLog(rule(quota(100_000)).journaling(), rule(quota(100), name: "other"))

    private var figures: JournalFigures { log.ledger.table.journal.figures(at: log.ledger.wall) }

    private func fill() {
        log.limitOutbox(to: 2_000)
        while figures.used < 1 { #expect(log.take(1).admitted == 1) }
    }

    @Test func theOutboxFreesWhatAllReadersHave() {
        for _ in 0..<9 { log.take(1) }
        log.apply([.changeJournal(.addReader("slow")), .acknowledge(through: 8, reader: "fast")])
        log.apply([.acknowledge(through: 3, reader: "slow"), .acknowledge(through: 1, reader: "fast")])
        log.apply([.changeJournal(.addReader("fast")), .changeJournal(.addReader("new"))])
        #expect(figures.readers.map { "\($0.name) \($0.waiting)" } == ["fast 2", "new 7", "slow 7"])
        for (reader, first): (String, UInt64) in [("fast", 9), ("slow", 4), ("unknown", 4)] {
            guard case .page(let page) = log.ledger.table.journal.page(after: nil, top: 1, for: reader, in: 1) else {
                preconditionFailure("no page")
            }
            #expect(page.entries.map(\.number) == [first] && !page.missed)
        }
        let waiting: [UInt64] = ["slow", "new", "fast"].map { name in
            log.apply([.changeJournal(.removeReader(name))])
            return figures.waiting
        }
        #expect(waiting == [7, 2, 2])
    }

    @Test func theNumberOfReadersHasALimit() {
        let outcomes: [AccountOutcome] = log.apply((0...16).map { .changeJournal(.addReader("r\($0)")) })
        #expect(outcomes == Array(repeating: .journal(.changed), count: 16) + [.journal(.tooManyReaders)])
        #expect(log.apply([.acknowledge(through: 1)]) == [.journal(.tooManyReaders)])
    }

    @Test func anUpgradeLeavesNoReaderBehind() {
        let log = RateLog(rule(quota(100)).journaling(), format: 14)
        log.apply([.acknowledge(through: 1)])
        log.use(format: 15)
        log.take(1)
        #expect(
            log.apply([.acknowledge(through: 2, reader: "new")]) == [.journal(.acknowledged(waiting: 0, outboxUsed: 0))]
        )
    }

    @Test func aFullOutboxRefusesNewCallsUntilItsReaderIsBack() {
        log.acquire()
        fill()
        let (lines, used): (UInt64, [String]) = (figures.lines, log.bill)
        #expect(log.ledger.shortWay(for: log.permit(1)) == nil && log.take(1).result == .undecided(.journalFull))
        #expect(log.reserve(Invoked(id: "stream")).result == .undecided(.journalFull))
        #expect(
            log.call([log.permit(1, rule: "other"), log.permit(1)]).map(\.result) == [
                .undecided(.journalFull), .undecided(.journalFull),
            ])
        #expect(log.take(0, want: 8).lent == 0 && log.take(0).admitted == 1 && log.acquire().result == .replayed)
        #expect(figures.lines == lines && figures.dropped == 0 && figures.timeLeft == 0 && log.bill == used)
        #expect(log.ask(log.permit(1, rule: "other")).admitted == 1)
        #expect(log.call([log.permit(1, rule: "other"), log.permit(1, need: .optional)]).map(\.admitted) == [1, 0])
        log.apply([.acknowledge(through: lines)])
        #expect(log.take(1).admitted == 1)
    }

    @Test func aCallThatFillsTheOutboxCountsWhole() {
        for key in ["k", "j", "k", "j"] { log.ask(log.permit(1, key: key)) }
        log.limitOutbox(to: log.ledger.table.journal.expectedBytes + 1)
        #expect(log.call([log.permit(1), log.permit(1, key: "j")]).map(\.admitted) == [1, 1])
    }

    @Test func chargesAndChangesHaveHalfAsMuchAgainAndEndsAlwaysPass() {
        log.acquire()
        log.stream(40, as: 1)
        log.reserve(Invoked(id: "late"), as: 2, billsProgress: true)
        fill()
        #expect(log.edit(.credit(5)) == .done(nil))
        while figures.used < 1.5 { #expect(log.charge(log.permit(1))) }
        #expect(!log.charge(log.permit(1)) && log.edit(.credit(5)) == .unavailable(Shortage.journal.text))
        #expect(log.edit(.show) == .done(nil) && log.undo() == .undone)
        log.end(1, actual: 10)
        log.wait(2 * 60 * second)
        log.end(2, actual: 7)
        let last: [String] = log.lines.suffix(4).map { $0.split(separator: " ").prefix(2).joined(separator: " ") }
        #expect(last == ["undo -30", "commit -30", "expire -30", "commit 7"] && figures.dropped == 0)
    }

    @Test func anOperatorCanChooseToDropLines() {
        fill()
        log.apply([.changeJournal(.whenFull(.drop))])
        #expect(figures.used <= 1 && log.take(1).admitted == 1 && log.journal().missed)
    }

    @Test func theTimeLeftGoesByTheLatestLines() {
        log.apply([.changeJournal(.addReader("archive"))])
        for _ in 0..<20 {
            log.take(1)
            log.wait(30 * second)
        }
        log.limitOutbox(to: 4 * log.ledger.table.journal.expectedBytes)
        #expect((1_799 * second...1_800 * second).contains(figures.timeLeft ?? 0))
        #expect((599 * second...600 * second).contains(figures.readers[0].oldestAge))
    }
}
