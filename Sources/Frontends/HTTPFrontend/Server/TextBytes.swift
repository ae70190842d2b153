import NIOCore

/// Builds text from many short pieces, without a temporary `String` or a call into NIO for each one.
///
/// It owns raw memory, because an array checks for uniqueness on every append, and a response has dozens.
struct TextBytes: ~Copyable {
    /// The first ``count`` bytes hold the text.
    private var storage: UnsafeMutableRawBufferPointer
    private(set) var count = 0

    /// An empty text with room for `capacity` bytes. It grows if it needs more.
    init(capacity: Int) { storage = .allocate(byteCount: capacity, alignment: 1) }

    init(_ buffer: ByteBuffer) {
        self.init(capacity: buffer.readableBytes)
        buffer.withUnsafeReadableBytes { extend(by: $0.count).copyMemory(from: $0) }
    }

    deinit { storage.deallocate() }

    private var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: storage.baseAddress, count: count) }

    var string: String { String(decoding: bytes, as: UTF8.self) }

    var buffer: ByteBuffer { ByteBuffer(bytes: bytes) }

    /// Lengthens the text by `length` bytes, which the caller must fill in.
    @inline(__always)
    private mutating func extend(by length: Int) -> UnsafeMutableRawBufferPointer {
        if length > storage.count - count { grow(toHold: count + length) }
        defer { count += length }
        return UnsafeMutableRawBufferPointer(rebasing: storage[count..<count + length])
    }

    @inline(never)
    private mutating func grow(toHold length: Int) {
        let larger = UnsafeMutableRawBufferPointer.allocate(byteCount: 2 * length, alignment: 1)
        larger.copyMemory(from: bytes)
        storage.deallocate()
        storage = larger
    }

    /// Adds a constant. This is faster than `+=`, because the compiler knows its length.
    @inline(__always)
    mutating func add(_ constant: StaticString) {
        constant.withUTF8Buffer { extend(by: $0.count).copyMemory(from: UnsafeRawBufferPointer($0)) }
    }

    static func += (text: inout TextBytes, piece: String) {
        var piece = piece
        piece.withUTF8 { text.extend(by: $0.count).copyMemory(from: UnsafeRawBufferPointer($0)) }
    }

    static func += (text: inout TextBytes, other: borrowing TextBytes) {
        text.extend(by: other.count).copyMemory(from: other.bytes)
    }

    /// Adds printable ASCII as the inside of a JSON string.
    mutating func add(escaping other: borrowing TextBytes) {
        let room: UnsafeMutableRawBufferPointer = extend(by: 2 * other.count)
        var length: Int = 0
        for byte in other.bytes {
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") {
                (room[length], length) = (UInt8(ascii: "\\"), length + 1)
            }
            (room[length], length) = (byte, length + 1)
        }
        count -= room.count - length
    }

    mutating func removeAll() { count = 0 }

    /// Removes the last occurrence of a byte, and what follows it.
    mutating func removeLast(through byte: UInt8) { count = bytes.lastIndex(of: byte) ?? count }

    /// Adds the number in decimal.
    static func += (text: inout TextBytes, number: Int64) {
        if number < 0 { text.add("-") }
        var (rest, length) = (number.magnitude, 1)
        while rest >= 10 { (rest, length) = (rest / 10, length + 1) }
        let digits = text.extend(by: length)
        rest = number.magnitude
        for i in digits.indices.reversed() {
            digits[i] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        }
    }

    /// Adds a label, and the number that follows it.
    @inline(__always)
    mutating func add(_ label: StaticString, _ number: Int64) {
        add(label)
        self += number
    }

    /// Adds a label, and a name in quotes. The name must need no escapes.
    @inline(__always)
    mutating func add(_ label: StaticString, quoted name: String) {
        add(label)
        add("\"")
        self += name
        add("\"")
    }

    /// The same for a name in ASCII.
    mutating func add(_ label: StaticString, quoted name: [UInt8]) {
        add(label)
        add("\"")
        name.withUnsafeBytes { extend(by: $0.count).copyMemory(from: $0) }
        add("\"")
    }
}
