import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Rows that are loaded from an export, with what has paid for them. "pro" includes 1,000 tokens.
struct LoadedRowTests {
    private func load(_ used: Int64, credits: Int64, overage: Int64, as plan: String = "pro", into log: RateLog) {
        let answer: KeyAnswer = log.edit(
            .plan(plan), .used(used, per: nil), .paid(credits, by: .credits, per: nil),
            .paid(overage, by: .overage, per: nil))
        #expect(answer == .done(nil))
    }

    @Test(arguments: [(1_500, 500, 0), (1_700, 500, 200), (4_000, 0, 0), (4_000, 0, 300), (600, 500, 0)])
    func theExportAndTheStateAgreeWithTheFile(used: Int64, credits: Int64, overage: Int64) {
        let log = RateLog(shop())
        for _ in 0..<2 {
            load(used, credits: credits, overage: overage, into: log)
            #expect(log.bill == ["pro \(used) \(credits) \(overage)"] && log.credits == 0)
            #expect(log.state?.limits[0].fromCredits == credits && log.state?.limits[0].overage?.used == overage)
        }
    }

    @Test func theJournalAgreesWithTheFile() {
        let log = RateLog(shop().journaling())
        load(1_900, credits: 500, overage: 200, into: log)
        let rows: [JournalLine.Row] = log.journal().entries.compactMap(\.line.figures?.row)
        #expect(rows.map(\.fromCredits).reduce(0, +) == 500 && rows.map(\.overage).reduce(0, +) == 200)
    }

    @Test func laterCallsCountOnTop() {
        let log = RateLog(shop())
        load(1_500, credits: 500, overage: 0, into: log)
        log.take(30)
        #expect(log.bill == ["pro 1530 500 30"])
        log.edit(.refund(130))
        #expect(log.bill == ["pro 1400 400 0"] && log.credits == 100)
    }

    @Test func aLargerQuotaPaysForTheOverageAndMakesNoCredits() {
        let log = RateLog(shop())
        load(1_700, credits: 500, overage: 200, as: "max", into: log)
        log.wait(second)
        log.stream(50, as: 1)
        log.end(1, actual: 0)
        #expect(log.bill == ["max 1700 500 0"] && log.credits == 0)
    }

    @Test func earlierRowsStay() {
        let log = RateLog(shop())
        load(1_700, credits: 500, overage: 200, into: log)
        load(3_000, credits: 700, overage: 300, as: "max", into: log)
        #expect(log.bill == ["pro 1700 500 200", "max 1300 200 100"])
    }

    @Test func aBalanceThatTheKeyNeverHadHasNoNotice() throws {
        let log = RateLog(try shop().keeping(Bookkeeping().notifying(atCredits: [100, 0])))
        load(1_500, credits: 500, overage: 0, into: log)
        #expect(log.notices().notices.isEmpty)
    }
}
