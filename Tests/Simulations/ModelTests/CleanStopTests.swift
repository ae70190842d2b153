import LimiterCore
import LimiterModel
import ModelRuns
import Simulator
import Testing

/// Calls while their keys' ranges move.
struct CleanStopTests {
    @Test func noNegativeCostIsLost() throws {
        let run = ModelRun(seed: 1, start: february20)
        run.perform(.wait(seconds: 3))
        let caller: Int = try #require(run.cluster.leader)
        let directory: RuleDirectory = try #require(run.cluster.nodes[caller].process?.directory)
        let limit: Limit = try Limit(tokens: 1, per: 3_600_000_000_000, burst: 1_000)
        func calls(_ cost: Int64) -> [Call] {
            (UInt8(0)..<12).map { number in
                let key: [UInt8] = [number]
                return Call(taking: cost, from: directory.bucket(limit: limit, key: key.span.bytes), key: key)
            }
        }
        _ = run.cluster.answers(to: calls(1_000), at: caller)
        run.cluster.stop([(caller + 1) % 3])
        for step in 1...400 {
            run.cluster.begin(calls(-1), from: 12 * step, at: caller)
            run.cluster.run(for: 400_000)
        }
        run.cluster.run(for: 500_000_000)
        run.cluster.scriptAnswers = ScriptAnswers()
        #expect(Set(run.cluster.answers(to: calls(0), at: caller).map(\.decision.remaining)) == [400])
    }
}
