import Testing

@testable import MillraceLimiterCore

struct AccountAllowanceTests {
    @Test func anAllowanceAdmitsItsTokensUntilItEnds() throws {
        let directory = RuleDirectory(rules: [], hash: KeyedHash(secret: (1, 2)), drift: .standard)
        let key: [UInt8] = [1]
        let account = directory.bucket(window: try CallerWindow(tokens: 100, end: .after(1 << 40)), key: key.span.bytes)
        var answer = AccountAnswer()
        answer.windows = [
            AccountAnswer.Window(limit: 100, used: 0, previousUsed: 0, end: 1 << 40, length: 1, unit: nil)
        ]
        let view = AccountView(of: account, rate: nil, tier: nil, answer: answer, heardAt: ClockTime(ns: 0))
        var allowances = AccountAllowances()
        allowances.replace(.init(view: view, until: ClockTime(ns: 50), tokens: 5, spent: 0))
        var admitted: [Bool] = []
        for (cost, time) in [(3, 49), (3, 49), (1, 50), (2, 49)] as [(Int64, Int64)] {
            let finding = allowances.take(cost, of: account, now: ClockTime(ns: time))
            if case .taken = finding { admitted.append(true) } else { admitted.append(false) }
        }
        #expect(admitted == [true, false, false, true])
    }
}
