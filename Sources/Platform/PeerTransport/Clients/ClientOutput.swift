import MillraceWire
package import NIOCore

/// The messages queued for one embedded client, oldest first.
///
/// Long parts that all clients get are shared. So a rule change costs the memory of one copy, however many clients
/// there are, and even if none of them reads.
package struct ClientOutput {
    private var batches: [Batch] = []
    /// Messages for this client alone, behind all ``batches``.
    private var last = ByteBuffer()
    /// The number of bytes queued.
    package private(set) var count = 0
    /// The number of queued bytes that are not shared.
    package private(set) var ownBytes = 0

    private struct Batch {
        var bytes: ByteBuffer
        var isShared: Bool
    }

    /// The maximum length of a write, in bytes. With TLS, the channel encrypts all of it at once, including shared
    /// data.
    package static let batchBytes = 32 << 10
    /// A shorter part is copied, since that costs less than a write of its own.
    package static let minimumSharedBytes = 4 << 10

    package init() {}

    /// Adds a message that ends with `rest`, which is shared with other clients.
    package mutating func append(_ message: [UInt8], sharing rest: ByteBuffer) {
        let isShared = rest.readableBytes >= Self.minimumSharedBytes
        let before = last.readableBytes
        last.append(.message, body: message, followedBy: rest.readableBytes)
        if !isShared { last.writeImmutableBuffer(rest) }
        ownBytes += last.readableBytes - before
        count += last.readableBytes - before
        if isShared || last.readableBytes >= Self.batchBytes {
            batches.append(Batch(bytes: last, isShared: false))
            last = ByteBuffer()
        }
        if isShared {
            batches.append(Batch(bytes: rest, isShared: true))
            count += rest.readableBytes
        }
    }

    /// Removes and returns the bytes of the next write, and whether they are shared; nil if there are none.
    package mutating func next() -> (bytes: ByteBuffer, isShared: Bool)? {
        if batches.isEmpty {
            guard last.readableBytes > 0 else { return nil }
            batches.append(Batch(bytes: last, isShared: false))
            last = ByteBuffer()
        }
        let isShared = batches[0].isShared
        let length = min(Self.batchBytes, batches[0].bytes.readableBytes)
        let bytes = batches[0].bytes.readSlice(length: length)!
        if batches[0].bytes.readableBytes == 0 { batches.removeFirst() }
        count -= length
        if !isShared { ownBytes -= length }
        return (bytes, isShared)
    }
}
