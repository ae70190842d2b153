import MillraceBasics

/// What a node says as a Sentinel: its latest ``Topology``, and the primary that follows from it.
///
/// The primary is the leader of the log, because all nodes agree on it, and because it stays when another node returns.
/// If clients cannot use the leader for longer than an election takes, it is the first node that they can use.
package struct SentinelView: Equatable, Sendable {
    /// A change of the primary. For the first primary, both nodes are the same.
    package struct Move: Equatable, Sendable {
        package var from: Topology.Node
        package var to: Topology.Node
    }

    package private(set) var topology: Topology
    /// The node that was chosen last, which may be down by now. Nil until one is chosen.
    package private(set) var primary: Topology.Node?
    /// Since when there has been no leader that clients can use, in nanoseconds.
    private var leaderlessSince: Int64?

    /// How long the primary stays without a leader, in nanoseconds. A stand-in during each election would split the
    /// clients, since many keep their node until its connection fails.
    package static let electionTime: Int64 = 1_500_000_000

    package init(_ topology: Topology) {
        self.topology = topology
        primary = nodes.first { $0.id == topology.leader && $0.isUp }
    }

    /// The nodes that have a port for Redis clients, ordered by number.
    package var nodes: [Topology.Node] {
        (topology.others.filter { $0.address != nil } + [topology.own]).sorted { $0.id < $1.id }
    }

    /// Takes a new topology at the time `now`, in nanoseconds. Returns how the primary has moved, if it has.
    package mutating func update(_ topology: Topology, now: Int64) -> Move? {
        if topology == self.topology, leaderlessSince == nil, primary != nil { return nil }
        self.topology = topology
        let (nodes, former) = (nodes, primary)
        if let leader = nodes.first(where: { $0.id == topology.leader && ($0.isUp || $0.id == former?.id) }) {
            (primary, leaderlessSince) = (leader, nil)
            // A stopping primary answers until it has handed the leadership over, and a dead one soon loses it.
            primary?.isUp = true
        } else {
            let since = leaderlessSince ?? now
            leaderlessSince = since
            primary?.isUp = false
            let standIn = now - since >= SentinelView.electionTime ? nodes.first(where: \.isUp) : nil
            primary = standIn ?? nodes.first { $0.id == former?.id } ?? primary
        }
        guard let primary, primary.id != former?.id || primary.address != former?.address else { return nil }
        return Move(from: former ?? primary, to: primary)
    }
}
