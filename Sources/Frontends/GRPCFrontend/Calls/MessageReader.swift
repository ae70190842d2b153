import MillraceEnvoyRateLimit
import NIOCore

/// Takes the messages out of the data of a call. Each has a prefix of five bytes: whether it is compressed, and its
/// length.
struct MessageReader {
    /// What happens to a message that is longer than the maximum.
    enum Overlong {
        /// The call fails as soon as the prefix has arrived.
        case fails
        /// The message is returned as several, each with some of its fields. An Envoy reports all its buckets at once,
        /// and forgets one only when it is told to. So it would never recover from a refused report.
        case splits
        /// The message is dropped as it arrives, and the call fails at its end. An earlier answer would make Envoy
        /// cancel the call, and too many cancellations end a connection.
        case skips
    }

    private var input = ByteBuffer()
    var maximumBytes: Int
    /// Whether the input's storage has other bytes, too: earlier messages, or the rest of a read from the socket.
    private var hasSurplus = false
    private let overlong: Overlong
    /// How many bytes of a message that is read in parts or skipped are still to come.
    private var unread = 0
    /// The total length of the last message returned, in bytes.
    private(set) var lastLength = 0

    static let prefixBytes = 5
    /// The maximum length of most messages, in bytes.
    static let maximumMessageBytes = 64 << 10
    /// The maximum length of a rate limit request, and of a part of a report to the quota service, in bytes. Envoy
    /// copies up to 60 KiB of a visitor's header fields into each descriptor.
    static let maximumReportBytes = 1 << 20

    init(maximumBytes: Int = maximumMessageBytes, overlong: Overlong = .fails) {
        self.maximumBytes = maximumBytes
        self.overlong = overlong
    }

    /// Whether a message has begun and is not complete.
    var isInMessage: Bool { heldBytes > 0 || unread > 0 }

    /// The number of buffered bytes of an incomplete message.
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
        if unread > 0 { return try nextPart() }
        guard let flag = input.getInteger(at: input.readerIndex, as: UInt8.self) else { return nil }
        guard flag == 0 else {
            throw CallFailure(.unimplemented, "compressed messages are not supported: send them uncompressed")
        }
        guard let length = input.getInteger(at: input.readerIndex + 1, as: UInt32.self) else { return nil }
        lastLength = Int(length)
        if overlong != .fails, length > maximumBytes {
            input.moveReaderIndex(forwardBy: MessageReader.prefixBytes)
            unread = lastLength
            return try nextPart()
        }
        guard length <= maximumBytes else { throw tooLong }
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

    private var tooLong: CallFailure {
        CallFailure(
            .resourceExhausted, "the message has \(lastLength) bytes, but the maximum is \(maximumBytes)",
            isCausedByVisitor: true)
    }

    /// The next fields of a long message that are complete; nil if there are none.
    private mutating func nextPart() throws(CallFailure) -> ByteBuffer? {
        guard overlong == .splits else {
            let skipped = min(unread, input.readableBytes)
            input.moveReaderIndex(forwardBy: skipped)
            (unread, hasSurplus) = (unread - skipped, true)
            if unread == 0 { throw tooLong }
            return nil
        }
        var length = 0
        while length < unread, let field = try lengthOfField(at: input.readerIndex + length) {
            guard field <= unread - length else {
                throw CallFailure(.invalidArgument, "a field is longer than the rest of its message")
            }
            guard length + field <= min(maximumBytes, input.readableBytes) else { break }
            length += field
        }
        guard length > 0 else { return nil }
        unread -= length
        hasSurplus = true
        return input.readSlice(length: length)
    }

    /// The bytes of the field that begins here, with its tag and its length; nil if these have not arrived.
    private func lengthOfField(at index: Int) throws(CallFailure) -> Int? {
        guard let tag = input.getInteger(at: index, as: UInt8.self) else { return nil }
        // All fields of a report have a tag of one byte, and a length.
        if tag & 0x87 == 2 {
            var length = 0
            for i in 0..<5 {
                guard let byte = input.getInteger(at: index + 1 + i, as: UInt8.self) else { return nil }
                length |= Int(byte & 0x7F) << (7 * i)
                if 2 + i + length > maximumBytes { break }
                if byte < 0x80 { return 2 + i + length }
            }
        }
        throw CallFailure(.resourceExhausted, "the message cannot be read in parts of at most \(maximumBytes) bytes")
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
