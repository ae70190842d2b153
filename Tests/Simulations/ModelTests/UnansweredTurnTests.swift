import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns

/// A call gets a turn at a node that is stopping, and so no answer. Its turn is given up, but its plan's rate stays.
struct UnansweredTurnTests {
    private var rule: Model.Rule {
        var rule = Model.Rule("s", rate: Model.Rate(100, per: 10), plans: ["a": Model.Plan(rate: .init(10, per: 60))])
        rule.delay = hour
        return rule
    }

    private func acquire(_ cost: Int, plan: String? = nil) -> Model.Call {
        .acquire([Model.Permit("s", "k", cost: cost, plan: plan)])
    }

    @Test func noLaterCallWaitsBehindIt() {
        let run = ModelRun(seed: 61)
        let steps: [ScriptStep] = [
            .call(.put(rule)), .call(acquire(100)), .restart([1]),
            .handover(from: [2], milliseconds: 20, acquire(2, plan: "a"), node: 2), .call(acquire(5, plan: "a")),
            .handover(from: [0], milliseconds: 60, .acquire([Model.Permit("r", "k")]), node: 0),
        ]
        for step in steps { run.perform(step) }
        let answer: Model.Answer = run.call(acquire(25), at: ScriptStep.client)
        #expect(answer.status == .ok && answer.dueIn ?? 0 == 0, "\(answer)")
        #expect(run.disagreement == nil)
    }

    /// Only a node that has died leaves the turn in the queue.
    @Test(arguments: [(Histories.Concurrent.Silence.stop, true), (.unavailable, true), (.death, false)])
    func theJudgeKnowsThat(silence: Histories.Concurrent.Silence, isAllowed: Bool) {
        var judge = Histories(precision: 0.1)
        let start = Double(february20)
        #expect(judge.check(.put(rule), [Model.Answer(.ok)], at: start) == nil)
        #expect(judge.check(acquire(100), [Model.Answer(.ok)], at: start + 1) == nil)
        let unanswered = Histories.Concurrent(acquire(2, plan: "a"), answer: nil, metFault: false, silence: silence)
        #expect(judge.check([unanswered], at: start + 5) == nil)

        // About 59 tokens are still used. Without the slow rate, it would be 10.
        var answer = Model.Answer(.ok)
        answer.dueIn = 0
        answer.remaining = [15]
        #expect((judge.check(acquire(25), [answer], at: start + 10) == nil) == isAllowed)
    }
}
