/// The node and the cluster that a data folder belongs to. No other node may use the folder, since it would take over
/// the first node's votes.
public struct DataIdentity: Equatable, Sendable {
    /// The node's number.
    public var node: UInt32
    /// The cluster's name: any text that never changes while the cluster exists. An empty name matches every folder,
    /// for callers whose log itself says to which cluster it belongs.
    public var cluster: String

    /// The identity of one node in one cluster.
    public init(node: UInt32, cluster: String) {
        self.node = node
        self.cluster = cluster
    }

    /// Whether this node may use a folder with the identity `found`.
    func fits(_ found: DataIdentity) -> Bool { node == found.node && (cluster.isEmpty || cluster == found.cluster) }
}

/// The data folder belongs to another node or cluster.
public struct IdentityMismatch: Error, Equatable, Sendable, CustomStringConvertible {
    /// The identity that the caller gave.
    public var expected: DataIdentity
    /// The identity stored in the folder.
    public var found: DataIdentity

    /// A mismatch between a caller's identity and a folder's.
    public init(expected: DataIdentity, found: DataIdentity) {
        self.expected = expected
        self.found = found
    }

    public var description: String {
        if expected.node != found.node {
            return """
                The data folder belongs to node \(found.node), but this is node \(expected.node). \
                Give each node its own data folder, or start this one with its old number.
                """
        }
        return """
            The data folder belongs to the cluster "\(found.cluster)", but this node is configured for the cluster \
            "\(expected.cluster)". Correct the configuration, or keep this folder and name a new one to join as new.
            """
    }
}
