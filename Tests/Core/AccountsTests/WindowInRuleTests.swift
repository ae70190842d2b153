import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// A window that a request brings in place of its rule's limits.
struct WindowInRuleTests {
    @Test func itSharesTheCounterOfItsPeriod() throws {
        var ledger = Ledger(rule(quota(20, .aligned(day))))
        #expect(ledger.ask(15).admitted == 15)
        #expect(try ledger.bring(30, .aligned(day), count: 3).admitted == 3)
        #expect(ledger.ask(5).admitted == 2)
        try ledger.restart()
        #expect(try ledger.bring(30, .aligned(day), count: 20).admitted == 10)
        #expect(try ledger.bring(7, .aligned(hour), count: 20).admitted == 7)
        ledger.wait(day)
        #expect(try ledger.bring(30, .aligned(day), count: 4).admitted == 4)
        #expect(ledger.look().map { [$0.used, $0.previousUsed] } == [[4, 30]])
    }

    @Test func itsAllowanceComesBackToThatCounter() throws {
        var ledger = Ledger(rule(quota(20, .aligned(day))))
        let answer = try ledger.bring(801, .aligned(day), want: 10)
        #expect(answer.lent == 10 && ledger.look()[0].used == 11)
        let limits = try ledger.limits(801, .aligned(day))
        _ = ledger.apply(.putBack(AccountReturn(10, of: ledger.account("k"), limits, countedBy: answer)))
        #expect(ledger.look()[0].used == 1)
    }

    @Test func itKeepsTheCalendarOfTheRule() throws {
        var ledger = Ledger(rule(quota(20, .calendar(.month, startDay: 10))))
        #expect(try ledger.bring(30, .calendar(.month)).windows.map(\.end) == [newYear + 9 * day])
    }

    @Test(arguments: CallerWindow.endsInRules) func aBlockAndAResetReachIt(end: CallerWindow.End) throws {
        var ledger = Ledger(rule(quota(20, .aligned(day))))
        #expect(try ledger.bring(5, end, count: 3).admitted == 3)
        ledger.change(.block(hour))
        #expect(try ledger.bring(5, end).result == .refused(by: .block))
        ledger.change(.reset)
        #expect(try ledger.bring(5, end, count: 9).admitted == 5)
    }

    @Test func aWindowThatAResetWouldMissIsNotRead() throws {
        let ledger = Ledger()
        let request = AccountRequest(
            account: ledger.account("k"), limits: try ledger.limits(5, .at(1)), cost: 1, count: 1)
        var writer = ByteWriter()
        writer.write(AccountBatch(proposer: Ledger.process, number: 1, after: 0, operations: [.request(request)]))
        var reader = ByteReader(writer.bytes)
        #expect(throws: DecodingFailure.self) { try reader.readAccountBatch() }
    }
}

extension Ledger {
    fileprivate func limits(_ tokens: Int64, _ end: CallerWindow.End) throws -> AccountLimits {
        .windowInRule(table.hash(ofRule: "api"), try CallerWindow(tokens: tokens, end: end))
    }

    fileprivate mutating func bring(
        _ tokens: Int64, _ end: CallerWindow.End, count: UInt32 = 1, want: Int64 = 0
    ) throws -> AccountAnswer {
        var request = request(count, want: want)
        request.limits = try limits(tokens, end)
        guard case .answer(let answer) = apply(.request(request)) else { preconditionFailure("no answer") }
        return answer
    }
}
