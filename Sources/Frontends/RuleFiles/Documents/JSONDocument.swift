/// Builds a ``Document`` from JSON, with limits on nesting and size.
package struct JSONDocument {
    /// The place in the file of the byte at ``offset``.
    private var position: Position
    private var offset: Int = 0
    private var values: Int = 0

    /// The maximum depth of nested lists and mappings. It is the same as in YAML.
    static let maximumDepth: Int = YAMLDocument.maximumDepth
    /// The maximum number of values, lists and mappings.
    static let maximumValues: Int = 500_000

    /// Parses `text`, which must contain exactly one value. `start` is its place in the whole file.
    package static func read(_ text: String, at start: Position = .start) throws(DocumentError) -> Document {
        let bytes: [UInt8] = Array(text.utf8)
        let body: Span<UInt8> = bytes.span
        var (builder, json): (JSONDocument, JSONScanner) = (JSONDocument(position: start), JSONScanner())
        do throws(ScanError) {
            json.skipSpace(body)
            let document: Document = try builder.value(&json, body, depth: 0)
            json.skipSpace(body)
            guard json.offset == body.count else { throw json.error("expected nothing after the JSON value", body) }
            return document
        } catch {
            throw DocumentError(
                position: builder.move(to: error.offset, in: body),
                message: error.isOfMeaning ? error.message : "not valid JSON: " + error.message + found(error, body))
        }
    }

    /// Names the byte that stands where something else was expected, since it may be invisible.
    private static func found(_ error: ScanError, _ body: Span<UInt8>) -> String {
        guard error.message.hasPrefix("expected"), error.offset < body.count else { return "" }
        let byte: UInt8 = body[error.offset]
        return ", found "
            + ((0x21...0x7E).contains(byte) ? "'\(UnicodeScalar(byte))'" : "byte 0x\(String(byte, radix: 16))")
    }

    private mutating func value(_ json: inout JSONScanner, _ body: Span<UInt8>, depth: Int) throws(ScanError)
        -> Document
    {
        let first: Int = json.offset
        values += 1
        guard depth < Self.maximumDepth else {
            throw ScanError(offset: first, message: "nested deeper than \(Self.maximumDepth) levels", isOfMeaning: true)
        }
        guard values <= Self.maximumValues else {
            throw ScanError(
                offset: first, message: "more than \(Self.maximumValues) values: split the file", isOfMeaning: true)
        }
        let start: Position = move(to: first, in: body)
        switch first < body.count ? body[first] : 0 {
        case UInt8(ascii: "{"):
            var entries: [Document.Entry] = []
            try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                let place: Position = move(to: json.offset, in: body)
                let key: String = try Self.string(try json.exactName(body), in: body)
                entries.append(.init(key: key, position: place, value: try value(&json, body, depth: depth + 1)))
            }
            return Document(content: .map(entries), position: start)
        case UInt8(ascii: "["):
            var items: [Document] = []
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                items.append(try value(&json, body, depth: depth + 1))
            }
            return Document(content: .list(items), position: start)
        case UInt8(ascii: "\""):
            let text: String = try Self.string(try json.string(body, field: "value"), in: body)
            return Document(content: .text(text), position: start)
        default:
            try json.skipValue(body)
            return Document(
                content: .bare(try Self.string(.init(range: first..<json.offset), in: body)), position: start)
        }
    }

    private static func string(_ text: JSONScanner.Text, in body: Span<UInt8>) throws(ScanError) -> String {
        do { return try Document.checked(String(decoding: text.bytes(in: body), as: UTF8.self), at: .start) } catch {
            throw ScanError(offset: text.range.upperBound + 1, message: error.message, isOfMeaning: true)
        }
    }

    /// The position of a byte. The scanner only moves forward, so each byte is counted once.
    private mutating func move(to end: Int, in body: Span<UInt8>) -> Position {
        while offset < end {
            position.advance(over: body[offset])
            offset += 1
        }
        return position
    }
}
