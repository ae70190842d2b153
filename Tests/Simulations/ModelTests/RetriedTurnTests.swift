import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Callers that leave their turns and ask again before the cluster knows that. One token takes 100 seconds.
struct RetriedTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)
    private let call = Model.Call.acquire([Model.Permit("r", "k")])

    /// One call passes, and two wait at the returned node, which does not own the key.
    private func fill(delay: Double, quotas: [Model.Quota] = [], hasIDs: Bool = false) throws -> Int {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 1), quotas: quotas, blockFor: 3_600)
        rule.delay = delay
        run.call(.put(rule))
        let node = (try run.owner() + 1) % 3
        for i in 0..<3 { run.perform(.call(hasIDs ? .once(id: "\(i)", call) : call, node: node)) }
        return node
    }

    @Test(arguments: [false, true]) func eachTurnExcusesOneRefusal(nodeDies: Bool) throws {
        let node = try fill(delay: 250)
        if nodeDies { run.cluster.crash(node, parts: 3) }
        let answers = (0..<3).map { _ in run.answers(to: call, at: (node + 1) % 3)[0] }
        #expect(answers.map(\.status) == [.refused, .refused, .refused])
        #expect(answers.map(\.blocked) == [[false], [false], [true]])
    }

    @Test func aFloodIsBlockedAtOnce() throws {
        let node = try fill(delay: 250)
        #expect(run.perform(.call(call, node: node, times: 10)).contains { $0.blocked == [true] })
        #expect(run.disagreement == nil)
    }

    /// The caller of the last turn disconnects and asks again at once.
    private func retry(after node: Int) throws -> Model.Answer {
        let turn = try #require(run.turns.last).decision.turnNumber
        run.cluster.act(node) { runtime, _ in runtime.abandon(turns: [turn]) }
        return run.answers(to: call, at: (node + 1) % 3)[0]
    }

    @Test(arguments: [[], monthly(3)], [false, true])
    func aPromptRetryGetsItsTurnAgain(quotas: [Model.Quota], hasIDs: Bool) throws {
        let answer = try retry(after: try fill(delay: 250, quotas: quotas, hasIDs: hasIDs))
        #expect(answer.status == .ok && (190..<200).contains(answer.dueIn ?? 0))
    }

    @Test func thePermitsOfOneKeyMustFitInPlaceOfTheTurnsTogether() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 10), blockFor: 3_600)
        rule.delay = 600
        run.call(.put(rule))
        for cost in [9, 3] { run.take(cost) }
        let answer = run.call(.acquire([Model.Permit("r", "k"), Model.Permit("r", "k", cost: 2)]))
        #expect(answer.blocked.contains(true) && run.disagreement == nil)
    }

    /// The turn is given between the refusal and its check.
    @Test(arguments: 0..<3) func aLaterTurnExcusesNoRefusal(node: Int) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), blockFor: 3_600)
        rule.delay = 600
        run.call(.put(rule))
        run.take(4)
        try run.begin(.reserve(id: 1, Model.Permit("r", "k", cost: 3)), as: 0, at: node)
        run.cluster.run(for: 15_000_000)
        try run.begin(.acquire([Model.Permit("r", "k", cost: 2)]), as: 1, at: node)
        #expect(
            run.decisions(2).map { [$0.isAllowed, $0.account?.blockedUntil != nil] } == [
                [false, true], [true, false],
            ])
    }

    @Test func callsAtOnceAreNotBlockedForAQuotaThatOneOfThemWaitsFor() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 5), quotas: monthly(10), blockFor: 3_600)
        rule.delay = 270
        run.call(.put(rule))
        run.take(5)
        let answers = run.perform(.call(.acquire([Model.Permit("r", "k", cost: 3)]), times: 3))
        #expect(answers.count { $0.blocked == [false] } == 2 && run.disagreement == nil)
    }

    @Test func aTurnUnderAnotherPlanAlsoSparesAKeyWhoseCallFailsElsewhere() throws {
        _ = try fill(delay: 250)
        run.call(.put(Model.Rule("s", quotas: monthly(0))))
        run.call(.put(Model.Rule("r", quotas: monthly(9), plans: ["a": Model.Plan(rate: daily(1))], blockFor: hour)))
        let answer = run.call(.acquire([Model.Permit("r", "k", plan: "a"), Model.Permit("s", "k")]))
        #expect(answer.blocked == [false, false] && run.disagreement == nil)
    }

    @Test func aQuotaBlocksOnceItsTurnsHaveCome() throws {
        _ = try fill(delay: 250, quotas: monthly(3))
        #expect(run.take(1).blocked == [false])
        run.perform(.wait(seconds: 200))
        #expect(run.take(1).blocked == [true] && run.disagreement == nil)
    }

    /// The node has kept the log's answer to the call that took the last token, and that answer knew of no turn.
    @Test func aBusyKeyIsToldOfTheTurnThatHasItsLastToken() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 20), quotas: monthly(21))
        rule.delay = 600
        let run = ModelRun(rule)
        let answers = run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0, times: 23))
        #expect(answers.suffix(2).allSatisfy { $0.status == .refused && $0.retryAfter <= 60 })
        #expect(run.disagreement == nil)
    }
}
