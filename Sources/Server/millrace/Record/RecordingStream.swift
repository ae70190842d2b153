import MillraceBasics
import MillraceHolders

/// Reads the answer to `GET /v1/record`, which may come in parts of any length.
///
///     node    UInt32    0 for a sign of life
///     batch   counted   a ``RecordedBatch``
struct RecordingStream: Sendable {
    /// The maximum length of a batch, in bytes.
    static let maximumBatchBytes = 8 << 20

    private var rest: [UInt8] = []

    init() {}

    /// Consumes the next bytes of the response. Returns the batches that they complete.
    mutating func read(
        _ bytes: some Collection<UInt8>
    ) throws(DecodingFailure) -> [(node: UInt32, batch: RecordedBatch)] {
        rest += bytes
        var batches: [(node: UInt32, batch: RecordedBatch)] = []
        var start = 0
        while rest.count - start >= 8 {
            var reader = ByteReader(slice: rest[start..<start + 8])
            let (node, length) = (try reader.read(UInt32.self), Int(try reader.read(UInt32.self)))
            guard length <= RecordingStream.maximumBatchBytes else {
                throw DecodingFailure("a recorded batch of \(length) bytes")
            }
            guard rest.count - start - 8 >= length else { break }
            if node != 0 {
                batches.append((node, try RecordedBatch(decoding: Array(rest[start + 8..<start + 8 + length]))))
            }
            start += 8 + length
        }
        rest.removeFirst(start)
        return batches
    }
}
