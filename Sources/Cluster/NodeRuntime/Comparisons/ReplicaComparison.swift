public import MillraceBasics

/// What the digests of two or more replicas say about one entry.
public struct ReplicaComparison: Equatable, Sendable {
    public let entry: LogIndex
    /// The nodes whose state most of those that have reported share, in ascending order. It is empty if no state has
    /// such a majority.
    public let equal: [NodeID]
    /// The other nodes that have reported.
    public let different: [NodeID]

    /// The comparison that operators should see; nil if no two nodes have reported on the same entry.
    ///
    /// A difference comes before a later entry that its node has not reported on yet. Of several differences, the one
    /// with the most reports names the wrong node best.
    public init?(of digests: [NodeID: [StateDigest]]) {
        let all: [ReplicaComparison] = Set(digests.values.joined().map(\.entry)).compactMap { entry in
            ReplicaComparison(at: entry, digests.compactMapValues { $0.first { $0.entry == entry }?.checksum })
        }
        guard let shown = all.max(by: { ($0.weight, $0.entry) < ($1.weight, $1.entry) }) else { return nil }
        self = shown
    }

    private init?(at entry: LogIndex, _ checksums: [NodeID: UInt64]) {
        guard checksums.count > 1 else { return nil }
        func isOfMajority(_ node: NodeID) -> Bool {
            2 * checksums.values.count { $0 == checksums[node] } > checksums.count
        }
        let nodes: [NodeID] = checksums.keys.sorted()
        (self.entry, equal, different) = (entry, nodes.filter(isOfMajority), nodes.filter { !isOfMajority($0) })
    }

    /// Whether a majority says that this node's state is wrong.
    public func outvotes(_ node: NodeID) -> Bool { !equal.isEmpty && different.contains(node) }

    private var weight: Int { different.isEmpty ? 0 : equal.count + different.count }
}
