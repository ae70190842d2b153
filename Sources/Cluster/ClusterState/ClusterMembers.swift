public import MillraceBasics

/// A node that belongs to the cluster, and where the others reach it.
public struct ClusterMember: Hashable, Sendable {
    public var node: NodeID
    public var address: Address

    public init(node: NodeID, address: Address) {
        self.node = node
        self.address = address
    }
}

/// A membership change.
public enum MemberChange: Hashable, Sendable {
    case add(ClusterMember)
    /// The node has a new address. This is ignored if it was removed in the meantime.
    case move(ClusterMember)
    case remove(NodeID)
}

/// The nodes that should form the cluster. Raft gets there step by step: it copies the log to a new member before that
/// member can vote.
public struct ClusterMembers: Hashable, Sendable {
    /// The maximum number of members. Each commit needs a majority of them, so more members only make it slower.
    public static let maximumCount = 7

    /// Sorted by node. Empty in a cluster that was formed by an older version and has not been upgraded yet.
    public private(set) var all: [ClusterMember]

    public init(_ members: [ClusterMember] = []) { all = members.sorted { $0.node < $1.node } }

    public subscript(node: NodeID) -> ClusterMember? { all.first { $0.node == node } }

    /// Applies all of the changes or none. Returns the reason if it refuses them.
    public mutating func apply(_ changes: [MemberChange]) -> String? {
        var next = all
        for change in changes {
            switch change {
            case .add(let member):
                if let known = next.first(where: { $0.node == member.node }) {
                    return "node \(member.node) is already a member, at \(known.address)"
                }
                next.append(member)
            case .move(let member):
                if let at = next.firstIndex(where: { $0.node == member.node }) { next[at] = member }
            case .remove(let node):
                guard let at = next.firstIndex(where: { $0.node == node }) else {
                    return "node \(node) is not a member"
                }
                next.remove(at: at)
            }
        }
        for (i, member) in next.enumerated() {
            if let other = next[..<i].first(where: { $0.address == member.address }) {
                return
                    "nodes \(other.node) and \(member.node) would both be at \(member.address): each needs its own address"
            }
        }
        if next.isEmpty { return "a cluster needs at least one member" }
        if next.count > ClusterMembers.maximumCount {
            return
                "there would be \(next.count) members, and the maximum is \(ClusterMembers.maximumCount): use three or five"
        }
        self = ClusterMembers(next)
        return nil
    }
}
