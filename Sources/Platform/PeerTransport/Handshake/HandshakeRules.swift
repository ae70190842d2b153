package import MillraceBasics
package import MillraceWire

/// Decides whether this node accepts a hello. It does no I/O.
///
/// Strangers can read the refusals, so these never name this node's cluster.
package struct HandshakeRules: Sendable {
    /// This cluster's number; 0 while this node does not belong to one.
    package var cluster: UInt64
    package var node: NodeID
    package var incarnation: UInt64
    /// Whether to accept nodes of this cluster that are not among the peers.
    package var acceptsUnknownMembers = false

    package init(cluster: UInt64, node: NodeID, incarnation: UInt64) {
        self.cluster = cluster
        self.node = node
        self.incarnation = incarnation
    }

    /// The reason to refuse the sender of `reading`; nil if it can be the node that it claims to be.
    ///
    /// - Parameters:
    ///   - dialled: the node that we dialled; nil if the other side dialled.
    ///   - isMember: whether a node is one of our peers.
    package func refusal(of reading: Hello.Reading, dialled: NodeID?, isMember: (NodeID) -> Bool) -> Refusal? {
        let hello: Hello
        switch reading {
        case .hello(let it): hello = it
        case .otherVersion(let version): return otherVersion(version)
        }
        if let refusal = refusal(of: hello.node, in: hello.cluster) { return refusal }
        // A seed may be a name that resolves to all nodes, this one included.
        if hello.node == node, hello.target == NodeID(0) {
            guard cluster != 0, hello.cluster == 0, hello.incarnation != incarnation else {
                return redundant(node)
            }
            return Refusal(.unknownNode, "another process is node \(node) of a cluster here; give each node its own id")
        }
        if hello.node == node, hello.incarnation == incarnation {
            return Refusal(
                .wrongNode,
                "the address configured for node \(hello.target) on node \(node) leads back to node \(node) itself;"
                    + " correct the address of node \(hello.target)")
        }
        guard hello.node != node else {
            return Refusal(
                .duplicateNode,
                "two processes run as node \(node); stop one of them, or give it an id and a data directory of its own")
        }
        guard hello.target == node || hello.target == NodeID(0) else {
            return Refusal(
                .wrongNode,
                "node \(hello.node) looks for node \(hello.target) here, but this is node \(node); correct the address"
                    + " of node \(hello.target) in the configuration of node \(hello.node)")
        }
        guard dialled == nil || dialled == NodeID(0) || hello.node == dialled else {
            return Refusal(
                .wrongNode,
                "node \(node) looks for node \(dialled!) at this address, but this is node \(hello.node); correct the"
                    + " address of node \(dialled!) in the configuration of node \(node)")
        }
        // A node without a cluster does not know the members. They find it, once it has been added.
        let mayBeMember =
            cluster == 0 ? hello.cluster != 0 : acceptsUnknownMembers && hello.cluster == cluster
        guard isMember(hello.node) || mayBeMember else {
            return Refusal(
                cluster == 0 ? .noCluster : .unknownNode,
                "node \(hello.node) is not a member of the cluster as node \(node) knows it; add it with 'millrace member"
                    + " add', or start it with a member's id")
        }
        return nil
    }

    /// The reason to refuse a node because of its cluster; nil to accept it. A node without a cluster may talk to every
    /// other one, since it has to find its cluster.
    package func refusal(of other: NodeID, in cluster: UInt64) -> Refusal? {
        guard cluster != self.cluster, cluster != 0, self.cluster != 0 else { return nil }
        return Refusal(
            .otherCluster,
            "node \(other) and node \(node) belong to different clusters: correct the addresses if two clusters were mixed"
                + " up. If one was formed by mistake, stop its nodes. After a restore, give the old nodes new folders, and"
                + " use 'millrace member add'. Keep all data folders: they may be the last copies"
        )
    }

    private func otherVersion(_ version: UInt16) -> Refusal {
        Refusal(
            .otherVersion,
            "protocol versions differ: node \(node) speaks version \(Hello.version), the other side version \(version);"
                + " stop all nodes, and start them with the same release (docs/operating/upgrades.md)")
    }

    /// The refusal for a process whose node has since connected as a newer process.
    package func duplicate(_ other: NodeID) -> Refusal {
        Refusal(
            .duplicateNode,
            "two processes run as node \(other): node \(node) has met a newer one since it last talked to this one;"
                + " stop one of them, or give it an id and a data directory of its own")
    }

    /// The refusal for a duplicate connection between the same two processes.
    package func redundant(_ other: NodeID) -> Refusal {
        Refusal(.redundant, "nodes \(node) and \(other) are already connected")
    }
}
