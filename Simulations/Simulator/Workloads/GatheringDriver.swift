import MillraceLimiterCore

/// Sends requests for several permits, and reservations, to each node and embedded client. They use a workload's keys.
///
/// Each rule gets its first such call at a random time, which moves it to the log. About half of them stay with the
/// owners: their calls are made only if allowances decide them.
///
/// Some keys of its own are also charged afterwards, and get tokens back. No check expects a fair share for these keys.
final class GatheringDriver {
    private let workload: Workload
    private let perSecond: Int
    private let end: Int64
    /// When calls may begin to move each rule.
    private var moves: [String: Int64] = [:]

    init(_ workload: Workload, perSecond: Int, until end: Int64) {
        self.workload = workload
        self.perSecond = perSecond
        self.end = end
    }

    func start(_ cluster: SimulatedCluster) {
        guard perSecond > 0 else { return }
        // A log that crawls has no room for an entry for each request.
        if !cluster.options.conditions.crawls {
            let (rules, duration) = (workload.loads.map(\.rule), end - cluster.time)
            let early: String = rules[cluster.draws.below(rules.count, .moves)]
            for rule in rules {
                let latest: Int64 = rule == early ? duration / 2 : 3 * duration
                moves[rule] = cluster.time + cluster.draws.within(0...latest, .moves)
            }
        }
        for i in 0..<cluster.nodes.count + cluster.clients.count { again(i, cluster) }
    }

    private func again(_ i: Int, _ cluster: SimulatedCluster) {
        let pause = cluster.draws.within(0...2_000_000_000 / Int64(perSecond), .gathering, i)
        cluster.after(pause) { [self] cluster in
            guard cluster.time < end else { return }
            gather(i, cluster)
            again(i, cluster)
        }
    }

    private func gather(_ i: Int, _ cluster: SimulatedCluster) {
        func below(_ bound: Int) -> Int { cluster.draws.below(bound, .gathering, i) }
        func demand(_ maximum: Int, from loads: [Workload.Load]) -> (rule: String, key: String, cost: Int64) {
            let load = loads[below(loads.count)]
            return (load.rule, load.key(below(load.keys)), Int64(1 + below(maximum)))
        }
        if i < cluster.nodes.count, below(4) == 0 {
            let load = workload.loads[below(workload.loads.count)]
            let key = "\(SimulatedCluster.owedPrefix)\(below(2))"
            switch below(6) {
            case 0: cluster.charge(node: i, rule: load.rule, key: key, cost: Int64(1 + below(60)))
            case 1: cluster.charge(node: i, rule: load.rule, key: key, cost: -Int64(1 + below(10)))
            case 2:
                // This many requests earn an allowance, which pays for the charges among them.
                for step in 0..<Int64(12) {
                    cluster.after(step * 5_000_000) { cluster in
                        cluster.request(i, rule: load.rule, key: key)
                        cluster.charge(node: i, rule: load.rule, key: key, cost: 1)
                    }
                }
            case 3: giveBackSeries(i, key: key, cost: Int64(1 + below(4)), cluster)
            default: cluster.request(i, rule: load.rule, key: key, cost: Int64(1 + below(5)))
            }
            return
        }
        let moving: [Workload.Load] = workload.loads.filter { moves[$0.rule] ?? .max <= cluster.time }
        guard !moving.isEmpty, below(3) > 0 else {
            return cluster.gather(at: i, (0..<2).map { _ in demand(3, from: workload.loads) }, .spendIfLent)
        }
        guard below(2) == 0 else {
            return cluster.gather(at: i, (0..<2 + below(2)).map { _ in demand(3, from: moving) }, .spend)
        }
        let reserved = demand(8, from: moving)
        // Sometimes the caller uses more than it reserved, or ends the reservation too late.
        let actual = Int64(below(Int(reserved.cost) + 2))
        let wait: Int64 = cluster.draws.within(0...5 * SimulatedCluster.reservationTime / 2, .gathering, i)
        cluster.gather(at: i, [reserved], .reserve(actual: actual, after: wait))
    }

    /// Takes tokens of a caller's own limit so quickly that the node gets an allowance, and gives back a whole burst
    /// at the next node. Both nodes then take what they can.
    private func giveBackSeries(_ i: Int, key: String, cost: Int64, _ cluster: SimulatedCluster) {
        guard let limit = try? Limit(tokens: 40, per: 1_000_000_000, burst: 100) else { return }
        // A bucket that gets tokens back stops lending, so the key changes.
        let key = "\(key)-\(cluster.time / 1_000_000_000 % 5)"
        let next = (i + 1) % cluster.nodes.count
        let steps: [(node: Int, cost: Int64)] =
            Array(repeating: (i, cost), count: 6) + [(next, -100), (next, 70), (next, 20), (next, 8), (i, 8)]
        for (number, step) in steps.enumerated() {
            cluster.after(Int64(number) * 5_000_000 + (number > 6 ? 80_000_000 : 0)) { cluster in
                guard let known = cluster.known(step.node, limit: limit, key: key) else { return }
                guard step.cost > 0 else { return cluster.charge(node: step.node, known, cost: step.cost) }
                _ = cluster.request(step.node, known, cost: step.cost)
            }
        }
    }
}
