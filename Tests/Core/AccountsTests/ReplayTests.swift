import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Lines that a restore has lost, and that are put back.
struct ReplayTests {
    private let log = RateLog(shop(rate()).journaling())

    private func lost(_ tokens: Int64, credits: Int64 = 0, plan: String? = nil, in window: Int64 = newYear)
        -> KeyRequest.Action
    {
        var line = LostLine(window: window)
        (line.tokens, line.credits, line.row) = (tokens, credits, .ofPlan(plan))
        return .replay(line)
    }

    @Test func aLineCountsOnceAndChargesNoRate() {
        log.edit(.credit(500))
        for answer in [KeyAnswer.done(nil), .replayed(nil)] {
            #expect(log.edit(lost(130, credits: -30), lost(0), id: "repair") == answer)
        }
        #expect(log.bill == ["- 130 30 0"] && log.credits == 470 && log.used() == 0)
        #expect(log.lines.suffix(2) == ["replay 130 130 -30 470", "replay 0 130 0 470"])
        #expect(log.ledger.table.pastChanges.count == 1)
    }

    @Test func whatTheBalanceLacksIsOverage() {
        log.edit(.credit(10))
        log.edit(lost(130, credits: -30))
        #expect(log.bill == ["- 130 10 20"] && log.lines.last == "replay 130 130 -10 0")
    }

    @Test func aLostUndoLeavesWhatReservationsHold() {
        log.take(20)
        log.stream(30, as: 1)
        log.edit(lost(-45))
        #expect(log.lines.last == "replay -20 30 0 0")
        log.end(1, actual: 5)
        #expect(log.bill == ["- 5 0 0"])
    }

    @Test func lostCallsComeBeforeThoseSinceTheRestore() {
        log.take(40)
        log.edit(.plan("pro"))
        log.charge(log.permit(950))
        log.edit(lost(50))
        #expect(log.bill == ["- 90 0 0", "pro 950 0 40"])
    }

    @Test func aLostTrialHasARowBeforeThePresentPlans() {
        log.take(40)
        for _ in 0..<2 { log.edit(lost(500, plan: "pro")) }
        #expect(log.bill == ["pro 1000 0 40", "- 40 0 0"])
    }

    @Test func endedWindowsAreMadeInAnyOrder() {
        log.wait(until: date(10, 5))
        log.take(5)
        for month in [2, 4, 1, 2] { log.edit(lost(Int64(month), in: date(1, month))) }
        #expect(log.rows().map(\.start) == [1, 2, 4, 5].map { date(1, $0) } && log.rows().map(\.used) == [1, 4, 4, 5])
        #expect(log.page(.previous).keys.flatMap(\.usage).map(\.used) == [4])
        #expect(log.journal().entries.compactMap(\.line.figures?.window).suffix(4) == [2, 4, 1, 2].map { date(1, $0) })
    }

    @Test func aWindowThatIsNoLongerKeptOnlyChangesTheBalance() {
        log.edit(.credit(50))
        log.edit(lost(130, credits: -30, in: newYear - 900 * day))
        #expect(log.bill.isEmpty && log.lines.last == "replay 0 0 -30 20")
    }

    @Test func whatCannotBeReplayedChangesNothing() {
        for wrong in [lost(1, plan: "gone"), lost(1, in: date(1, 2))] { #expect(log.edit(lost(1), wrong).isRefused) }
        log.follow([shop()])
        #expect(log.edit(lost(1)).isRefused && log.bill.isEmpty)
    }

    /// One log has all calls. The other has lost the later ones, and gets their lines.
    @Test(arguments: Tier.sample(0..<300 as Range<UInt64>, first: 40))
    func aRepairedKeyHasTheRowsAndTheBalanceThatItWouldHaveHad(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let period: Period = random.pick([.calendar(.month), .calendar(.day), .duration(day)])
        let plans: [Plan] = try! [
            Plan(name: "pro", quotas: [quota(400, period)], overage: 500), Plan(name: "staff", isUnlimited: true),
        ]
        let sold: Rule = rule(quota(100, period), quota(9_000, .calendar(.hour)), plans: plans).journaling(period)
        let (whole, restored): (RateLog, RateLog) = (RateLog(sold), RateLog(sold))
        var (backup, upgrades): (JournalPage.Cursor?, [String]) = (nil, random.pick([["pro"], ["pro", "staff"], []]))
        let kept: Int = random.below(20)
        for log in [whole, restored] { (log.snapshotInterval, _) = (8, log.edit(.credit(300))) }
        for step in 0..<30 {
            if step == kept { backup = whole.journal().next }
            let (kind, cost, pause): (Int, Int64, Int64) = (
                random.below(10), random.pick([5, 30, 120]), random.pick([0, 0, 0, 0, 1, 5, 40]) * period.length / 16
            )
            let plan: String? = kind == 0 ? upgrades.first : nil
            if plan != nil { upgrades.removeFirst() }
            for log in [whole, restored] { log.wait(pause + second) }
            for log in step < kept ? [whole, restored] : [whole] {
                if let plan { log.edit(.plan(plan)) }
                if kind < 8 { log.take(cost) } else { log.charge(log.permit(cost)) }
            }
        }
        let lines: [JournalLine] = whole.journal(after: backup).entries.map(\.line)
        if case .plan(let name)? = lines.last(where: { $0.kind == .terms })?.terms?.all[0] {
            restored.edit(.plan(name))
        }
        for line in lines {
            guard let figures = line.figures else { continue }
            var again = LostLine(window: figures.window)
            (again.at, again.tokens, again.credits) = (line.at, figures.tokens, figures.credits)
            again.row = .ofPlan(figures.plan == "" ? nil : figures.plan)
            #expect(restored.edit(.replay(again)) == .done(nil))
        }
        let (expected, repaired) = (summary(of: whole), summary(of: restored))
        #expect(repaired == expected && restored.credits == whole.credits, "seed \(seed)")
    }

    private func summary(of log: RateLog) -> [String] {
        log.rows().map { row in
            "\(row.period.name) \((row.start - newYear) / (60 * second)) \(row.plan ?? "-") "
                + "\(row.used) \(row.fromCredits) \(row.overage)"
        }.sorted()
    }
}
