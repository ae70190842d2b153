package import MillraceClusterState
package import MillraceLimiterCore
package import MillraceNodeRuntime
import Raft

/// The state of the cluster, for tests, invariants and people.
extension SimulatedCluster {
    package var living: [Int] { nodes.indices.filter { nodes[$0].process != nil } }

    /// The node that leads in the latest term.
    package var leader: Int? {
        living.filter { nodes[$0].process!.vitals.role == .leader }
            .max { nodes[$0].process!.vitals.term < nodes[$1].process!.vitals.term }
    }

    package func view(_ i: Int) -> NodeView { nodes[i].process!.runtime.view }

    /// The process that serves a range and has the latest epoch of it.
    package func owner(of range: RangeID) -> Int? {
        let bit = UInt64(1) << UInt64(range.rawValue)
        let serving = living.filter { nodes[$0].process!.vitals.served & bit != 0 }
        return serving.max {
            nodes[$0].process!.runtime.epoch(of: range) < nodes[$1].process!.runtime.epoch(of: range)
        }
    }

    /// What a range's axis reads at its owner; nil if it has none.
    package func axis(of range: RangeID) -> Int64? {
        owner(of: range).flatMap { nodes[$0].process!.runtime.axis(of: range, now: nodes[$0].clock(at: time))?.ns }
    }

    /// How many ranges each living node serves.
    package var servedCounts: [Int] { living.map { nodes[$0].process!.vitals.served.nonzeroBitCount } }

    /// Whether each range is served by exactly one process.
    package var isServedOnce: Bool {
        let masks = living.map { nodes[$0].process!.vitals.served }
        return masks.reduce(0) { $0 | $1 } == .max && masks.reduce(0) { $0 + $1.nonzeroBitCount } == RangeID.count
    }

    /// Proposes rules at a node and runs until all living nodes that can be reached have them, for at most five
    /// seconds.
    @discardableResult
    package func change(_ i: Int, _ changes: [RuleChange]) -> Completion.Result? {
        let number = act(i) { runtime, _ in runtime.change(rules: changes) }
        _ = run(atMost: 5_000_000_000) { $0.completions[number] != nil }
        run(for: 100_000_000)
        return completions[number]
    }

    /// Runs until the cluster is formed, its rules are in force and all ranges are served. Traps if that takes more
    /// than ten seconds.
    package func form() {
        do { try formOrThrow() } catch { preconditionFailure(error.description) }
    }

    /// The same for conditions from a file, which may be too harsh.
    func formOrThrow() throws(FormationError) {
        guard run(atMost: 10_000_000_000, until: { $0.leader != nil && $0.isServedOnce }) else {
            throw FormationError(description: "the cluster does not form within ten seconds under its conditions")
        }
        guard !options.rules.isEmpty else { return }
        let result = change(leader!, options.rules.map { .put($0) })
        guard case .applied = result else {
            throw FormationError(description: "the rules were not applied: \(result.map { "\($0)" } ?? "no answer")")
        }
    }

    /// All violations so far of the rules that must hold at any time.
    package func problems() -> [String] {
        let promise = Promise(rho: parameters.rho)
        promise.ended(self)
        return failures + promise.violations.map { "seed \(seed): \($0.what)" }
            + books.overstated.map { "seed \(seed): callers of \($0) heard of more admissions than owners made" }
    }

    /// A human-readable description of a key's state at each living node.
    package func describe(rule: String, key: String) -> String {
        var lines: [String] = []
        for i in living {
            guard let bucket = bucket(i, rule: rule, key: key) else { continue }
            let now = nodes[i].clock(at: time)
            let view = view(i)
            let owner = view.ranges[bucket.range.index]
            let held = nodes[i].process!.store.table.held(
                bucket.id, scaled: parameters.drift.longest(now.ns))
            var line =
                "node \(i): range \(bucket.range) owner \(owner.owner.map { Int($0.rawValue) - 1 } ?? -1) epoch \(owner.epoch) "
            line += "role \(view.raft.role) term \(view.raft.term) applied \(view.raft.appliedIndex) held \(held) ns "
            line += "waiting \(view.waitingAtHolder) at owner \(view.waitingAtOwner)"
            if let known = nodes[i].process!.runtime.inspect(bucket, key: Array(key.utf8), now: now) {
                line += " tat is \(known) ns ahead"
            }
            lines.append(line)
        }
        return lines.joined(separator: "\n")
    }
}
