/// A range of IP addresses, such as `203.0.113.0/24` or `2001:db8::/32`, or a single address.
///
/// It has its own parser, because C libraries accept different texts, and all replicas must agree.
public struct AddressRange: Hashable, Sendable, CustomStringConvertible {
    /// An IPv4 address counts as `::ffff:a.b.c.d`.
    package let base: UInt128
    /// How many of the 128 bits are fixed.
    public let length: Int
    /// The text that it was read from.
    public let description: String

    /// The longest text of a range, in bytes.
    public static let maximumLength: Int = 49

    /// Nil if the text is neither an address nor a range.
    public init?(_ text: some Collection<UInt8>) {
        guard text.count <= AddressRange.maximumLength else { return nil }
        let parts: [ArraySlice<UInt8>] = Array(text).split(separator: 0x2F, omittingEmptySubsequences: false)
        let width: Int = parts[0].contains(AddressRange.colon) ? 128 : 32
        guard parts.count <= 2,
            let base = width == 128 ? AddressRange.version6(parts[0]) : AddressRange.version4(parts[0]),
            let fixed = parts.count == 1 ? width : AddressRange.number(parts[1], radix: 10, digits: 3), fixed <= width
        else { return nil }
        (self.base, length) = (width == 128 ? base : 0xFFFF << 32 | base, 128 - width + fixed)
        description = String(decoding: text, as: UTF8.self)
    }

    /// Whether all of `other` lies in this range.
    public func contains(_ other: AddressRange) -> Bool { other.length >= length && contains(address: other.first) }

    /// Whether an address lies in this range. An IPv4 address counts as `::ffff:a.b.c.d`, and lies in no IPv6 range.
    public func contains(address: UInt128) -> Bool {
        (address ^ base).leadingZeroBitCount >= length && (length >= 96 || address >> 32 != 0xFFFF)
    }

    /// Whether `other` begins with the same bits. By this, an IPv6 range had IPv4 addresses before log format 12.
    func isPrefix(of other: AddressRange) -> Bool {
        other.length >= length && (other.base ^ base).leadingZeroBitCount >= length
    }

    private var first: UInt128 { network.prefix << (128 - length) }

    /// The same for all spellings of a range.
    struct Network: Hashable {
        let prefix: UInt128
        let length: Int
    }

    var network: Network { Network(prefix: base >> (128 - length), length: length) }

    private static let colon = UInt8(ascii: ":")

    private static func number(_ text: ArraySlice<UInt8>, radix: Int, digits: Int) -> Int? {
        // `Int` would also accept a sign.
        guard text.count <= digits, text.allSatisfy({ $0 >= UInt8(ascii: "0") }) else { return nil }
        return Int(String(decoding: text, as: UTF8.self), radix: radix)
    }

    private static func version4(_ text: ArraySlice<UInt8>) -> UInt128? {
        let parts: [ArraySlice<UInt8>] = text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        // Other programs read a leading zero as octal.
        guard parts.count == 4, !parts.contains(where: { $0.count > 1 && $0.first == 0x30 }) else { return nil }
        let bytes: [Int] = parts.compactMap { number($0, radix: 10, digits: 3) }.filter { $0 < 256 }
        return bytes.count == 4 ? bytes.reduce(0) { $0 << 8 | UInt128($1) } : nil
    }

    private static func version6(_ text: ArraySlice<UInt8>) -> UInt128? {
        guard let gap = text.indices.dropLast().first(where: { text[$0] == colon && text[$0 + 1] == colon }) else {
            return groups(text).flatMap { $0.bits == 128 ? $0.value : nil }
        }
        guard !text[..<gap].contains(UInt8(ascii: ".")), let head = groups(text[..<gap]),
            let tail = groups(text[(gap + 2)...]), head.bits + tail.bits < 128
        else { return nil }
        return head.value << (128 - head.bits) | tail.value
    }

    /// Reads groups that colons separate. The last one may be an IPv4 address.
    private static func groups(_ text: ArraySlice<UInt8>) -> (value: UInt128, bits: Int)? {
        var (value, bits): (UInt128, Int) = (0, 0)
        for group in text.isEmpty ? [] : text.split(separator: colon, omittingEmptySubsequences: false) {
            if let part = number(group, radix: 16, digits: 4) {
                (value, bits) = (value << 16 | UInt128(part), bits + 16)
            } else if group.endIndex == text.endIndex, let part = version4(group) {
                (value, bits) = (value << 32 | part, bits + 32)
            } else {
                return nil
            }
        }
        return (value, bits)
    }
}
