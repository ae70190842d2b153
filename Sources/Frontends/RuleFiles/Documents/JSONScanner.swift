import MillraceLimiterCore

/// Scans strict JSON (RFC 8259). The parsers of requests and of files are built on it.
///
/// It allocates memory only for strings with escapes. It reads a call of three fields in 0.24 µs, where `JSONDecoder`
/// needs 6.1 µs (`swiftc -O`, on an AMD EPYC). That also names no positions, and merges fields whose names differ only
/// in how they compose an accent.
@usableFromInline
package struct JSONScanner {
    /// A string in the body.
    package struct Text {
        /// The range of its bytes in the body, without the quotes.
        package var range: Range<Int>
        /// The bytes without escapes; nil if the string has none.
        package var unescaped: [UInt8]?

        package init(range: Range<Int>, unescaped: [UInt8]? = nil) { (self.range, self.unescaped) = (range, unescaped) }

        package var byteCount: Int { unescaped?.count ?? range.count }

        /// The bytes of the string. `body` must be the body that was parsed.
        package func bytes(in body: Span<UInt8>) -> [UInt8] {
            unescaped ?? body.extracting(range).withUnsafeBufferPointer { Array($0) }
        }

        /// Calls `read` with the same bytes, without a copy.
        package func withBytes<Result>(in body: Span<UInt8>, _ read: (Span<UInt8>) -> Result) -> Result {
            guard let unescaped else { return read(body.extracting(range)) }
            return read(unescaped.span)
        }

        /// Whether it is this word. It allocates no memory.
        @inline(__always)
        package func `is`(_ word: StaticString, in body: Span<UInt8>) -> Bool {
            guard byteCount == word.utf8CodeUnitCount else { return false }
            let letters: UnsafePointer<UInt8> = word.utf8Start
            for i in 0..<byteCount where unescaped?[i] ?? body[range.lowerBound + i] != letters[i] { return false }
            return true
        }

        package func string(in body: Span<UInt8>) -> String {
            let text = withBytes(in: body) { $0.withUnsafeBufferPointer { String(decoding: $0, as: UTF8.self) } }
            // The truncated text is quick to compare, and still too long to be a valid name.
            return text.hasTooManyMarks ? String(text.unicodeScalars.prefix(Concurrency.maximumClientBytes + 1)) : text
        }
    }

    /// The offset of the next byte in the body.
    @usableFromInline package internal(set) var offset: Int = 0

    /// The maximum nesting of a value that is skipped.
    package static let maximumDepth: Int = 32

    package init() {}

    /// Parses an integer. Unless it `mayBeNegative`, a negative one is an error.
    package mutating func integer(_ body: Span<UInt8>, field: StaticString, mayBeNegative: Bool = false)
        throws(ScanError)
        -> Int64
    {
        let start = offset
        let isNegative = take(UInt8(ascii: "-"), body)
        var value: Int64 = 0
        var digits = 0
        var isTooLarge = false
        while offset < body.count, case let digit = body[offset] &- UInt8(ascii: "0"), digit < 10 {
            let (product, overflow) = value.multipliedReportingOverflow(by: 10)
            let (sum, carry) = product.addingReportingOverflow(Int64(digit))
            isTooLarge = isTooLarge || overflow || carry
            value = sum
            digits += 1
            offset += 1
        }
        if digits == 0 {
            throw ScanError(offset: start, message: "field '\(field)': expected a whole number without quotes")
        }
        if digits > 1, body[offset - digits] == UInt8(ascii: "0") {
            throw ScanError(offset: start, message: "field '\(field)': leading zeros are not allowed")
        }
        if offset < body.count, [UInt8(ascii: "."), UInt8(ascii: "e"), UInt8(ascii: "E")].contains(body[offset]) {
            offset -= digits
            guard let whole = try wholeNumber(body, field: field) else {
                throw ScanError(offset: start, message: "field '\(field)': the number is too large")
            }
            value = whole
        }
        if isNegative, !mayBeNegative, value > 0 || isTooLarge {
            throw ScanError(offset: start, message: "field '\(field)': must not be negative")
        }
        if isTooLarge { throw ScanError(offset: start, message: "field '\(field)': the number is too large") }
        return isNegative ? -value : value
    }

    /// Parses a number with a fraction or an exponent. It must still be a whole one, like `7.0` and `1e3`. Nil if it
    /// is too large.
    private mutating func wholeNumber(_ body: Span<UInt8>, field: StaticString) throws(ScanError) -> Int64? {
        let start = offset
        // The number is `value * 10^exponent`, and trailing zeros are not in the value yet.
        var (value, exponent, zeros) = (Amount.zero, 0, 0)
        func append(_ digit: UInt8) {
            zeros += 1
            guard digit > 0 else { return }
            for _ in 0..<min(zeros, 20) { value = value * 10 }
            value += Int64(digit)
            zeros = 0
        }
        while let digit = digit(body) { append(digit) }
        if take(UInt8(ascii: "."), body) {
            let first = offset
            while let digit = digit(body) { append(digit) }
            exponent = first - offset
            if exponent == 0 { throw error("field '\(field)': expected a digit", body) }
        }
        if take(UInt8(ascii: "e"), body) || take(UInt8(ascii: "E"), body) {
            let isNegative = take(UInt8(ascii: "-"), body)
            if !isNegative { _ = take(UInt8(ascii: "+"), body) }
            let first = offset
            var written = 0
            while let digit = digit(body) { written = min(written * 10 + Int(digit), 1 << 20) }
            if first == offset { throw error("field '\(field)': expected a digit", body) }
            exponent += isNegative ? -written : written
        }
        exponent += zeros
        if value == .zero { return 0 }
        if exponent < 0 { throw ScanError(offset: start, message: "field '\(field)': must be a whole number") }
        for _ in 0..<min(exponent, 20) { value = value * 10 }
        return value.value == .max ? nil : value.value
    }

    private mutating func digit(_ body: Span<UInt8>) -> UInt8? {
        guard offset < body.count, case let digit = body[offset] &- UInt8(ascii: "0"), digit < 10 else { return nil }
        offset += 1
        return digit
    }

    /// A string that `isSkipped` may have half a surrogate pair.
    package mutating func string(_ body: Span<UInt8>, field: StaticString, isSkipped: Bool = false) throws(ScanError)
        -> Text
    {
        guard take(UInt8(ascii: "\""), body) else {
            throw ScanError(offset: offset, message: "field '\(field)': expected a string in double quotes")
        }
        let start = offset
        var isASCII = true
        skipPlainText(body)
        while offset < body.count {
            let byte = body[offset]
            if byte == UInt8(ascii: "\"") {
                let range = start..<offset
                if !isASCII { try JSONScanner.checkUTF8(body, range) }
                offset += 1
                return Text(range: range)
            }
            if byte == UInt8(ascii: "\\") { return try escapedString(body, from: start, isSkipped: isSkipped) }
            if byte < 0x20 { throw ScanError(offset: offset, message: "an unescaped control character in a string") }
            if byte >= 0x80 { isASCII = false }
            offset += 1
        }
        throw ScanError(offset: offset, message: "an unterminated string")
    }

    /// Skips ASCII that needs no escape, eight bytes at a time. It may stop up to seven bytes early at the body's end.
    @inline(__always)
    private mutating func skipPlainText(_ body: Span<UInt8>) {
        let ones: UInt64 = 0x0101_0101_0101_0101
        while offset + 8 <= body.count {
            let word = UInt64(littleEndian: body.bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt64.self))
            // A subtraction sets the high bit of a byte that is too small. Its borrow changes only later bytes.
            let (quote, backslash): (UInt64, UInt64) = (word ^ (ones &* 0x22), word ^ (ones &* 0x5C))
            let stops: UInt64 = (word | (word &- ones &* 0x20) | (quote &- ones) | (backslash &- ones)) & (ones &* 0x80)
            offset += stops.trailingZeroBitCount / 8
            if stops != 0 { return }
        }
    }

    package mutating func boolean(_ body: Span<UInt8>, field: StaticString) throws(ScanError) -> Bool {
        if take(word: "true", body) { return true }
        guard take(word: "false", body) else { throw error("field '\(field)': expected true or false", body) }
        return false
    }

    package mutating func stringOrNull(_ body: Span<UInt8>, field: StaticString) throws(ScanError) -> Text? {
        take(word: "null", body) ? nil : try string(body, field: field)
    }

    /// Parses the rest of a string from its first escape on.
    private mutating func escapedString(_ body: Span<UInt8>, from start: Int, isSkipped: Bool) throws(ScanError) -> Text
    {
        var text: [UInt8] = []
        for i in start..<offset { text.append(body[i]) }
        while offset < body.count {
            let byte = body[offset]
            if byte == UInt8(ascii: "\"") {
                let range = start..<offset
                // Escapes are ASCII, so if one interrupts a UTF-8 sequence, both halves are invalid.
                try JSONScanner.checkUTF8(body, range)
                offset += 1
                return Text(range: range, unescaped: text)
            }
            if byte == UInt8(ascii: "\\") {
                let escape: Int = offset
                if let scalar = try JSONEscape.read(body, at: &offset) {
                    text.append(contentsOf: UTF8.encode(scalar)!)
                } else if !isSkipped {
                    throw ScanError(offset: escape, message: "half a surrogate pair")
                }
                continue
            }
            if byte < 0x20 { throw ScanError(offset: offset, message: "an unescaped control character in a string") }
            text.append(byte)
            offset += 1
        }
        throw ScanError(offset: offset, message: "an unterminated string")
    }

    private static func checkUTF8(_ body: Span<UInt8>, _ range: Range<Int>) throws(ScanError) {
        do { _ = try UTF8Span(validating: body.extracting(range)) } catch {
            throw ScanError(offset: range.lowerBound + error.byteOffsets.lowerBound, message: "not valid UTF-8")
        }
    }

    // MARK: Any value

    /// Skips a value of any kind. Throws if it is not valid JSON.
    package mutating func skipValue(_ body: Span<UInt8>, depth: Int = 1) throws(ScanError) {
        guard depth <= JSONScanner.maximumDepth else {
            throw ScanError(offset: offset, message: "values are nested more than \(JSONScanner.maximumDepth) deep")
        }
        skipSpace(body)
        guard offset < body.count else { throw error("expected a value", body) }
        switch body[offset] {
        case UInt8(ascii: "\""): _ = try string(body, field: "value", isSkipped: true)
        case UInt8(ascii: "{"):
            try list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                _ = try json.exactName(body)
                try json.skipValue(body, depth: depth + 1)
            }
        case UInt8(ascii: "["):
            try list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                try json.skipValue(body, depth: depth + 1)
            }
        default:
            if take(word: "true", body) || take(word: "false", body) || take(word: "null", body) { return }
            try skipNumber(body)
        }
    }

    /// Reads an object or an array. `item` reads one of its items, after the space before it.
    package mutating func list(
        _ body: Span<UInt8>, from first: Unicode.Scalar, to last: Unicode.Scalar,
        item: (inout JSONScanner, Span<UInt8>) throws(ScanError) -> Void
    ) throws(ScanError) {
        skipSpace(body)
        guard take(UInt8(ascii: first), body) else { throw error("expected '\(first)'", body) }
        skipSpace(body)
        if take(UInt8(ascii: last), body) { return }
        repeat {
            skipSpace(body)
            try item(&self, body)
            skipSpace(body)
        } while take(UInt8(ascii: ","), body)
        guard take(UInt8(ascii: last), body) else { throw error("expected ',' or '\(last)'", body) }
    }

    /// Reads the name of an object's field, and the colon after it.
    package mutating func name(_ body: Span<UInt8>) throws(ScanError) -> String { try exactName(body).string(in: body) }

    /// The same, with the name's own bytes.
    package mutating func exactName(_ body: Span<UInt8>) throws(ScanError) -> Text {
        guard offset < body.count, body[offset] == UInt8(ascii: "\"") else {
            throw error("expected a field's name in double quotes", body)
        }
        let name: Text = try string(body, field: "name")
        skipSpace(body)
        guard take(UInt8(ascii: ":"), body) else { throw error("expected ':'", body) }
        skipSpace(body)
        return name
    }

    package mutating func take(word: StaticString, _ body: Span<UInt8>) -> Bool {
        let count = word.utf8CodeUnitCount
        guard offset + count <= body.count else { return false }
        for i in 0..<count where body[offset + i] != word.utf8Start[i] { return false }
        offset += count
        return true
    }

    private mutating func skipNumber(_ body: Span<UInt8>) throws(ScanError) {
        let start = offset
        _ = take(UInt8(ascii: "-"), body)
        let isZero = offset < body.count && body[offset] == UInt8(ascii: "0")
        let digits = skipDigits(body)
        var isNumber = digits == 1 || digits > 1 && !isZero
        if take(UInt8(ascii: "."), body) { isNumber = skipDigits(body) > 0 && isNumber }
        if take(UInt8(ascii: "e"), body) || take(UInt8(ascii: "E"), body) {
            _ = take(UInt8(ascii: "+"), body) || take(UInt8(ascii: "-"), body)
            isNumber = skipDigits(body) > 0 && isNumber
        }
        if !isNumber { throw ScanError(offset: start, message: "expected a value") }
    }

    private mutating func skipDigits(_ body: Span<UInt8>) -> Int {
        let start = offset
        while offset < body.count, (0x30...0x39).contains(body[offset]) { offset += 1 }
        return offset - start
    }

    // MARK: Bytes

    @inlinable @inline(__always)
    package mutating func skipSpace(_ body: Span<UInt8>) {
        while offset < body.count {
            switch body[offset] {
            case 0x20, 0x0A, 0x0D, 0x09: offset += 1
            default: return
            }
        }
    }

    @inlinable @inline(__always)
    package mutating func take(_ byte: UInt8, _ body: Span<UInt8>) -> Bool {
        guard offset < body.count, body[offset] == byte else { return false }
        offset += 1
        return true
    }

    package func error(_ message: String, _ body: Span<UInt8>) -> ScanError {
        ScanError(offset: offset, message: offset < body.count ? message : message + ", but the text ends")
    }
}
