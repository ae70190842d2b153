/// Reads a header field whose value is a string with parameters (RFC 9651), such as `"abc";x=1`.
struct StructuredString {
    private var rest: Substring.UTF8View

    /// The string with its quotes; nil if the text is anything else, such as `abc;x=1` or `"abc";1`.
    static func withoutParameters(_ text: String) -> String? {
        var reader = StructuredString(rest: text[...].utf8)
        guard reader.skipString() else { return nil }
        let end: String.Index = reader.rest.startIndex
        while !reader.rest.isEmpty {
            guard reader.skipParameter() else { return nil }
        }
        return String(decoding: text.utf8[..<end], as: UTF8.self)
    }

    private mutating func skipString() -> Bool {
        guard take("\"") else { return false }
        while !take("\"") {
            _ = take("\\")
            guard rest.popFirst() != nil else { return false }
        }
        return true
    }

    private mutating func skipParameter() -> Bool {
        guard take(";") else { return false }
        while take(" ") {}
        guard skip(while: { $0 == "*" || ("a"..."z").contains($0) }) else { return false }
        _ = skip { ("a"..."z").contains($0) || ("0"..."9").contains($0) || "_-.*".unicodeScalars.contains($0) }
        guard take("=") else { return true }
        // Numbers, tokens, bytes, booleans and dates have none of the characters that separate things.
        if take("%") || rest.first == UInt8(ascii: "\"") { return skipString() }
        return skip { ("!"..."~").contains($0) && !";,\"".unicodeScalars.contains($0) }
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: character) else { return false }
        rest = rest.dropFirst()
        return true
    }

    /// Returns whether it has skipped anything.
    private mutating func skip(while matches: (Unicode.Scalar) -> Bool) -> Bool {
        let start: String.Index = rest.startIndex
        rest = rest.drop { matches(Unicode.Scalar($0)) }
        return rest.startIndex != start
    }
}
