/// Parses the escape sequences of JSON strings (RFC 8259, section 7).
enum JSONEscape {
    /// Parses the sequence whose backslash is at `offset`, and moves `offset` to its end. Nil if it is half a
    /// surrogate pair, which is valid JSON but no text.
    static func read(_ bytes: Span<UInt8>, at offset: inout Int) throws(ScanError) -> Unicode.Scalar? {
        offset += 1
        guard offset < bytes.count else { throw ScanError(offset: offset, message: "an unterminated string") }
        let simple: Unicode.Scalar
        switch bytes[offset] {
        case UInt8(ascii: "\""): simple = "\""
        case UInt8(ascii: "\\"): simple = "\\"
        case UInt8(ascii: "/"): simple = "/"
        case UInt8(ascii: "b"): simple = "\u{8}"
        case UInt8(ascii: "f"): simple = "\u{C}"
        case UInt8(ascii: "n"): simple = "\n"
        case UInt8(ascii: "r"): simple = "\r"
        case UInt8(ascii: "t"): simple = "\t"
        case UInt8(ascii: "u"):
            offset += 1
            return try scalar(bytes, at: &offset)
        default: throw ScanError(offset: offset - 1, message: "an unknown escape")
        }
        offset += 1
        return simple
    }

    /// Parses what follows `\u`. Scalars above U+FFFF need a second sequence: they are surrogate pairs.
    private static func scalar(_ bytes: Span<UInt8>, at offset: inout Int) throws(ScanError) -> Unicode.Scalar? {
        let first = try fourDigits(bytes, at: &offset)
        if let scalar = Unicode.Scalar(first) { return scalar }
        guard first < 0xDC00, offset + 1 < bytes.count, bytes[offset] == UInt8(ascii: "\\"),
            bytes[offset + 1] == UInt8(ascii: "u")
        else { return nil }
        offset += 2
        let second = try fourDigits(bytes, at: &offset)
        guard (0xDC00...0xDFFF).contains(second) else { return nil }
        return Unicode.Scalar(0x10000 + (first - 0xD800) << 10 + (second - 0xDC00))
    }

    private static func fourDigits(_ bytes: Span<UInt8>, at offset: inout Int) throws(ScanError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard offset < bytes.count, let digit = bytes[offset].hexDigit else {
                throw ScanError(offset: offset, message: "expected four hexadecimal digits after '\\u'")
            }
            value = value << 4 | UInt32(digit)
            offset += 1
        }
        return value
    }
}

extension UInt8 {
    /// The value of this byte as a hexadecimal digit in ASCII; nil if it is not one.
    package var hexDigit: UInt8? {
        switch self {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): self - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "f"): self - UInt8(ascii: "a") + 10
        case UInt8(ascii: "A")...UInt8(ascii: "F"): self - UInt8(ascii: "A") + 10
        default: nil
        }
    }
}
