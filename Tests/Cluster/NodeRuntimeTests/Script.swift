import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Raft
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// Three nodes, and callers that make any kind of call for the key "k".
final class Script {
    let cluster: SimulatedCluster

    init(
        seed: UInt64 = 1, _ rules: [Rule], refills: OutageRefill = .always, keyMemory: Int? = nil,
        configure: (inout SimulatedCluster.Options) -> Void = { _ in }
    ) {
        var options = SimulatedCluster.Options()
        (options.outageRefill, options.keyMemory) = (refills, keyMemory ?? options.keyMemory)
        configure(&options)
        cluster = SimulatedCluster(seed: seed, options: options)
        cluster.form()
        cluster.change(cluster.leader!, rules.map { .put($0) })
        cluster.scriptAnswers = ScriptAnswers()
    }

    func home(of rule: String = "r") -> MoveCause? {
        cluster.nodes[cluster.leader!].process!.runtime.home(ofRule: rule)
    }

    /// The owner of the key, and a living node that is not.
    var owner: Int { cluster.owner(rule: "r", key: "k") }
    var other: Int { cluster.living.first { $0 != owner }! }

    func permit(_ cost: Int64, rule: String = "r", at node: Int? = nil) -> JointCall.Permit {
        var bucket: RequestedBucket = cluster.bucket(node ?? cluster.living[0], rule: rule, key: "k")!
        bucket.listsLimits = true
        return JointCall.Permit(bucket: bucket, key: Array("k".utf8), cost: cost)
    }

    func call(_ cost: Int64, rule: String = "r", id: String? = nil, at node: Int? = nil) -> Call {
        let permit: JointCall.Permit = permit(cost, rule: rule, at: node)
        return Call(taking: cost, from: permit.bucket, key: permit.key).idempotent(
            by: id.flatMap { IdempotencyKey($0) })
    }

    @discardableResult
    func decide(_ call: Call, at node: Int? = nil) -> Decision {
        cluster.begin([call], from: 0, at: node ?? cluster.living[0])
        let isAnswered: Bool = cluster.run(atMost: 10 * second) { $0.scriptAnswers!.decided[0] != nil }
        #expect(isAnswered && cluster.failures == [])
        return cluster.scriptAnswers!.decided.removeValue(forKey: 0)?.decision ?? .unavailable(.timeout, limit: 0)
    }

    @discardableResult
    func take(_ cost: Int64, rule: String = "r", id: String? = nil, at node: Int? = nil) -> Decision {
        decide(call(cost, rule: rule, id: id, at: node), at: node)
    }

    /// What the key has used of each of its limits; the rate comes first.
    func used(rule: String = "r") -> [Int64] {
        let look: Decision = take(0, rule: rule)
        return look.account?.limits.map(\.used) ?? [look.limit - look.remaining]
    }

    /// Takes tokens at each node until it admits no more, and returns how many have passed.
    func takeAll(at nodes: [Int]? = nil) -> Int64 {
        var passed: Int64 = 0
        for node in nodes ?? cluster.living {
            for cost in [32, 8, 1] as [Int64] {
                while passed < 1_000, take(cost, at: node).isAllowed { passed += cost }
            }
        }
        return passed
    }

    /// Makes a call, and lets it run for so long. Its answer comes from ``finishBegun(after:)``.
    func begin(_ call: Call, at node: Int, for time: Int64) {
        cluster.begin([call], from: 1, at: node)
        cluster.run(for: time)
    }

    func finishBegun(after time: Int64) -> Decision? {
        cluster.run(for: time)
        return cluster.scriptAnswers!.decided.removeValue(forKey: 1)?.decision
    }
}
