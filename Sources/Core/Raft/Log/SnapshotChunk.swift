/// A piece of a snapshot (section 7, figure 13).
public struct SnapshotChunk: Codable, Equatable, Sendable {
    /// The last entry that the snapshot includes.
    public var index: LogIndex
    /// The term of that entry.
    public var term: Term
    /// The members of the cluster after that entry.
    public var members: Membership
    /// The size of the whole snapshot, in bytes.
    public var totalBytes: UInt64
    /// ``Snapshot/checksum`` of the whole snapshot. It shows whether pieces from different leaders belong together.
    public var checksum: UInt64
    /// The offset of this piece in the snapshot.
    public var offset: UInt64
    /// The piece.
    public var bytes: [UInt8]

    /// A piece as it is sent.
    public init(
        lastEntry: (index: LogIndex, term: Term), members: Membership, totalBytes: UInt64, checksum: UInt64,
        offset: UInt64,
        bytes: [UInt8]
    ) {
        (index, term) = lastEntry
        self.members = members
        self.totalBytes = totalBytes
        self.checksum = checksum
        self.offset = offset
        self.bytes = bytes
    }
}

extension Snapshot {
    /// A 64-bit digest of `data`. It finds pieces that do not belong together, but does not protect against attackers.
    /// Linear in the size.
    public var checksum: UInt64 { Snapshot.checksum(of: data) }

    package static func checksum(of data: [UInt8]) -> UInt64 {
        var hash = UInt64(data.count) &* 0x9E37_79B9_7F4A_7C15
        data.withUnsafeBytes { bytes in
            var offset = 0
            while offset + 8 <= bytes.count {
                let word = UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                hash = (hash ^ word) &* 0xBF58_476D_1CE4_E5B9
                hash ^= hash >> 29
                offset += 8
            }
            while offset < bytes.count {
                hash = (hash ^ UInt64(bytes[offset])) &* 0x94D0_49BB_1331_11EB
                hash ^= hash >> 31
                offset += 1
            }
        }
        return hash
    }
}
