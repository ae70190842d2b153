import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Calls of an embedded client that may wait. One token takes 100 seconds.
struct ClientTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)
    private let call = Model.Call.acquire([Model.Permit("r", "k")])

    private func put(burst: Int, quota: Int?) {
        var rule = Model.Rule(
            "r", rate: Model.Rate(1, per: 100, burst: burst), quotas: quota.map { monthly($0) } ?? [])
        rule.delay = 3_600
        run.call(.put(rule))
    }

    /// When the turns come, in hundreds of seconds.
    private func turns(of call: Model.Call, at node: Int = ScriptStep.client, times: Int = 1) -> [Int] {
        run.perform(.call(call, node: node, times: times)).filter { $0.status == .ok }
            .map { Int(($0.dueIn! / 100).rounded()) }.sorted()
    }

    @Test(arguments: [1, 10]) func callsThatTheQuotaRefusesKeepNothingOfTheRate(burst: Int) {
        put(burst: burst, quota: 2)
        #expect(turns(of: call, times: 8) == (burst == 1 ? [0, 1] : [0, 0]))
        run.call(.key(rule: "r", key: "k", .grant(100)))
        #expect(turns(of: .acquire([Model.Permit("r", "k", cost: max(1, burst - 2))])) == [burst == 1 ? 2 : 0])
        #expect(run.disagreement == nil)
    }

    @Test(arguments: [nil, 5, 1_000_000], [[], [ScriptStep.restart([0, 1, 2])]])
    func aCancelledWaitComesBack(quota: Int?, meanwhile: [ScriptStep]) {
        put(burst: 1, quota: quota)
        #expect(turns(of: call) + turns(of: call) + turns(of: call) == [0, 1, 2])
        for step in meanwhile + [.hangUp(node: ScriptStep.client)] { run.perform(step) }
        #expect(run.look()?.quotas.map(\.used) == (quota == nil ? [] : [1]))
        #expect(turns(of: call, at: 0, times: 2) == [1, 2] && run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client], [[], monthly(1_000_000)])
    func shortWaitsComeBackToo(node: Int, quotas: [Model.Quota]) {
        var rule = Model.Rule("r", rate: Model.Rate(20, per: 1, burst: 1), quotas: quotas)
        rule.delay = 5
        run.call(.put(rule))
        #expect(run.answers(to: call, at: node, times: 9).allSatisfy { $0.status == .ok })
        let turns = run.turns.map(\.decision.turnNumber)
        if node == ScriptStep.client {
            run.cluster.abandon(turns: turns, atClient: 0)
        } else {
            run.cluster.act(node) { runtime, _ in runtime.abandon(turns: turns) }
        }
        run.cluster.run(for: 120_000_000)
        #expect(turns.count == 8 && run.answers(to: call, at: 1)[0].dueIn == 0)
    }
}
