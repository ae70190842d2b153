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
    /// The number of attempts in flight at each node, and since when it has answered none of them.
    private var inFlight: [(count: Int, since: Int64)]

    private static let probeInterval: Int64 = 1_000_000_000
    /// A node that leaves its attempts unanswered for so long may have stalled, and is not preferred.
    private static let overdue: Int64 = 100_000_000

    init(_ cluster: SimulatedCluster, home: Int?) {
        (self.cluster, self.home) = (cluster, home)
        (health, probeAt) = (cluster.nodes.map { _ in .good }, cluster.nodes.map { _ in 0 })
        inFlight = cluster.nodes.map { _ in (0, 0) }
    }

    /// The nodes for a call's next round. Silent nodes get calls only if all are silent.
    func beginRound() -> [Int] {
        for node in health.indices where health[node] != .good && cluster.time >= probeAt[node] { probe(node) }
        let answering: [Int] = health.indices.filter { health[$0] != .silent }
        return answering.isEmpty ? Array(health.indices) : answering
    }

    /// The least busy of the healthiest nodes, or the leader. Any other would pass on a call that needs the log.
    func choose(among nodes: [Int], needsLog: Bool) -> Int {
        let best: Health = nodes.lazy.map { self.health[$0] }.min()!
        let equals: [Int] = nodes.filter { health[$0] == best }
        if let home, equals.contains(home) { return home }
        if needsLog, let leader, equals.contains(leader), !isOverdue(leader) { return leader }
        let fewest: Int = equals.lazy.map { self.inFlight[$0].count }.min()!
        let idlest: [Int] = equals.filter { inFlight[$0].count == fewest }
        return idlest[cluster.draws.below(idlest.count, .callers)]
    }

    private func isOverdue(_ node: Int) -> Bool {
        inFlight[node].count > 0 && cluster.time - inFlight[node].since >= KnownNodes.overdue
    }

    func beginAttempt(at node: Int) {
        if inFlight[node].count == 0 { inFlight[node].since = cluster.time }
        inFlight[node].count += 1
    }

    func endAttempt(at node: Int) { inFlight[node] = (inFlight[node].count - 1, cluster.time) }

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
