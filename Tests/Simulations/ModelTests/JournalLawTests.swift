import MillraceLimiterCore
import MillraceSimulator
import Testing

/// The check of the journal finds what is wrong with lines that a test has written.
struct JournalLawTests {
    private static let (second, key): (Int64, [UInt8]) = (1_000_000_000, Array("k".utf8))

    private func start(at time: Int64 = 0) -> JournalLine {
        var line = JournalLine(.break, at: time * Self.second, rule: "r")
        line.reason = .started
        return line
    }

    private func call(_ tokens: Int64, to used: Int64, credits: Int64 = 0, to balance: Int64 = 0) -> JournalLine {
        var line = JournalLine(.call, at: 200 * Self.second, rule: "r")
        line.key = Self.key
        line.figures = JournalLine.Figures(
            window: 100 * Self.second, tokens: tokens, usedAfter: used, credits: credits, creditsAfter: balance)
        return line
    }

    private func page(_ lines: [JournalLine], after: Int = 0, missed: Bool = false) -> JournalPage {
        JournalPage(lines, next: JournalPage.Cursor(cluster: 1, count: UInt64(after + lines.count)), missed: missed)
    }

    @Test(arguments: [(8, 4, true), (9, 4, false), (8, 5, false)])
    func aLineContinuesTheOneBefore(used: Int64, balance: Int64, isRight: Bool) {
        var law = JournalLaw()
        let lines = [start(), call(5, to: 5, credits: 0, to: 6), call(3, to: used, credits: -2, to: balance)]
        #expect((law.add(page(lines)) == nil) == isRight)
    }

    @Test(arguments: [(50, false), (150, true)])
    func onlyAWindowFromBeforeABreakHasAnOpeningBalance(started: Int64, isRight: Bool) {
        var law = JournalLaw()
        #expect((law.add(page([start(at: started), call(5, to: 12)])) == nil) == isRight)
    }

    @Test(arguments: [false, true]) func aReaderMustBeToldOfAGap(missed: Bool) {
        var law = JournalLaw()
        #expect(law.add(page([start(), call(5, to: 5)])) == nil)
        #expect((law.add(page([call(1, to: 9)], after: 3, missed: missed)) == nil) == missed)
    }

    /// The line has 30 overage under a limit of 100.
    @Test(arguments: [
        (30, 100, false, true), (31, 100, true, false), (30, 90, false, false), (20, 110, true, true),
        (19, 110, true, false), (31, 110, true, false),
    ])
    func aRowHasTheOverageOfItsLinesOrFollowsItsRule(overage: Int64, limit: Int64, hasChanged: Bool, isRight: Bool) {
        var line: JournalLine = call(130, to: 130)
        line.figures?.plan = ""
        line.figures?.row = JournalLine.Row(start: 100 * Self.second, end: 300 * Self.second, limit: 100)
        line.figures?.row?.overage = 30
        var law = JournalLaw()
        law.steadyRules = hasChanged ? [] : ["r"]
        #expect(law.add(page([start(), line])) == nil)
        var row = WindowUsage(period: .calendar(.day), start: 100 * Self.second, end: 300 * Self.second, used: 130)
        row.overage = overage
        row.limit = limit
        var export = KeyPage()
        export.keys = [KeyPage.Entry(key: Self.key, state: KeyState(limits: []), usage: [row])]
        #expect((law.difference(of: "r", usage: export, balances: export) == nil) == isRight)
    }

    @Test(arguments: [([5], [5], true), ([5], [6], false), ([5], [], false), ([], [5], false)])
    func aWindowsLastLineIsItsRow(lines: [Int64], rows: [Int64], isRight: Bool) {
        var (law, export) = (JournalLaw(), KeyPage())
        #expect(law.add(page([start()] + lines.map { call($0, to: $0) })) == nil)
        let usage = rows.map {
            WindowUsage(period: .calendar(.day), start: 100 * Self.second, end: 300 * Self.second, used: $0)
        }
        export.keys = [
            KeyPage.Entry(key: Self.key, state: KeyState(plan: nil, blockedUntil: nil, limits: []), usage: usage)
        ]
        #expect((law.difference(of: "r", usage: export, balances: export) == nil) == isRight)
    }
}
