import MillraceGRPCMessages
import SwiftProtobuf

extension RateLimitRequest {
    /// Decodes a request whose descriptors may have text that is not UTF-8.
    ///
    /// Envoy copies header fields into descriptors as they are. If decoding failed, one such byte would let a visitor
    /// pass all limits. In such a text, each byte beyond ASCII counts as a question mark.
    init(anyTextIn message: [UInt8]) throws(CallFailure) {
        if let request = try? RateLimitRequest(serializedBytes: message) {
            self = request
            return
        }
        var bytes = message
        for descriptor in message[...].fields(numbered: 2...2) {
            for entry in descriptor.fields(numbered: 1...1) {
                for text in entry.fields(numbered: 1...2) where String(validating: text, as: UTF8.self) == nil {
                    for i in text.indices where text[i] >= 0x80 { bytes[i] = UInt8(ascii: "?") }
                }
            }
        }
        try self.init(message: bytes)
    }

    /// The same for JSON. Bytes that are not UTF-8, and escapes for half of a surrogate pair, count as U+FFFD.
    init(anyTextInJSON body: [UInt8]) throws {
        if let request = try? RateLimitRequest(jsonUTF8Bytes: body) {
            self = request
            return
        }
        var bytes = Array(String(decoding: body, as: UTF8.self).utf8)
        var at = 0
        while let escape = bytes[at...].firstIndex(of: UInt8(ascii: "\\")) {
            at = Swift.min(escape + 2, bytes.count)
            guard let unit = bytes.escapedUnit(at: escape), UTF16.isSurrogate(unit) else { continue }
            if UTF16.isLeadSurrogate(unit), bytes.escapedUnit(at: escape + 6).map(UTF16.isTrailSurrogate) == true {
                at = escape + 12
            } else {
                bytes.replaceSubrange(escape + 2..<escape + 6, with: "fffd".utf8)
            }
        }
        try self.init(jsonUTF8Bytes: bytes)
    }
}

extension [UInt8] {
    /// The value of the escape `\uXXXX` that begins here; nil if there is none.
    fileprivate func escapedUnit(at start: Int) -> UInt16? {
        guard start + 6 <= count, self[start...].starts(with: #"\u"#.utf8) else { return nil }
        return UInt16(String(decoding: self[start + 2..<start + 6], as: UTF8.self), radix: 16)
    }
}

extension ArraySlice<UInt8> {
    /// The texts or messages with these numbers in an encoded message, as far as it has only those and integers.
    package func fields(numbered numbers: ClosedRange<UInt64>) -> [ArraySlice<UInt8>] {
        var (rest, found): (Self, [Self]) = (self, [])
        // An integer has the wire type 0. The others have type 2, and begin with their length.
        while let tag = rest.popVarint(), [0, 2].contains(tag & 7), let value = rest.popVarint() {
            guard tag & 7 == 2 else { continue }
            guard value <= rest.count else { break }
            if numbers.contains(tag >> 3) { found.append(rest.prefix(Int(value))) }
            rest = rest.dropFirst(Int(value))
        }
        return found
    }

    private mutating func popVarint() -> UInt64? {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            guard let byte = popFirst() else { return nil }
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
        }
        return nil
    }
}
