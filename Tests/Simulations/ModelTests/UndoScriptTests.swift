import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// Undo, progress, notices and the journal in figures that need no model. The runs begin on 20 February.
struct UndoScriptTests {
    private let rule: Model.Rule = {
        var rule = Model.Rule("r", quotas: monthly(10), plans: ["pro": Model.Plan(quotas: monthly(100))])
        (rule.notifyAt, rule.notifyAtCredits, rule.journal) = ([80, 100], [5, 0], .calendar(.month))
        return rule
    }()
    private let months: Model.Call = .pastUsage(rule: "r", key: "k", per: .calendar(.month), seconds: 400 * day)

    private func take(_ cost: Int) -> Model.Call { .acquire([Model.Permit("r", "k", cost: cost)]) }

    private func stream(_ cost: Int, as id: Int) -> Model.Call {
        .reserve(id: id, [Model.Permit("r", "k", cost: cost)], life: 300, billsProgress: true)
    }

    private func notices(_ run: ModelRun) -> [String] {
        run.call(.notices(rule: "r"), at: 2).notices.map { notice in
            notice.credits.map { "\($0)" } ?? "\(notice.percent)%"
        }
    }

    @Test func theLastInvocationTakesACallBackWithItsCredits() {
        let run = ModelRun(rule)
        run.change(.credit(6))
        for (node, attempt) in ["a", "b"].enumerated() {
            run.call(.once(id: "job", take(14), attempt: attempt), at: node)
        }
        #expect(run.call(.undo(id: "job", take(14), attempt: "a")).undo == .replayed && run.look()?.credits == 2)
        run.perform(.crash([0, 1, 2]))
        #expect(run.call(.undo(id: "job", take(14), attempt: "b")).undo == .undone && run.look()?.credits == 6)
        #expect(
            run.call(.journal(rule: "r"), at: 1).journal == [
                Model.Line(key: "k", kind: "call", id: "job", labels: ["try": "a"], tokens: 14),
                Model.Line(key: "k", kind: "undo", id: "job", labels: ["try": "b"], tokens: -14),
            ])
        #expect(run.disagreement == nil)
    }

    @Test func anAttemptThatComesAfterItsUndoCountsNothing() {
        let run = ModelRun(rule)
        #expect(run.call(.undo(id: "job", take(4), attempt: "a")).undo == .unknown)
        #expect(run.call(.once(id: "job", take(4), attempt: "a"), at: 1).status == .neverPasses)
        #expect(run.call(.once(id: "job", take(4), attempt: "b"), at: 2).status == .ok)
        #expect(run.look()?.quotas[0].used == 4 && run.disagreement == nil)
    }

    @Test func anUndoAfterARefundLeavesReservedTokens() {
        let run = ModelRun(rule)
        run.call(.once(id: "job", take(6), attempt: "a"))
        run.change(.refund(5))
        run.reserve(3, as: 1)
        run.call(.undo(id: "job", take(6), attempt: "a"))
        #expect(run.look()?.quotas.map { [$0.used, $0.reserved] } == [[3, 3]] && run.disagreement == nil)
    }

    @Test func aStreamWhoseWorkerDiesIsBilledItsLastProgress() {
        let run = ModelRun(rule)
        run.call(stream(9, as: 1))
        #expect([4, 2, 10].map { run.call(.progress(id: 1, used: [$0]), at: 1).progress } == [[4], [4], nil])
        run.perform(.wait(seconds: 30 * day))
        #expect(run.call(.commit(id: 1, actual: 7)).progress == [4])
        #expect(run.call(months).past?.rows.map(\.used) == [4])
        #expect(run.call(.journal(rule: "r")).status == .ok && run.disagreement == nil)
    }

    @Test func onlyAnotherInvocationReservesAnewAfterACancel() {
        let run = ModelRun(rule)
        run.call(.once(id: "job", stream(9, as: 1), attempt: "a"))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.call(.once(id: "job", stream(9, as: 2), attempt: "a")).ended == .cancelled)
        #expect(!run.call(.once(id: "job", stream(9, as: 3), attempt: "b")).isReplayed)
        run.call(.undo(id: "job", stream(9, as: 1), attempt: "a"))
        #expect(run.look()?.quotas[0].reserved == 9 && run.disagreement == nil)
    }

    @Test func aRefusalGivesItsNoticesOnceAndAnUpgradeArmsThemAgain() {
        let run = ModelRun(rule)
        run.change(.credit(3))
        run.take(7)
        for node in [0, 1] { #expect(run.take(8, at: node).status == .refused) }
        #expect(notices(run) == ["100%", "0"])
        run.change(.plan("pro"))
        run.take(73)
        #expect(notices(run) == ["100%", "0", "80%"] && run.disagreement == nil)
    }

    @Test func aRefusalThatAReservationCausesGivesNoNotice() {
        let run = ModelRun(rule)
        run.reserve(7, as: 1)
        #expect(run.take(8).status == .refused && notices(run) == [] && run.disagreement == nil)
    }

    @Test func aUsageThatIsSetUnderAPlanWithoutAQuotaArmsNoShareBehindIt() {
        var rule = rule
        rule.plans["open"] = Model.Plan(quotas: [])
        let run = ModelRun(rule)
        run.take(8)
        run.change(.used(9, per: .calendar(.month)), plan: "open")
        #expect(notices(run) == ["80%"] && run.disagreement == nil)
    }

    @Test func anUndoOfACancelledJobLeavesItsIdToTheNextTry() {
        let run = ModelRun(rule)
        for attempt in ["a", "b"] { run.call(.once(id: "job", stream(4, as: 1), attempt: attempt)) }
        run.call(.commit(id: 1, actual: 0))
        run.call(.once(id: "job", stream(4, as: 2), attempt: "c"))
        #expect(run.call(.undo(id: "job", stream(4, as: 1), attempt: "b")).undo == .undone)
        #expect(run.call(.once(id: "job", stream(4, as: 3), attempt: "c")).isReplayed && run.disagreement == nil)
    }

    @Test func aReplayTellsOfItsEndWhileAnyOfItsRulesRemembersIt() {
        var longer = rule
        longer.rememberIdsFor = day
        let run = ModelRun(longer, Model.Rule("s", rate: daily(10)))
        let permits = [Model.Permit("r", "k"), Model.Permit("s", "k")]
        run.call(.once(id: "job", .reserve(id: 1, permits, life: 300)))
        run.perform(.wait(seconds: 2 * hour))
        #expect(run.call(.once(id: "job", .reserve(id: 2, permits, life: 300))).ended == .expired)
    }

    @Test func aSilentTrialEndsIntoANewWindow() {
        let run = ModelRun(rule)
        run.change(.until(.after(seconds: day), then: "pro", newWindow: true))
        run.take(7)
        run.perform(.wait(seconds: 3 * day))
        run.take(100)
        #expect(run.call(months).past?.rows.map { "\($0.used) \($0.plan ?? "trial")" } == ["7 trial", "100 pro"])
        #expect(run.call(.journal(rule: "r")).status == .ok && run.disagreement == nil)
    }
}
