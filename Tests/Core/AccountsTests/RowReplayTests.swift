import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Lost lines that name their row's dates, limit and payers. One log has all calls, and the other only a backup's.
struct RowReplayTests {
    private let whole: RateLog
    private let restored: RateLog

    init() {
        whole = RateLog(Self.sold(per: .calendar(.month)))
        restored = RateLog(Self.sold(per: .calendar(.month)))
    }

    private static func sold(per period: Period) -> Rule {
        let plans: [Plan] = try! [
            Plan(name: "pro", quotas: [quota(1_000, period)], overage: 100_000),
            Plan(name: "max", quotas: [quota(2_000, period)], overage: 100_000), Plan(name: "staff", isUnlimited: true),
        ]
        return rule(quota(100, period), plans: plans).journaling(period)
    }

    /// Sends what the archive would: the key's terms, and then each line with the last dates and limit of its row.
    private func repair(_ restored: RateLog, from whole: RateLog, after backup: JournalPage.Cursor?) {
        whole.apply([.readClock])
        restored.wait(until: whole.ledger.table.clock.time + second)
        let lines: [JournalLine] = whole.journal(after: backup).entries.map(\.line)
        if lines.contains(where: { $0.terms != nil }), let state = whole.state {
            restored.edit(.plan(state.plan), .quotas(state.terms.quotas))
        }
        for line in lines {
            guard let figures = line.figures, let row = figures.row else { continue }
            let ofWindow: [JournalLine.Figures] = lines.compactMap(\.figures).filter { $0.row?.start == row.start }
            var details: JournalLine.Row = ofWindow.last { $0.plan == figures.plan }!.row!
            details.end = ofWindow.last!.row!.end
            if details.leftAt == nil, ofWindow.last(where: { $0.row?.leftAt == nil })?.plan != figures.plan {
                details.leftAt = line.at
            }
            details.overage = line.kind == .limit ? 0 : row.overage
            details.fromCredits = row.fromCredits
            details.granted = row.granted
            var lost = LostLine(window: row.start)
            lost.at = line.at
            lost.tokens = figures.tokens
            lost.credits = figures.credits
            lost.row = .ofPlan(figures.plan == "" ? nil : figures.plan)
            lost.details = details
            #expect(restored.edit(.replay(lost)) == .done(nil))
        }
    }

    /// Plays a story whose first part is in the backup, and returns the overage of each row.
    private func overage(kept: (RateLog) -> Void = { _ in }, lost: (RateLog) -> Void) -> [Int64] {
        for log in [whole, restored] { kept(log) }
        let backup: JournalPage.Cursor = whole.journal().next
        whole.wait(hour)
        lost(whole)
        repair(restored, from: whole, after: backup)
        #expect(restored.rows() == whole.rows())
        return restored.rows().map(\.overage)
    }

    @Test func anUpgradeWithANewWindow() {
        let found: [Int64] = overage { log in
            log.edit(.plan("pro"))
            log.take(1_200)
        } lost: { log in
            log.edit(.plan("max"), .newWindow)
            log.take(1_800)
        }
        #expect(found == [200, 0])
    }

    @Test func aTrialAndItsPlannedEnd() {
        let found: [Int64] = overage { log in
            log.edit(.plan("pro"), .until(.after(day), then: nil))
            log.take(800)
            log.wait(2 * day)
        }
        #expect(found == [0])
    }

    @Test func aGrant() {
        let found: [Int64] = overage { log in
            log.edit(.plan("pro"))
            log.edit(.grant(500))
            log.take(1_400)
        }
        #expect(found == [0])
    }

    @Test func anOwnQuotaThatHasShrunk() {
        let found: [Int64] = overage { log in
            log.edit(.plan("pro"), .quotas([quota(5_000)]))
            log.take(4_000)
            log.edit(.quotas([quota(1_000)]))
        }
        #expect(found == [0])
    }

    @Test func aLowerLimitTakesBackWhatALostOneHasForgiven() {
        let found: [Int64] = overage { log in
            log.edit(.plan("pro"))
            log.take(1_500)
            log.edit(.quotas([quota(5_000)]))
        }
        restored.edit(.quotas([]))
        #expect(found == [0] && restored.rows().map(\.overage) == [500])
    }

    @Test func callsSinceTheRestoreStay() {
        whole.edit(.plan("pro"), .newWindow)
        whole.take(1_200)
        restored.wait(hour)
        restored.reserve(Invoked(cost: 30))
        whole.wait(hour)
        repair(restored, from: whole, after: nil)
        restored.end(1, actual: 30)
        #expect(restored.rows().map(\.used) == [30, 1_200] && restored.rows().map(\.overage) == [0, 200])
    }

    @Test func theFormatBeforeRefusesSuchALine() {
        restored.use(format: 15)
        var line = LostLine(window: newYear)
        line.details = JournalLine.Row(start: newYear, end: date(1, 2), limit: 100)
        #expect(restored.edit(.replay(line)).isRefused)
    }

    @Test(arguments: Tier.sample(0..<300 as Range<UInt64>, first: 40))
    func anyStoryComesBackRowByRow(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let period: Period = random.pick([.calendar(.month), .calendar(.day), .duration(day)])
        let whole = RateLog(Self.sold(per: period))
        let restored = RateLog(Self.sold(per: period))
        let kept: Int = random.below(20)
        var backup: JournalPage.Cursor?
        for step in 0..<30 {
            if step == kept { backup = whole.journal().next }
            let tokens: Int64 = random.pick([5, 90, 400, 1_100])
            let pause: Int64 = random.pick([0, 0, 0, 0, 1, 5, 40]) * period.length / 16 + second
            let changes: [KeyRequest.Action] = [
                .plan(random.pick([nil, "pro", "max", "staff"])), .plan("pro"), .newWindow, .reset, .grant(tokens),
                .credit(tokens), .refund(tokens),
            ]
            let change: KeyRequest.Action? = random.below(2) == 0 ? random.pick(changes) : nil
            for log in step < kept ? [whole, restored] : [whole] {
                log.snapshotInterval = 8
                log.wait(pause)
                if let change { log.edit(change) } else { log.charge(log.permit(tokens)) }
            }
        }
        repair(restored, from: whole, after: backup)
        whole.wait(until: restored.ledger.table.clock.time)
        #expect(restored.rows() == whole.rows() && restored.credits == whole.credits, "seed \(seed)")
    }
}
