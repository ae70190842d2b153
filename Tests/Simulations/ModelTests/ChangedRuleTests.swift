import MillraceModelRuns
import Testing

@testable import MillraceLimiterModel

/// Calls that end after their rule or their key has changed under them.
struct ChangedRuleTests {
    private let permit = Model.Permit("r", "k", cost: 10)

    @Test func aKeyOfADeletedRateIsErasedOnceWithAnID() {
        let run = ModelRun(Model.Rule("r", rate: daily(10)))
        run.call(.delete(rule: "r"))
        let answers = [0, 2].map { run.call(.once(id: "erase", .key(rule: "r", key: "k", .erase)), at: $0) }
        #expect(answers.map(\.status) == [.ok, .ok] && answers.map(\.isReplayed) == [false, true])
        #expect(run.disagreement == nil)
    }

    @Test func aCostThatFitsTheNextWindowIsToldToWaitAlthoughOverageWasForgiven() {
        var rule = Model.Rule("r", quotas: monthly(1))
        rule.overage = 15
        let run = ModelRun(rule)
        run.take(10)
        rule.quotas = monthly(5)
        run.call(.put(rule))
        #expect(run.take(20).status == .refused && run.take(21).status == .neverPasses && run.disagreement == nil)
    }

    @Test func theUndoOfAReservationFromBeforeTheJournalHasItsID() {
        var rule = Model.Rule("r", quotas: monthly(100))
        let run = ModelRun(rule)
        let reservation: Model.Call = .reserve(id: 1, [permit], life: 300, billsProgress: false)
        run.call(.once(id: "job", reservation, attempt: "first"))
        rule.journal = .calendar(.month)
        run.call(.put(rule))
        run.call(.undo(id: "job", reservation, attempt: "first"))
        #expect(run.call(.journal(rule: "r")).journal.map(\.tokens) == [-10])
        #expect(run.disagreement == nil)
    }

    @Test func aRowThatItsRuleHasDroppedIsNoFinalBill() {
        let yearly = Model.Rule("r", quotas: [Model.Quota(500, per: .calendar(.year))])
        var other = Model.Rule("r", quotas: [Model.Quota(500, per: .calendar(.day))])
        other.keepWindows = 1
        let run = ModelRun(yearly)
        run.call(.reserve(id: 1, [permit], life: 400 * day, billsProgress: false), at: ScriptStep.client)
        run.change(.newWindow)
        run.take(1)
        run.change(.reset)
        run.perform(.wait(seconds: 3 * day))
        run.call(.put(other))
        run.call(.put(yearly))
        #expect(run.call(.commit(id: 1, actual: 0)).settled == Model.Settled(returned: 10))
        #expect(run.disagreement == nil)
    }

    @Test func aLateCommitOfTwoPermitsForOneKeyHasItsLines() {
        var rule = Model.Rule("r", quotas: quota(20, in: 30))
        rule.journal = .duration(30)
        let run = ModelRun(rule)
        run.call(.reserve(id: 1, [permit, Model.Permit("r", "k", cost: 3)], life: 300, billsProgress: true))
        run.perform(.wait(seconds: 400))
        run.call(.commit(id: 1, actual: 2))
        #expect(run.look()?.quotas.map(\.used) == [4])
        run.call(.journal(rule: "r"))
        #expect(run.disagreement == nil)
    }

    @Test func aChargeDoesNotBringBackTheNameOfAnErasedKeyThatHasFallenSilent() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(20, per: .sliding(20))]))
        run.call(.reserve(id: 1, [permit], life: hour, billsProgress: false))
        run.change(.erase)
        run.take(1)
        run.perform(.wait(seconds: 40))
        run.call(.charge(permit))
        #expect(run.look()?.quotas.map(\.used) == [0] && run.disagreement == nil)
    }
}
