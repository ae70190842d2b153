import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

let day = 86_400 * second

func rule(_ name: String = "r", _ tokens: Int64, per period: Int64, exact: Bool = false) throws -> Rule {
    try Rule(name: name, limit: limit(tokens, per: period, burst: tokens), exact: exact)
}

extension SimulatedCluster {
    /// The tokens that a look at this node shows.
    func remaining(_ key: String, rule: String = "r", at node: Int? = nil) -> Int64? {
        decide(node ?? living[0], rule: rule, key: key, cost: 0)?.remaining
    }

    func granted(_ key: String, rule: String = "r") -> Int64 { ledger(rule: rule, key: key).comparison().granted }

    /// Asks once for each key, all at once, and returns the decisions.
    func decide(_ keys: [String], rule: String = "r") -> [Decision] {
        keepsDecisions = true
        let numbers = keys.enumerated().compactMap { request(living[$0 % living.count], rule: rule, key: $1) }
        _ = run(atMost: 3 * second) { cluster in cluster.unsettled == 0 }
        return numbers.compactMap { decisions[$0] }
    }

    /// Makes a request with a limit of the caller's own, and runs until it is decided.
    func decide(_ i: Int, _ limit: Limit, key: String, cost: Int64 = 1) -> Decision? {
        keepsDecisions = true
        guard let known = known(i, limit: limit, key: key), let number = request(i, known, cost: cost) else {
            return nil
        }
        if decisions[number] == nil { _ = run(atMost: 3 * second) { $0.decisions[number] != nil } }
        return decisions[number]
    }

    /// Lets these nodes drain, and ends each as soon as it has.
    func stopTogether(_ stopping: [Int]) {
        for i in stopping { act(i) { runtime, _ in runtime.drain() } }
        for _ in 0..<400 where stopping.contains(where: living.contains) {
            run(for: 5 * millisecond)
            for i in stopping where nodes[i].process?.runtime.hasDrained == true { crash(i, parts: 3) }
        }
        #expect(!stopping.contains(where: living.contains))
    }

    func startAll() {
        for i in nodes.indices where nodes[i].process == nil { start(i) }
        #expect(run(atMost: 5 * second) { $0.leader != nil && $0.isServedOnce })
        run(for: 50 * millisecond)
    }
}
