import MillraceBasics
import MillraceSystemCalls

/// What is in a segment after the position where reading stopped.
package struct TailScan: Equatable, Sendable {
    /// The highest durable end that a record after the stop states; zero if there is no record.
    package var provenEnd = LogPosition(rawValue: 0)
    /// The position after the last byte that is not zero; the stop itself if all bytes are zero.
    package var contentEnd: Int

    /// Most of a segment is usually empty, and is skipped in blocks.
    private static let emptyBlock = [UInt8](repeating: 0, count: 4_096)

    /// Searches the rest of the segment for records, in one pass. They may start at any aligned offset.
    package init(_ bytes: [UInt8], from offset: Int, place: ChecksumSeed) {
        contentEnd = offset
        var candidates: [Int] = []
        bytes.withUnsafeBytes { raw in
            var i = offset
            while i < raw.count, i % RecordHeader.alignment != 0 {
                if raw[i] != 0 { contentEnd = i + 1 }
                i += 1
            }
            let block: Int = Self.emptyBlock.count
            while i + 8 <= raw.count {
                if i % block == 0, i + block <= raw.count, memcmp(raw.baseAddress! + i, Self.emptyBlock, block) == 0 {
                    i += block
                    continue
                }
                let stored: UInt64 = raw.baseAddress!.load(fromByteOffset: i, as: UInt64.self)
                if stored != 0 {
                    let word = UInt64(littleEndian: stored)
                    contentEnd = i + 8 - word.leadingZeroBitCount / 8
                    if UInt32(truncatingIfNeeded: word) == RecordHeader.magic { candidates.append(i) }
                }
                i += 8
            }
            while i < raw.count {
                if raw[i] != 0 { contentEnd = i + 1 }
                i += 1
            }
        }
        for candidate in candidates {
            guard let header = RecordHeader(bytes, at: candidate, place: place) else { continue }
            provenEnd = max(provenEnd, header.durableEnd)
        }
    }
}
