import MillraceAccounts
import MillraceBasics
public import Raft

/// A copy of a cluster's rules and of what was spent, in one file. A new cluster can begin with it.
///
///     title     "millrace backup, version 1\n"
///     checksum  UInt32   of everything after it (CRC-32C)
///     state     a snapshot of the replicated state
public struct Backup: Equatable, Sendable {
    /// Checks the file of a backup as it arrives.
    public struct Check: Sendable {
        private var header: [UInt8] = []
        private var checksum: UInt32 = 0

        public init() {}

        public mutating func add(_ bytes: [UInt8]) {
            let missing: Int = Backup.headerBytes - header.count
            header += bytes.prefix(missing)
            checksum = CRC32C.checksum(bytes.dropFirst(missing), continuing: checksum)
        }

        /// Throws unless the bytes so far are a whole backup.
        public func finish() throws(DecodingFailure) {
            guard zip(header, Backup.title).allSatisfy(==) else {
                throw DecodingFailure("this is not a backup that this version can read")
            }
            guard header == Backup.header(checksum: checksum) else {
                throw DecodingFailure("the backup is cut short or damaged: its checksum is wrong")
            }
        }
    }

    /// What a new cluster begins with.
    public struct Beginning: Sendable {
        /// The disk of its first member.
        public let disk: PersistedState
        /// The old cluster's time up to which it has all calls, in nanoseconds since 1970; nil if it has counted none.
        public let time: Int64?
    }

    private static let title: [UInt8] = Array("millrace backup, version 1\n".utf8)
    private static let headerBytes: Int = title.count + 4

    private let header: [UInt8]
    /// The snapshot.
    private let state: [UInt8]

    /// Takes seconds for millions of keys.
    public init(of image: consuming StateImage) {
        state = image.encoded()
        header = Backup.header(checksum: CRC32C.checksum(state))
    }

    private static func header(checksum: UInt32) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: title)
        writer.write(checksum)
        return writer.bytes
    }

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

    /// The file. Joining its parts would take the memory of another snapshot.
    public var parts: [[UInt8]] { [header, state] }

    /// Throws if the file is not a whole backup.
    public init(decoding bytes: consuming [UInt8]) throws(DecodingFailure) {
        var (file, check): ([UInt8], Check) = (consume bytes, Check())
        check.add(file)
        try check.finish()
        header = Array(file.prefix(Backup.headerBytes))
        file.removeFirst(Backup.headerBytes)
        state = file
    }

    /// Makes a new cluster with one member. Throws if this version cannot read the state.
    ///
    /// - Parameters:
    ///   - cluster: the new cluster's random number. The old one may still exist, and the two must not mix.
    ///   - disk: the random number of the disk.
    public func newCluster(
        _ cluster: UInt64, of member: ClusterMember, disk: UInt64
    ) throws(DecodingFailure) -> Beginning {
        var state = try ReplicatedState(snapshot: state)
        let time: Int64 = state.accounts.clock.time
        state.begin(cluster: cluster, of: member)
        let snapshot = Snapshot(
            index: state.applied, term: 1, members: Membership(voters: [Member(id: member.node, disk: disk)]),
            data: state.snapshot())
        let hardState = HardState(term: 1, commit: snapshot.index, disk: disk)
        return Beginning(disk: PersistedState(hardState: hardState, snapshot: snapshot), time: time > 0 ? time : nil)
    }
}
