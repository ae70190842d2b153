import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct SlidingQuotaTests {
    @Test(arguments: [(5, 0), (64, 0), (129, 0), (400, hour / 64)] as [(Int64, Int64)])
    func noIntervalHasMoreAndNoTokenComesBackLate(tokens: Int64, lateness: Int64) throws {
        var ledger = Ledger(rule(quota(tokens, .sliding(hour))))
        var (random, times): (SplitMix64, [Int64]) = (SplitMix64(seed: 1), [])
        let empty = ledger.bytes.count
        for i in 0..<1_500 {
            ledger.wait(Int64(random.next(below: UInt64(3 * hour / 2 / tokens))))
            if i % 500 == 499 { try ledger.restart() }
            let answer = ledger.ask(want: 10)
            let age = times.count < tokens ? .max : answer.time - times[times.count - Int(tokens)]
            try #require(answer.lent == 0 && (answer.admitted == 1 ? age >= hour : age < hour + lateness))
            if answer.admitted == 1 { times.append(answer.time) }
        }
        let bytes = ledger.bytes.count - empty
        #expect((900..<1_400).contains(times.count) && bytes < 1_430)
    }

    @Test func aBurstIsBackAPeriodAfterItsLastRequest() {
        var ledger = Ledger(rule(quota(400, .sliding(hour))))
        for _ in 0..<400 {
            ledger.ask()
            ledger.wait(second / 100)
        }
        ledger.wait(hour)
        #expect(ledger.ask(cost: 400).admitted == 1)
    }

    @Test func returnedTokensLeaveTheTimesThatTheyWereJoinedTo() {
        var ledger = Ledger(rule(quota(400, .sliding(hour))))
        let answers = (0..<400).map { _ in
            ledger.wait(second)
            return ledger.ask()
        }
        for answer in answers.dropLast(10) { ledger.putBack(1, of: answer) }
        #expect(ledger.look()[0].used == 10)
        ledger.wait(hour - 7 * second / 2)
        #expect(ledger.look()[0].used == 4)
    }
}
