import MillraceNodeRuntime

/// What an ``HTTPClient`` knows of the nodes, from their last answers.
final class KnownNodes {
    /// The best comes first.
    enum Health: Comparable {
        case good
        /// The node answers, but has given no verdict.
        case undecided
        case silent
    }

    private unowned let cluster: SimulatedCluster
    /// The node that gets the calls while it is as healthy as any other.
    private let home: Int?
    private var health: [Health]
    private var probeAt: [Int64]
    private var leader: Int?

    private static let probeInterval: Int64 = 1_000_000_000

    init(_ cluster: SimulatedCluster, home: Int?) {
        (self.cluster, self.home) = (cluster, home)
        (health, probeAt) = (cluster.nodes.map { _ in .good }, cluster.nodes.map { _ in 0 })
    }

    /// The nodes for a call's next round. Silent nodes get calls only if all are silent.
    func beginRound() -> [Int] {
        for node in health.indices where health[node] != .good && cluster.time >= probeAt[node] { probe(node) }
        let answering: [Int] = health.indices.filter { health[$0] != .silent }
        return answering.isEmpty ? Array(health.indices) : answering
    }

    /// One of the healthiest nodes. Any node but the leader would pass on a call that needs the log.
    func choose(among nodes: [Int], needsLog: Bool) -> Int {
        let best: Health = nodes.lazy.map { self.health[$0] }.min()!
        let equals: [Int] = nodes.filter { health[$0] == best }
        if let home, equals.contains(home) { return home }
        if needsLog, let leader, equals.contains(leader) { return leader }
        return equals[cluster.draws.below(equals.count, .callers)]
    }

    /// A verdict by a rule's `onIsolation` shows only that the node answers.
    func noteVerdict(of node: Int, isIsolated: Bool, isFromLeader: Bool) {
        note(isIsolated ? min(health[node], .undecided) : .good, of: node)
        if isFromLeader { leader = node }
    }

    func note(_ found: Health, of node: Int) {
        (health[node], probeAt[node]) = (found, cluster.time + KnownNodes.probeInterval)
        if leader == node { leader = nil }
    }

    /// Asks for `/readyz` in the background, so that no call has to find out whether the node is back.
    private func probe(_ node: Int) {
        probeAt[node] = cluster.time + HTTPClient.attemptTimeout + KnownNodes.probeInterval
        let exchange = HTTPExchange<Bool>(with: node, cluster) { [self] outcome in
            guard case .answered(let isReady, _) = outcome else { return note(.silent, of: node) }
            note(isReady ? .good : .undecided, of: node)
        }
        exchange.send(timeout: HTTPClient.attemptTimeout, whileStarting: false) { [unowned cluster] caller, reply in
            reply(cluster.nodes[node].process!.runtime.notReadyReason(now: cluster.clock(of: caller)) == nil)
        }
    }
}
