import MillraceAccounts
import MillraceBasics
public import Raft

/// A copy of a cluster's rules and of what was spent, in one file. A new cluster can begin with it.
///
///     title     "millrace backup, version 1\n"
///     checksum  UInt32   of everything after it (CRC-32C)
///     state     a snapshot of the replicated state
public struct Backup: Equatable, Sendable {
    private static let title = Array("millrace backup, version 1\n".utf8)

    /// The snapshot.
    private let state: [UInt8]

    /// Takes seconds for millions of keys.
    public init(of image: StateImage) { state = image.encoded() }

    /// The state after all entries on one node's disk; nil if it has never belonged to a cluster.
    ///
    /// Entries beyond the commit index count too: that index lags, so callers may have been told that they are done.
    public init?(replaying disk: PersistedState) throws(DecodingFailure) {
        var replica = ReplicatedState()
        if let snapshot = disk.snapshot { replica = try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) }
        for entry in disk.entries where entry.kind == .command && entry.index > replica.applied {
            _ = replica.apply(try Command(decoding: entry.payload), at: entry.index)
        }
        guard replica.genesis != nil else { return nil }
        if replica.awaitsSwitch { _ = replica.apply(.upgrade(to: .oldestServed), at: replica.applied + 1) }
        self.init(of: replica.image())
    }

    public var encoded: [UInt8] {
        var writer = ByteWriter(capacity: Backup.title.count + 4 + state.count)
        writer.write(raw: Backup.title)
        writer.write(CRC32C.checksum(state))
        writer.write(raw: state)
        return writer.bytes
    }

    /// Throws if the file is not a backup, or is damaged.
    public init(decoding bytes: [UInt8]) throws(DecodingFailure) {
        guard bytes.starts(with: Backup.title) else {
            throw DecodingFailure("this is not a backup that this version can read")
        }
        var reader = ByteReader(slice: bytes.dropFirst(Backup.title.count))
        let checksum = try reader.read(UInt32.self)
        state = Array(try reader.read(rawCount: reader.remaining))
        guard CRC32C.checksum(state) == checksum else {
            throw DecodingFailure("the backup is damaged: its checksum is wrong")
        }
        _ = try ReplicatedState(snapshot: state)
    }

    /// The cluster's time up to which it has all calls, in nanoseconds since 1970; nil if it has never counted any.
    /// It takes as long as reading the file.
    public var time: Int64? {
        // Checked when this backup was read.
        let state = try! ReplicatedState(snapshot: state)
        return state.accounts.clock.time > 0 ? state.accounts.clock.time : nil
    }

    /// The initial disk contents for the first member of a new cluster.
    ///
    /// - Parameters:
    ///   - cluster: the new cluster's random number. The old one may still exist, and the two must not mix.
    ///   - disk: the random number of the disk.
    public func newCluster(_ cluster: UInt64, of member: ClusterMember, disk: UInt64) -> PersistedState {
        // Checked when this backup was read.
        var state = try! ReplicatedState(snapshot: state)
        state.begin(cluster: cluster, of: member)
        let snapshot = Snapshot(
            index: state.applied, term: 1, members: Membership(voters: [Member(id: member.node, disk: disk)]),
            data: state.snapshot())
        return PersistedState(hardState: HardState(term: 1, commit: snapshot.index, disk: disk), snapshot: snapshot)
    }
}
