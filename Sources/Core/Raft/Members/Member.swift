/// A voter: a node together with the disk that holds its promises.
///
/// Votes and acknowledgements are promises about what is on a disk. If the disk is lost, the node does not know what it
/// promised. So a node with a new disk is another member, and the old one's promises never count for it.
public struct Member: Codable, Hashable, Sendable {
    /// The node.
    public var id: NodeID
    /// The number of its disk. It is 0 if the disk is not known yet, or if the driver does not tell disks apart. Then
    /// any disk counts, except one that was empty when it joined an existing cluster.
    public var disk: UInt64

    /// The maximum number of members that a cluster can change to (``RaftNode/change(to:)``), with its learners. Each
    /// commit needs a majority of the voters, so more of them only make it slower.
    public static let maximumMembers = 7

    /// A member with this disk.
    public init(id: NodeID, disk: UInt64 = 0) {
        self.id = id
        self.disk = disk
    }

    /// The bit in a disk number that marks a disk that started empty, on a node that knew no members.
    private static let beganEmpty: UInt64 = 1 << 63

    /// The number for a disk that has none yet. It stays 0 if the driver does not tell disks apart.
    static func number(_ random: UInt64, beganEmpty: Bool) -> UInt64 {
        beganEmpty && random != 0 ? random | Member.beganEmpty : random & ~Member.beganEmpty
    }

    /// Whether messages from `other` count for this member.
    ///
    /// If the log does not name the member's disk yet, that disk predates disk numbers. A disk that started empty must
    /// be a different one, and knows nothing of its promises.
    func includes(_ other: Member) -> Bool {
        id == other.id && (disk == other.disk || disk == 0 && other.disk & Member.beganEmpty == 0)
    }
}
