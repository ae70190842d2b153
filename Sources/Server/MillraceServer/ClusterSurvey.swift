import MillraceBasics

/// Decides whether a node without a log can rule out that its cluster exists already (design, section 3).
///
/// The founders' empty disks do not show that: the cluster may have grown, and live on in other nodes.
struct ClusterSurvey {
    /// The names at which this node looks for others, with their addresses; nil if its list has only the founders.
    var names: [(name: Address, addresses: [Address])]?
    /// Whether the node at an address belongs to a cluster. Those that have not answered are missing.
    var answers: [Address: Bool] = [:]
    /// The nodes that have named a cluster on a connection, whether they are listed or not.
    var nodesWithCluster: [NodeID] = []
    /// The nodes whose cluster does not have this one as a member, as after a restore.
    var nodesDenyingMembership: [NodeID] = []

    /// Why no new cluster may form, for an operator; nil if one may.
    var objection: String? {
        if let node = nodesDenyingMembership.first {
            return
                "the data folder is empty, and node \(node) has a cluster of which this node is not a member, as after "
                + "a restore: run 'millrace member add' at node \(node), with this node's number and address"
        }
        if let node = nodesWithCluster.first { return Self.clusterExists(at: "node \(node)") }
        guard let names else { return nil }
        if let address = names.flatMap(\.addresses).first(where: { answers[$0] == true }) {
            return Self.clusterExists(at: "the node at \(address)")
        }
        guard !names.isEmpty else { return "the data folder is empty, and no list of nodes has been found yet" }
        let silent = names.flatMap { $0.addresses.isEmpty ? [$0.name] : unanswered($0.addresses) }
        guard !silent.isEmpty else { return nil }
        return "the data folder is empty, and a new cluster forms only when every listed node has said that it "
            + "belongs to none. No answer yet from \(silent.prefix(8).map(\.description).joined(separator: ", ")): "
            + "start the nodes there, or take them off the list if they have never been members"
    }

    /// The addresses of one name that have yet to answer. A name may resolve to each machine's IPv4 and IPv6 address
    /// while the nodes listen on only one. So a silent address family is ignored if the other one is in use.
    private func unanswered(_ addresses: [Address]) -> [Address] {
        func isIPv6(_ address: Address) -> Bool { address.host.contains(":") }
        let kindsInUse = addresses.filter { answers[$0] != nil }.map(isIPv6)
        return addresses.filter { answers[$0] == nil && (kindsInUse.isEmpty || kindsInUse.contains(isIPv6($0))) }
    }

    private static func clusterExists(at place: String) -> String {
        "the data folder is empty, and \(place) belongs to a cluster, so this node forms no new one. If it is a "
            + "member, it joins as soon as a majority is running with its data; if not, add it with 'millrace member "
            + "add'. Keep the other nodes' data folders, which may be the last copies (docs/operating/backup.md)"
    }
}
