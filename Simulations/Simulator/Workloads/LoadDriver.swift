import MillraceLimiterCore

/// Sends a workload's requests to every node until it is stopped. They wait as long as their rule allows.
final class LoadDriver {
    private let workload: Workload
    private var hasStopped = false
    /// The keys that were looked up: by load and node, then by number.
    private var known: [[SimulatedCluster.KnownKey?]] = []
    /// The maximum number of keys of a load that are looked up once and remembered.
    private static let maximumKnown = 2_048

    init(_ workload: Workload) { self.workload = workload }

    func stop() { hasStopped = true }

    func start(_ cluster: SimulatedCluster) {
        for (number, load) in workload.loads.enumerated() {
            for _ in 0..<8 { known.append(Array(repeating: nil, count: min(load.keys, LoadDriver.maximumKnown))) }
            for node in cluster.nodes.indices where load.onlyNode == nil || load.onlyNode == node {
                let entity = number * 8 + node
                switch load.pattern {
                case .steady:
                    guard load.perSecond > 0 else { continue }
                    again(entity, in: 0...2 * Int64(1e9 / load.perSecond), cluster) { [self] cluster in
                        ask(load, entity, node, cluster)
                    }
                case .bursts(let every, let count):
                    again(entity, in: every / 2...every * 3 / 2, cluster) { [self] cluster in
                        for _ in 0..<count { ask(load, entity, node, cluster) }
                    }
                }
            }
        }
    }

    /// Starts embedded clients with one load each. Together they send half as many requests as the nodes' own callers.
    func start(clients count: Int, _ cluster: SimulatedCluster) {
        for i in 0..<count {
            let load = workload.loads[i % workload.loads.count]
            let share = max(1, count / workload.loads.count)
            let perSecond = min(50, max(1, load.perSecond * Double(cluster.nodes.count) / 2 / Double(share)))
            let client = cluster.addClient()
            let entity = 10_000 + client
            again(entity, in: 0...2 * Int64(1e9 / perSecond), cluster) { cluster in
                let (key, cost, priority) = LoadDriver.draw(load, entity, cluster)
                cluster.clientRequest(
                    client, rule: load.rule, key: load.key(key), cost: cost, wait: .max, priority: priority)
            }
        }
    }

    /// Repeats `body` at random intervals until the driver is stopped.
    private func again(
        _ entity: Int, in interval: ClosedRange<Int64>, _ cluster: SimulatedCluster,
        _ body: @escaping (SimulatedCluster) -> Void
    ) {
        cluster.after(cluster.draws.within(interval, .load, entity)) { [self] cluster in
            guard !hasStopped else { return }
            body(cluster)
            again(entity, in: interval, cluster, body)
        }
    }

    /// Draws a request's key, cost and priority.
    private static func draw(
        _ load: Workload.Load, _ entity: Int, _ cluster: SimulatedCluster
    ) -> (Int, Int64, Priority) {
        let (key, cost) = load.drawKeyAndCost(entity, &cluster.draws)
        return (key, cost, load.drawPriority(entity, &cluster.draws))
    }

    private func ask(_ load: Workload.Load, _ entity: Int, _ node: Int, _ cluster: SimulatedCluster) {
        let (key, cost, priority) = LoadDriver.draw(load, entity, cluster)
        if cluster.nodes[node].process?.directory == nil {
            cluster.see(rule: load.rule, key: load.key(key), cost: cost, of: nil)
        } else if key < LoadDriver.maximumKnown {
            if known[entity][key]?.isValid(at: node, cluster) != true {
                known[entity][key] = cluster.known(node, rule: load.rule, key: load.key(key))
            }
            if let key = known[entity][key] { cluster.request(node, key, cost: cost, wait: .max, priority: priority) }
        } else {
            cluster.request(
                node, rule: load.rule, key: load.key(key), cost: cost, wait: .max, priority: priority)
        }
    }
}

extension Workload.Load {
    /// The name of its n-th key.
    package func key(_ number: Int) -> String { keyName ?? "\(rule)-\(plan.map { $0 + "-" } ?? "")\(number)" }

    /// The number of a request's key, and its cost.
    func drawKeyAndCost(_ entity: Int, _ draws: inout Draws) -> (key: Int, cost: Int64) {
        let key: Int = keys == 1 ? 0 : draws.below(keys, .key, entity)
        return (key, minimumCost == maximumCost ? minimumCost : draws.within(minimumCost...maximumCost, .cost, entity))
    }

    func drawPriority(_ entity: Int, _ draws: inout Draws) -> Priority {
        draws.chance(permille: 10 * (criticalPercent ?? 0), .priority, entity) ? .critical : .normal
    }
}
