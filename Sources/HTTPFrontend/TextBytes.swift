/// Builds text from many short pieces, without a temporary `String` or a call into NIO for each one.
struct TextBytes {
    private(set) var bytes: [UInt8] = []

    init(capacity: Int) { bytes.reserveCapacity(capacity) }

    var string: String { String(decoding: bytes, as: UTF8.self) }

    static func += (text: inout TextBytes, piece: String) {
        var piece = piece
        piece.withUTF8 { text.bytes.append(contentsOf: $0) }
    }

    mutating func add(bytes piece: some Collection<UInt8>) { bytes.append(contentsOf: piece) }

    /// Adds the number in decimal.
    static func += (text: inout TextBytes, number: Int64) {
        if number < 0 { text += "-" }
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 20) { digits in
            var (rest, start) = (number.magnitude, digits.count)
            repeat {
                start -= 1
                digits[start] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            } while rest > 0
            text.bytes.append(contentsOf: UnsafeBufferPointer(rebasing: digits[start...]))
        }
    }

    /// Adds a label, and the number that follows it.
    mutating func add(_ label: String, _ number: Int64) {
        self += label
        self += number
    }

    /// Adds a label, and a name in quotes. The name must need no escapes.
    mutating func add(_ label: String, quoted name: String) {
        self += label
        self += "\""
        self += name
        self += "\""
    }
}
