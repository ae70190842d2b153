import MillraceBasics
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// Replicas that have applied the same entries are identical, byte for byte. A rule that was confirmed as applied stays
/// applied until it is deleted.
final class ReplicaAgreement: Invariant {
    private var states: [LogIndex: UInt64] = [:]
    private var turn = 0

    init() { super.init("ReplicaAgreement") }

    override func looked(_ cluster: SimulatedCluster) {
        turn += 1
        // Compare every two seconds. A state takes a few kilobytes, and a difference does not go away.
        if turn % 100 == 0, cluster.options.checksStates { compare(cluster) }
    }

    override func ended(_ cluster: SimulatedCluster) {
        compare(cluster)
        for node in cluster.living {
            let names = Set(cluster.nodes[node].process!.runtime.ruleNames)
            for rule in cluster.options.rules where !names.contains(rule.name) {
                violated("node \(node + 1) has lost the rule '\(rule.name)'", at: cluster.time)
            }
        }
    }

    private func compare(_ cluster: SimulatedCluster) {
        var applied: [LogIndex: Int] = [:]
        for node in cluster.living { applied[cluster.nodes[node].process!.runtime.appliedIndex, default: 0] += 1 }
        for node in cluster.living {
            let runtime = cluster.nodes[node].process!.runtime.appliedIndex
            guard applied[runtime]! > 1 || states[runtime] != nil,
                let bytes = cluster.nodes[node].process!.runtime.stateBytes
            else { continue }
            let digest = FNV1a.hash(bytes)
            if let known = states[runtime], known != digest {
                violated("node \(node + 1) has another state after entry \(runtime)", at: cluster.time)
            }
            states[runtime] = digest
        }
    }
}
