import MillraceLimiterCore
import MillraceLimiterModel
import MillraceModelRuns
import MillraceSimulator
import Testing

/// Calls while their keys' ranges move.
struct CleanStopTests {
    private let run = ModelRun(seed: 1, start: february20)
    private let caller: Int
    /// Twelve keys with 1,000 tokens each, which hardly refill.
    private let keys: [(bucket: RequestedBucket, key: [UInt8])]

    init() throws {
        run.perform(.wait(seconds: 3))
        caller = try #require(run.cluster.leader)
        let directory: RuleDirectory = try #require(run.cluster.nodes[caller].process?.directory)
        let limit: Limit = try Limit(tokens: 1, per: 3_600_000_000_000, burst: 1_000)
        keys = (UInt8(0)..<12).map { [$0] }.map { (directory.bucket(limit: limit, key: $0.span.bytes), $0) }
    }

    private func calls(_ cost: Int64) -> [Call] { keys.map { Call(taking: cost, from: $0.bucket, key: $0.key) } }

    /// Repeats calls while another node stops, and returns what the keys have left then.
    private func remaining(after repeated: [Call], times: Int, every pause: Int64) -> Set<Int64> {
        run.cluster.stop([(caller + 1) % 3])
        for step in 1...times {
            run.cluster.begin(repeated, from: repeated.count * step, at: caller)
            run.cluster.run(for: pause)
        }
        run.cluster.run(for: 500_000_000)
        #expect(run.cluster.living.count == 2)
        run.cluster.scriptAnswers = ScriptAnswers()
        return Set(run.cluster.answers(to: calls(0), at: caller).map(\.decision.remaining))
    }

    @Test func noNegativeCostIsLost() {
        _ = run.cluster.answers(to: calls(1_000), at: caller)
        #expect(remaining(after: calls(-1), times: 400, every: 400_000) == [400])
    }
}
