/// The version of the protocol on a connection. Clients choose it with `HELLO`.
public enum ProtocolVersion: Int64, Sendable {
    case resp2 = 2
    case resp3 = 3
}

/// Encodes replies into memory that is reused.
public struct ReplyBuffer: ~Copyable {
    private var base: UnsafeMutablePointer<UInt8>
    private var capacity: Int

    /// The number of bytes in the buffer.
    public private(set) var count = 0

    /// The version in which the next reply is encoded.
    public var version = ProtocolVersion.resp2

    /// The maximum capacity that ``removeAll()`` keeps for the next replies, in bytes.
    public static let keptCapacity = 4 << 10

    public init(capacity: Int = 1024) {
        self.capacity = max(64, capacity)
        base = .allocate(capacity: self.capacity)
    }

    deinit { base.deallocate() }

    public var isEmpty: Bool { count == 0 }

    /// Calls `body` with the encoded replies.
    public func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        body(UnsafeRawBufferPointer(start: base, count: count))
    }

    /// Empties the buffer.
    public mutating func removeAll() {
        count = 0
        if capacity > ReplyBuffer.keptCapacity {
            base.deallocate()
            capacity = 1024
            base = .allocate(capacity: capacity)
        }
    }

    /// Removes and returns all bytes from `mark` on.
    public mutating func cut(from mark: Int) -> [UInt8] {
        precondition(mark >= 0 && mark <= count, "\(mark) is not in a buffer of \(count) bytes")
        defer { count = mark }
        return Array(UnsafeBufferPointer(start: base + mark, count: count - mark))
    }

    // MARK: Replies

    /// Adds a simple string: `+text`. The text must not contain line breaks.
    public mutating func simple(_ text: StaticString) {
        text.withUTF8Buffer { text in
            reserve(text.count + 3)
            put(UInt8(ascii: "+"))
            put(UnsafeRawBufferPointer(text))
            putLineEnd()
        }
    }

    /// Adds an error: `-text`, with a code in capitals and a sentence. Control characters become spaces. Otherwise a
    /// line break in a client's input could end the error early and forge further replies.
    public mutating func error(_ text: String) {
        var text = text
        text.withUTF8 { text in
            reserve(text.count + 3)
            put(UInt8(ascii: "-"))
            for byte in text { put(byte < 0x20 || byte == 0x7f ? UInt8(ascii: " ") : byte) }
            putLineEnd()
        }
    }

    public mutating func integer(_ value: Int64) { header(UInt8(ascii: ":"), value) }

    /// Begins an array. Add its elements as further replies.
    public mutating func array(count: Int) { header(UInt8(ascii: "*"), Int64(count)) }

    /// Begins a map. Add a key and a value for each entry. RESP2 has no maps and gets an array of both.
    public mutating func map(count: Int) {
        switch version {
        case .resp2: header(UInt8(ascii: "*"), Int64(count) * 2)
        case .resp3: header(UInt8(ascii: "%"), Int64(count))
        }
    }

    /// Begins a message that answers no command. RESP2 has no such type and gets an array.
    public mutating func push(count: Int) { header(UInt8(ascii: version == .resp3 ? ">" : "*"), Int64(count)) }

    /// Adds the null that stands for a missing array.
    public mutating func nullArray() { if version == .resp2 { array(count: -1) } else { null() } }

    public mutating func bulk(_ bytes: UnsafeRawBufferPointer) {
        header(UInt8(ascii: "$"), Int64(bytes.count))
        append(bytes)
        reserve(2)
        putLineEnd()
    }

    public mutating func bulk(_ text: String) {
        var text = text
        text.withUTF8 { bulk(UnsafeRawBufferPointer($0)) }
    }

    /// Adds human-readable text: a verbatim string, or a bulk string in RESP2.
    public mutating func verbatim(_ text: String) {
        guard version == .resp3 else { return bulk(text) }
        header(UInt8(ascii: "="), Int64(text.utf8.count + 4))
        var marked = "txt:" + text
        marked.withUTF8 { append(UnsafeRawBufferPointer($0)) }
        reserve(2)
        putLineEnd()
    }

    public mutating func null() {
        switch version {
        case .resp2: header(UInt8(ascii: "$"), -1)
        case .resp3:
            reserve(3)
            put(UInt8(ascii: "_"))
            putLineEnd()
        }
    }

    /// Adds an array of five integers. It is the same in both versions.
    public mutating func throttle(_ reply: ThrottleReply) {
        reserve(4 + 5 * (Decimal.maximumLength + 3))
        var at = base + count
        at[0] = UInt8(ascii: "*")
        at[1] = UInt8(ascii: "5")
        at[2] = UInt8(ascii: "\r")
        at[3] = UInt8(ascii: "\n")
        at += 4
        ReplyBuffer.put(reply.isLimited ? 1 : 0, &at)
        ReplyBuffer.put(reply.limit, &at)
        ReplyBuffer.put(reply.remaining, &at)
        ReplyBuffer.put(reply.retryAfter, &at)
        ReplyBuffer.put(reply.resetAfter, &at)
        count = at - base
    }

    /// Adds the reply to `INCREX`: the counter, and the amount that was added to it.
    mutating func increment(value: Int64, added: Int64) {
        array(count: 2)
        integer(value)
        integer(added)
    }

    /// Adds replies that ``cut(from:)`` returned.
    public mutating func append(_ bytes: UnsafeRawBufferPointer) {
        reserve(bytes.count)
        put(bytes)
    }

    // MARK: Bytes

    @inline(__always)
    private static func put(_ value: Int64, _ at: inout UnsafeMutablePointer<UInt8>) {
        at.pointee = UInt8(ascii: ":")
        at = Decimal.write(value, to: at + 1)
        at[0] = UInt8(ascii: "\r")
        at[1] = UInt8(ascii: "\n")
        at += 2
    }

    private mutating func header(_ type: UInt8, _ value: Int64) {
        reserve(Decimal.maximumLength + 3)
        put(type)
        count = Decimal.write(value, to: base + count) - base
        putLineEnd()
    }

    /// Makes room for `more` bytes. Call it before the `put` functions below, which do not check.
    @inline(__always)
    private mutating func reserve(_ more: Int) {
        if capacity &- count < more { grow(more) }
    }

    @inline(never)
    private mutating func grow(_ more: Int) {
        let larger = max(capacity * 2, count + more)
        let moved = UnsafeMutablePointer<UInt8>.allocate(capacity: larger)
        moved.update(from: base, count: count)
        base.deallocate()
        base = moved
        capacity = larger
    }

    private mutating func put(_ byte: UInt8) {
        base[count] = byte
        count &+= 1
    }

    private mutating func put(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress, bytes.count > 0 else { return }
        UnsafeMutableRawPointer(base + count).copyMemory(from: source, byteCount: bytes.count)
        count &+= bytes.count
    }

    private mutating func putLineEnd() {
        put(UInt8(ascii: "\r"))
        put(UInt8(ascii: "\n"))
    }
}
