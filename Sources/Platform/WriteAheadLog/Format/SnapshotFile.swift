package import MillraceBasics
package import Raft

/// The bytes of a snapshot's file.
package enum SnapshotFile {
    private static let magic: UInt32 = 0x504E_534D  // "MSNP"
    private static let version: UInt32 = 2
    /// The previous version, which had only the voters' numbers.
    private static let versionWithoutDisks: UInt32 = 1

    /// What comes before the snapshot's data in the data folder `folder`. After the data comes the checksum of both.
    package static func header(of snapshot: Snapshot, folder: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(magic)
        writer.write(version)
        writer.write(folder)
        writer.write(snapshot.index)
        writer.write(snapshot.term)
        writer.write(counted: snapshot.members.encoded)
        writer.write(UInt64(snapshot.data.count))
        return writer.bytes
    }

    /// Decodes the snapshot. The error says what is wrong with the bytes.
    package static func decode(
        _ bytes: [UInt8], mark: SnapshotMark, folder: UInt64
    ) throws(DecodingFailure) -> Snapshot {
        guard bytes.count >= 4 else { throw DecodingFailure("the snapshot's file is too short") }
        let body = bytes[..<(bytes.count - 4)]
        var trailer = ByteReader(slice: bytes[(bytes.count - 4)...])
        guard CRC32C.checksum(body) == (try trailer.read(UInt32.self)) else {
            throw DecodingFailure("the snapshot's checksum does not match")
        }
        var reader = ByteReader(slice: body)
        guard try reader.read(UInt32.self) == magic else { throw DecodingFailure("this is not a snapshot file") }
        let version: UInt32 = try reader.read()
        guard version == Self.version || version == Self.versionWithoutDisks else {
            throw DecodingFailure("snapshot version \(version), this program knows version \(Self.version)")
        }
        guard try reader.read(UInt64.self) == folder else {
            throw DecodingFailure("the snapshot comes from another data folder")
        }
        let index: UInt64 = try reader.read()
        let term: UInt64 = try reader.read()
        guard SnapshotMark(index: index, term: term) == mark else {
            throw DecodingFailure("the file holds the snapshot of entry \(index), term \(term), instead")
        }
        let members =
            version == Self.versionWithoutDisks
            ? Membership(voters: try reader.readVoters()) : try Membership(encoded: try reader.readCounted())
        let count: UInt64 = try reader.read()
        guard count == UInt64(reader.remaining) else { throw DecodingFailure("the snapshot's length does not match") }
        let data = try reader.read(rawCount: reader.remaining)
        return Snapshot(index: index, term: term, members: members, data: Array(data))
    }
}

extension ByteReader {
    fileprivate mutating func readVoters() throws(DecodingFailure) -> [NodeID] {
        try readEach(limit: RaftNode.maximumVoters, bytesEach: 4) { reader throws(DecodingFailure) in
            NodeID(try reader.read(UInt32.self))
        }
    }
}
