import MillraceBasics

/// The 48 bytes before every record's body.
///
///     0  u32 magic "MWAL"        16  u64 index           40  u32 CRC-32C of the body with its padding
///     4  u32 body bytes          24  u64 term            44  u32 CRC-32C of the 44 bytes before, seeded with
///     8  u8  kind                32  u64 durable end             folder, segment and offset
///     9  u8  detail
///     10 u16 zero
///     12 u32 checksum (bytes 44..<48) of the record before
///
/// The header's checksum alone proves that this record was written to this place. So a search past a damaged part can
/// find it. The chain through `previous` proves that no record before it was lost or replaced.
package struct RecordHeader: Equatable, Sendable {
    package static let size = 48
    /// Records start at multiples of this many bytes. So a search past a damaged part has few places to check.
    package static let alignment = 8
    package static let magic: UInt32 = 0x4C41_574D

    package var bodyCount: Int
    package var kind: UInt8
    package var detail: UInt8
    package var previous: UInt32
    package var index: UInt64
    package var term: UInt64
    /// When the record was written, everything before this position was durable.
    package var durableEnd: LogPosition
    package var bodyChecksum: UInt32
    package var checksum: UInt32

    /// The number of bytes from the start of this record to the next one.
    package var recordSize: Int { Self.size + Self.padded(bodyCount) }

    package static func padded(_ count: Int) -> Int { (count + alignment - 1) & ~(alignment - 1) }

    static let bodyChecksumOffset = 40
    static let checksumOffset = 44

    /// The header at `offset`; nil if the checksum does not prove that one was written there. Never traps.
    package init?(_ bytes: [UInt8], at offset: Int, place: ChecksumSeed) {
        guard offset >= 0, offset + Self.size <= bytes.count else { return nil }
        var reader = ByteReader(slice: bytes[offset..<offset + Self.size])
        do throws(DecodingFailure) {
            guard try reader.read(UInt32.self) == Self.magic else { return nil }
            bodyCount = Int(try reader.read(UInt32.self))
            kind = try reader.read()
            detail = try reader.read()
            guard try reader.read(UInt16.self) == 0 else { return nil }
            previous = try reader.read()
            index = try reader.read()
            term = try reader.read()
            durableEnd = LogPosition(rawValue: try reader.read())
            bodyChecksum = try reader.read()
            checksum = try reader.read()
        } catch {
            return nil
        }
        let covered = bytes[offset..<offset + Self.checksumOffset]
        guard CRC32C.checksum(covered, continuing: place.seed(offset: offset)) == checksum else { return nil }
    }

    /// Whether the body after this header at `offset` is complete and undamaged.
    package func bodyIsWhole(in bytes: [UInt8], at offset: Int) -> Bool {
        let start = offset + Self.size
        let padded = Self.padded(bodyCount)
        guard padded <= bytes.count - start else { return false }
        return CRC32C.checksum(bytes[start..<start + padded]) == bodyChecksum
    }
}

/// Ties a record's checksum to its data folder, segment and offset. So a record that the disk wrote to a wrong place,
/// or that comes from a copied file, does not count as valid.
package struct ChecksumSeed: Sendable {
    private let base: UInt32

    package init(folder: UInt64, segment: UInt32) {
        var writer = ByteWriter(capacity: 16)
        writer.write(folder)
        writer.write(segment)
        base = CRC32C.checksum(writer.bytes)
    }

    /// A CRC is linear in its seed. So the same bytes always have different checksums at different offsets of a
    /// segment.
    package func seed(offset: Int) -> UInt32 { base ^ UInt32(truncatingIfNeeded: offset) }
}
