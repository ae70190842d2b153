/// Conversion between integers and decimal text.
public enum Decimal {
    /// Parses digits with an optional sign. Nil for anything else, and for numbers that do not fit.
    @inline(__always)
    public static func parse(_ bytes: UnsafeRawBufferPointer) -> Int64? {
        // 18 digits cannot overflow.
        guard (1...18).contains(bytes.count) else { return parseAny(bytes) }
        var value: Int64 = 0
        for at in 0..<bytes.count {
            let digit: UInt8 = bytes[at] &- UInt8(ascii: "0")
            guard digit <= 9 else { return parseAny(bytes) }
            value = value &* 10 &+ Int64(digit)
        }
        return value
    }

    @inline(never)
    private static func parseAny(_ bytes: UnsafeRawBufferPointer) -> Int64? {
        guard bytes.count > 0 else { return nil }
        let first = bytes[0]
        let isNegative = first == UInt8(ascii: "-")
        var at = isNegative || first == UInt8(ascii: "+") ? 1 : 0
        guard at < bytes.count else { return nil }
        var magnitude: UInt64 = 0
        while at < bytes.count {
            let digit = bytes[at] &- UInt8(ascii: "0")
            let (tenfold, overflow) = magnitude.multipliedReportingOverflow(by: 10)
            let (sum, carry) = tenfold.addingReportingOverflow(UInt64(digit))
            guard digit <= 9, !overflow, !carry else { return nil }
            magnitude = sum
            at &+= 1
        }
        if isNegative { return magnitude <= Int64.min.magnitude ? Int64(truncatingIfNeeded: 0 &- magnitude) : nil }
        return Int64(exactly: magnitude)
    }

    /// The same as Redis does it: a plus sign, a leading zero and `-0` are not allowed.
    static func parseStrictly(_ bytes: UnsafeRawBufferPointer) -> Int64? {
        guard bytes.count > 1 else { return parse(bytes) }
        let first: UInt8 = bytes[bytes[0] == UInt8(ascii: "-") ? 1 : 0]
        return first > UInt8(ascii: "0") ? parse(bytes) : nil
    }

    /// Parses a number of seconds with or without a fraction, such as `1.5`, as nanoseconds. Nil for anything else, and
    /// for numbers that do not fit. Digits for less than a nanosecond are ignored.
    ///
    /// Java's clients write large numbers with an exponent, such as `1.0E7`.
    public static func nanoseconds(_ bytes: UnsafeRawBufferPointer) -> Int64? {
        let mark = bytes.firstIndex { $0 | 0x20 == UInt8(ascii: "e") } ?? bytes.count
        var exponent: Int64 = 0
        if mark < bytes.count {
            guard let given = parse(UnsafeRawBufferPointer(rebasing: bytes[(mark + 1)...])), (0...18).contains(given)
            else { return nil }
            exponent = given
        }
        let point = bytes[..<mark].firstIndex(of: UInt8(ascii: ".")) ?? mark
        guard point > 0, bytes[0] != UInt8(ascii: "-"),
            var value = parse(UnsafeRawBufferPointer(rebasing: bytes[..<point]))
        else { return nil }
        let fraction = bytes[min(point + 1, mark)..<mark]
        guard point == mark || !fraction.isEmpty, fraction.allSatisfy({ $0 &- UInt8(ascii: "0") <= 9 }) else {
            return nil
        }
        for i in 0..<Int(9 + exponent) {
            let digit = i < fraction.count ? Int64(fraction[fraction.startIndex + i] - UInt8(ascii: "0")) : 0
            let (tenfold, overflow) = value.multipliedReportingOverflow(by: 10)
            let (sum, carry) = tenfold.addingReportingOverflow(digit)
            if overflow || carry { return nil }
            value = sum
        }
        return value
    }

    /// The maximum number of bytes that ``write(_:to:)`` writes.
    static let maximumLength = 20

    /// Writes `value` and returns the address after its last digit.
    @inline(__always)
    static func write(_ value: Int64, to start: UnsafeMutablePointer<UInt8>) -> UnsafeMutablePointer<UInt8> {
        var at = start
        if value < 0 {
            at.pointee = UInt8(ascii: "-")
            at += 1
        }
        var rest = value.magnitude
        if rest < 10 {
            at.pointee = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest)
            return at + 1
        }
        var digits = 1
        var power: UInt64 = 10
        while digits < 20, rest >= power {
            digits &+= 1
            power = power &* 10
            // 10^20 does not fit into 64 bits, so the loop cannot compare with it.
            if digits == 20 { break }
        }
        let end = at + digits
        var to = end
        while to > at {
            to -= 1
            to.pointee = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10)
            rest /= 10
        }
        return end
    }
}
