import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// What the journal's lines say of overage, limits and windows.
struct RowLineTests {
    private struct Line: Equatable {
        var kind: JournalLine.Kind
        var tokens: Int64 = 0
        var overage: Int64 = 0
        var limit: Int64?
    }

    private let log = RateLog(RowLineTests.sold(including: 1_000))

    private static func sold(including tokens: Int64) -> Rule {
        let pro = try! Plan(name: "pro", quotas: [quota(tokens)], overage: 100_000)
        return rule(quota(100), plans: [pro]).journaling()
    }

    private var rows: [JournalLine.Row] { log.journal().entries.compactMap(\.line.figures?.row) }

    private var lines: [Line] {
        log.journal().entries.map(\.line).compactMap { line in
            guard let figures = line.figures, let row = figures.row else { return nil }
            return Line(kind: line.kind, tokens: figures.tokens, overage: row.overage, limit: row.limit)
        }
    }

    @Test func limitsAndGrantsHaveLinesWithTheOverageThatTheyChange() {
        log.edit(.plan("pro"))
        log.take(1_500)
        log.edit(.quotas([quota(1_400)]))
        log.edit(.quotas([]))
        log.edit(.grant(200))
        let expected: [Line] = [
            Line(kind: .call, tokens: 1_500, overage: 500, limit: 1_000),
            Line(kind: .limit, overage: -400, limit: 1_400), Line(kind: .limit, overage: 400, limit: 1_000),
            Line(kind: .grant, overage: -200, limit: 1_200),
        ]
        #expect(lines == expected)
        #expect(rows.map(\.granted) == [0, 0, 0, 200])
        #expect(log.rows().map(\.overage) == [300])
    }

    @Test func aCallIsNotChargedWithWhatAChangeOfTheRuleHasDone() {
        log.edit(.plan("pro"))
        log.take(1_500)
        log.follow([Self.sold(including: 1_200)])
        log.take(10)
        let expected: [Line] = [
            Line(kind: .limit, overage: -200, limit: 1_200), Line(kind: .call, tokens: 10, overage: 10, limit: 1_200),
        ]
        #expect(Array(lines.suffix(2)) == expected)
    }

    @Test func aRowSaysWhenItsPlanWasLeft() {
        log.take(40)
        log.wait(hour)
        log.edit(.plan("pro"))
        #expect(lines.last == Line(kind: .limit, limit: 100))
        #expect(rows.last?.leftAt == log.rows().first?.end)
    }

    @Test func aPlannedEndHasLinesForItsTermsAndBothWindows() {
        log.edit(.plan("pro"), .until(.at(date(15, 1)), then: nil))
        log.take(800)
        log.wait(until: date(16, 1))
        log.apply([.readClock])
        #expect(lines.suffix(2).map(\.kind) == [.window, .window])
        #expect(rows.suffix(2).map { [$0.start, $0.end] } == [[newYear, date(15, 1)], [date(15, 1), date(1, 2)]])
        let end: JournalLine? = log.journal().entries.map(\.line).first { $0.kind == .planEnd }
        #expect(end?.at == date(15, 1) && end?.terms?.all == [.plan(nil), .end(nil), .quotas([])])
    }

    @Test(arguments: [15, 16])
    func threeWindowsInOneSecondHaveTheStartsOfTheExport(format: Int) {
        log.use(format: format)
        log.wait(second / 10)
        for _ in 0..<3 {
            log.take(1)
            log.edit(.newWindow)
        }
        for _ in 0..<2 { log.take(1) }
        let starts: [Int64] = log.rows().map { JournalLine.Figures.rounded($0.shownStart ?? $0.start) }
        let calls: [JournalLine] = log.journal().entries.map(\.line).filter { $0.kind == .call }
        #expect(Set(starts).count == 4)
        #expect((calls.map(\.figures?.window) == starts + [starts[3]]) == (format == 16))
    }
}
