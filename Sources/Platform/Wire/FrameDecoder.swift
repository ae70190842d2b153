/// Splits the bytes of one connection into frames, in one pass and without copying a frame out of its read.
///
/// It copies each read once, and each frame is only a slice of it. If a frame arrives in pieces, each piece costs one
/// look at its first four bytes. A frame may claim any length: the decoder allocates no more than has arrived.
package struct FrameDecoder {
    /// The maximum length of a frame, in bytes after the length field.
    package var maximumFrameBytes: Int

    private var bytes: [UInt8] = []
    /// Where the next frame starts.
    private var position = 0

    /// The capacity that a nearly empty buffer keeps between reads, in bytes. It is small, since there may be many
    /// strangers and embedded clients.
    package var retainedCapacity = 2 << 10

    package init(maximumFrameBytes: Int) {
        self.maximumFrameBytes = maximumFrameBytes
    }

    /// The number of bytes that have arrived and have not been returned as part of a frame.
    package var buffered: Int { bytes.count - position }

    /// Adds the bytes of a read. ``next()`` then returns all complete frames.
    package mutating func append(_ input: UnsafeRawBufferPointer) {
        reclaim()
        bytes.append(contentsOf: input)
    }

    /// The next complete frame, or nil if more bytes are needed. After an error, the connection must be closed.
    package mutating func next() throws(ProtocolViolation) -> Frame? {
        let start = position
        let available = bytes.count - start
        guard available >= Frame.lengthBytes else { return nil }
        let length = bytes.withUnsafeBytes {
            Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: start, as: UInt32.self)))
        }
        guard length >= 1 else { throw ProtocolViolation("a frame of length 0: not a Millrace peer, or a broken one") }
        guard length <= maximumFrameBytes else {
            throw ProtocolViolation(
                "a frame of \(length) bytes where at most \(maximumFrameBytes) are allowed: not a Millrace peer, or one"
                    + " with another maximumFrameBytes")
        }
        guard available >= Frame.lengthBytes + length else { return nil }
        let body = start + Frame.lengthBytes + 1
        guard let kind = Frame.Kind(rawValue: bytes[body - 1]) else {
            throw ProtocolViolation("a frame of unknown kind \(bytes[body - 1])")
        }
        position = start + Frame.lengthBytes + length
        return Frame(kind: kind, body: bytes[body..<position])
    }

    /// Drops the frames that were returned. If somebody still holds a slice of them, the array moves to a new buffer by
    /// itself.
    package mutating func reclaim() {
        guard position > 0 else { return }
        // One byte of the next frame must not keep the memory of a long one.
        if bytes.capacity > max(retainedCapacity, 2 * buffered) {
            bytes = Array(bytes[position...])
        } else {
            bytes.removeSubrange(..<position)
        }
        position = 0
    }
}
