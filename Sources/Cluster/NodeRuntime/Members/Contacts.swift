import MillraceClusterState
public import Raft

/// A node to connect to.
public struct Contact: Equatable, Sendable {
    public var node: NodeID
    /// Nil if this node's part of the log does not say where it is. Then the other node has to dial.
    public var address: Address?
}

/// The nodes that a node talks to.
///
/// They include nodes that are not on the log's member list. A removed node votes until the change completes, which may
/// never happen. And a node that is behind has an old list, which may not name the leader.
struct Contacts: Sendable {
    /// How long a node stays connected once it is not needed any more, so that it learns of its removal; in ticks.
    static let farewell: UInt64 = 3_000
    /// The maximum number of such nodes.
    static let maximumFormer = 16

    private var listed: [Contact] = []
    /// The others, oldest first, each with the last tick at which it was needed.
    private var unlisted: [(contact: Contact, neededAt: UInt64)] = []

    var all: [Contact] { listed + unlisted.map(\.contact) }

    /// Takes the log's list, and the nodes that Raft needs.
    mutating func update(_ members: ClusterMembers, needed: [NodeID], at tick: UInt64) {
        unlisted += listed.map { ($0, tick) }
        for node in needed where !unlisted.contains(where: { $0.contact.node == node }) {
            unlisted.append((Contact(node: node), tick))
        }
        unlisted.removeAll { members[$0.contact.node] != nil }
        listed = members.all.map { Contact(node: $0.node, address: $0.address) }
        let excess = unlisted.map(\.contact.node).filter { !needed.contains($0) }.dropLast(Contacts.maximumFormer)
        unlisted.removeAll { excess.contains($0.contact.node) }
    }

    /// Whether ``expire(needed:at:)`` has anything to look at.
    var hasUnlisted: Bool { !unlisted.isEmpty }

    /// Forgets the nodes that have not been needed for a while. Returns whether there were any.
    mutating func expire(needed: [NodeID], at tick: UInt64) -> Bool {
        for i in unlisted.indices where needed.contains(unlisted[i].contact.node) { unlisted[i].neededAt = tick }
        let count = unlisted.count
        unlisted.removeAll { $0.neededAt + Contacts.farewell <= tick }
        return unlisted.count < count
    }
}
