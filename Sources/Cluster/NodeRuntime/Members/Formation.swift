import MillraceClusterState
public import Raft

/// What a node without a log tells the other nodes on its list.
public struct FormationNotice: Equatable, Sendable {
    /// The nodes that are to form the cluster, in ascending order.
    public var founders: [NodeID]
    /// Where the other nodes reach the sender.
    public var address: Address
    /// The number of the sender's disk.
    public var disk: UInt64
    /// The number of the receiver's disk, as the sender has heard it; 0 if it has heard nothing yet. So a notice from
    /// before the receiver lost its disk does not count.
    public var receiverDisk: UInt64

    public init(founders: [NodeID], address: Address, disk: UInt64, receiverDisk: UInt64) {
        self.founders = founders
        self.address = address
        self.disk = disk
        self.receiverDisk = receiverDisk
    }
}

/// Decides when a new cluster is formed (docs/internals/log.md, "A new cluster").
///
/// All nodes on the list must be running, and must say that their disks are empty. Otherwise, nodes that have lost
/// their disks could form a second cluster beside the first one, and hand out the same tokens again. The first node on
/// the list begins the log, so nobody else can begin another one.
struct Formation: Sendable {
    /// How often each node sends its notices, in ticks.
    static let interval: UInt64 = 10
    /// How long a notice stays valid, in ticks.
    static let timeout: UInt64 = 100

    private let own: Member
    private let address: Address
    private let founders: [NodeID]
    private var heard: [NodeID: (notice: FormationNotice, at: UInt64)] = [:]
    /// Why the cluster may exist already, even if all founders' disks are empty.
    var objection: String?

    init(of founders: [NodeID], own: Member, at address: Address) {
        self.own = own
        self.address = address
        self.founders = founders.sorted()
    }

    var others: [NodeID] { founders.filter { $0 != own.id } }

    mutating func hear(_ notice: FormationNotice, from node: NodeID, at tick: UInt64) {
        // A node that is not on the list belongs to another cluster, or the lists differ: see `obstacle(at:)`.
        if others.contains(node) { heard[node] = (notice, tick) }
    }

    func notice(for node: NodeID) -> FormationNotice {
        FormationNotice(
            founders: founders, address: address, disk: own.disk, receiverDisk: heard[node]?.notice.disk ?? 0)
    }

    /// The members of the new cluster, if this node is to begin its log now.
    func members(at tick: UInt64) -> [(member: Member, address: Address)]? {
        guard founders.first == own.id, others.allSatisfy({ isReady($0, at: tick) }) else { return nil }
        return founders.map { node in
            guard let notice = heard[node]?.notice else { return (own, address) }
            return (Member(id: node, disk: notice.disk), notice.address)
        }
    }

    private func isReady(_ node: NodeID, at tick: UInt64) -> Bool {
        guard let (notice, at) = heard[node] else { return false }
        return at + Formation.timeout > tick && notice.founders == founders && notice.receiverDisk == own.disk
    }

    /// Why there is no cluster yet, for an operator.
    func obstacle(at tick: UInt64) -> String {
        if let objection { return objection }
        for node in others {
            guard let (notice, at) = heard[node], at + Formation.timeout > tick else { continue }
            if notice.founders != founders {
                return
                    "node \(node) expects the nodes \(Formation.list(notice.founders)) to form the cluster, and this node "
                    + "expects \(Formation.list(founders)): give all of them the same list with --cluster, or the same --size"
            }
        }
        let missing = others.filter { heard[$0].map { $0.at + Formation.timeout <= tick } ?? true }
        guard !missing.isEmpty else { return "the cluster is being formed" }
        return
            "the data folder is empty. A new cluster waits for these nodes to start: \(Formation.list(missing)). If the "
            + "cluster exists already, keep their folders, which may be the last copies: this node joins when a majority "
            + "runs with its data (upgrade nodes with log format 4). If most disks are lost, recover with "
            + "'millrace backup --from-data' (docs/operating/backup.md)"
    }

    private static func list(_ nodes: [NodeID]) -> String { nodes.map { "\($0)" }.joined(separator: ", ") }
}
