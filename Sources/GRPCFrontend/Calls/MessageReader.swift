import NIOCore

/// Takes the messages out of the data of a call. Each has a prefix of five bytes: whether it is compressed, and its
/// length.
struct MessageReader {
    private var input = ByteBuffer()
    private let maximumBytes: Int
    /// Whether the input's storage has other bytes, too: earlier messages, or the rest of a read from the socket.
    private var hasSurplus = false

    static let prefixBytes = 5
    /// The maximum length of most messages, in bytes.
    static let maximumMessageBytes = 64 << 10
    /// The maximum length of a report to the quota service, in bytes. An Envoy reports about all its buckets at once.
    static let maximumReportBytes = 1 << 20

    init(maximumBytes: Int = maximumMessageBytes) { self.maximumBytes = maximumBytes }

    /// The number of bytes that wait for the rest of their message.
    var heldBytes: Int { input.readableBytes }
    /// The size of the memory that contains them.
    var storageBytes: Int { input.storageCapacity }

    mutating func append(_ data: ByteBuffer) {
        if input.readableBytes == 0 {
            input = data
            hasSurplus = true
        } else {
            input.writeImmutableBuffer(data)
        }
    }

    /// The next message; nil if it is not complete. Throws as soon as a prefix is wrong.
    mutating func next() throws(CallFailure) -> ByteBuffer? {
        guard let flag = input.getInteger(at: input.readerIndex, as: UInt8.self) else { return nil }
        guard flag == 0 else {
            throw CallFailure(.unimplemented, "compressed messages are not supported: send them uncompressed")
        }
        guard let length = input.getInteger(at: input.readerIndex + 1, as: UInt32.self) else { return nil }
        guard length <= maximumBytes else {
            throw CallFailure(
                .resourceExhausted,
                "the message has \(length) bytes, but the maximum is \(maximumBytes)")
        }
        guard input.readableBytes >= MessageReader.prefixBytes + Int(length) else { return nil }
        input.moveReaderIndex(forwardBy: MessageReader.prefixBytes)
        hasSurplus = true
        return input.readSlice(length: Int(length))
    }

    /// Frees everything but the unfinished message. Call it before waiting for more data.
    mutating func shrink() {
        guard hasSurplus else { return }
        hasSurplus = false
        input = input.readableBytes == 0 ? ByteBuffer() : ByteBuffer(bytes: input.readableBytesView)
    }
}

extension ByteBuffer {
    /// A message with its prefix.
    init(message: [UInt8]) {
        self.init()
        reserveCapacity(MessageReader.prefixBytes + message.count)
        writeInteger(UInt8(0))
        writeInteger(UInt32(message.count))
        writeBytes(message)
    }
}
