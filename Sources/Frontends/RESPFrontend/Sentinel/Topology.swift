public import MillraceBasics

/// What one node knows of its cluster, as far as Sentinel clients need it.
public struct Topology: Equatable, Sendable {
    /// A member of the cluster.
    public struct Node: Equatable, Sendable {
        public var id: NodeID
        /// Where Redis clients reach the node. Nil if it has no port for them, or has not announced it yet.
        ///
        /// A node that has no address for itself names the one at which the asking client has reached it.
        public var address: Address?
        /// Whether clients should use the node: it is connected to this one, and is not known to be stopping.
        public var isUp: Bool

        public init(id: NodeID, address: Address?, isUp: Bool) {
            self.id = id
            self.address = address
            self.isUp = isUp
        }
    }

    /// The node that has this view.
    public var own: Node
    /// The other members, in any order.
    public var others: [Node]
    /// The leader of the cluster's log; nil while none is known.
    public var leader: NodeID?

    public init(own: Node, others: [Node], leader: NodeID?) {
        self.own = own
        self.others = others
        self.leader = leader
    }

    /// A node without others, which is its own primary.
    public static let alone = Topology(
        own: Node(id: NodeID(rawValue: 1), address: nil, isUp: true), others: [], leader: NodeID(rawValue: 1))
}
