/// A strict parser for JSON (RFC 8259) with limits on nesting and size.
package struct JSONDocument {
    private let bytes: [UInt8]
    private var offset = 0
    private var position = Position.start
    private var values = 0

    /// The maximum depth of nested lists and mappings. It is the same as in YAML.
    static let maximumDepth: Int = YAMLDocument.maximumDepth
    /// The maximum number of values, lists and mappings.
    static let maximumValues = 500_000

    /// Parses `text`, which must contain exactly one value. `start` is its place in the whole file.
    package static func read(_ text: String, at start: Position = .start) throws(DocumentError) -> Document {
        var reader = JSONDocument(bytes: Array(text.utf8))
        reader.position = start
        if reader.bytes.starts(with: [0xEF, 0xBB, 0xBF]) { reader.offset = 3 }
        reader.skipSpace()
        let document = try reader.value(depth: 0)
        reader.skipSpace()
        guard reader.offset == reader.bytes.count else { throw reader.error("expected nothing after the JSON value") }
        return document
    }

    private init(bytes: [UInt8]) { self.bytes = bytes }

    private var next: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private func error(_ message: String) -> DocumentError {
        let found: String
        switch next {
        case nil: found = "the end of the text"
        case let byte? where (0x21...0x7E).contains(byte): found = "'\(Character(UnicodeScalar(byte)))'"
        case let byte?: found = "byte 0x\(String(byte, radix: 16))"
        }
        return DocumentError(position: position, message: "not valid JSON: \(message), found \(found)")
    }

    private mutating func advance() {
        position.advance(over: bytes[offset])
        offset += 1
    }

    private mutating func skipSpace() {
        while let byte = next, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 { advance() }
    }

    private mutating func take(_ byte: UInt8) -> Bool {
        guard next == byte else { return false }
        advance()
        return true
    }

    private mutating func value(depth: Int) throws(DocumentError) -> Document {
        guard depth < JSONDocument.maximumDepth else {
            throw DocumentError(position: position, message: "nested deeper than \(JSONDocument.maximumDepth) levels")
        }
        values += 1
        guard values <= JSONDocument.maximumValues else {
            throw DocumentError(
                position: position, message: "more than \(JSONDocument.maximumValues) values: split the file")
        }
        let start = position
        switch next {
        case UInt8(ascii: "{"): return Document(content: .map(try map(depth: depth)), position: start)
        case UInt8(ascii: "["): return Document(content: .list(try list(depth: depth)), position: start)
        case UInt8(ascii: "\""): return Document(content: .text(try string()), position: start)
        case let byte? where byte == UInt8(ascii: "-") || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte):
            return Document(content: .bare(try number()), position: start)
        default:
            for word in ["true", "false", "null"] where bytes[offset...].starts(with: word.utf8) {
                for _ in word.utf8 { advance() }
                return Document(content: .bare(word), position: start)
            }
            throw error("expected a value")
        }
    }

    private mutating func map(depth: Int) throws(DocumentError) -> [Document.Entry] {
        advance()
        var entries: [Document.Entry] = []
        skipSpace()
        if take(UInt8(ascii: "}")) { return entries }
        while true {
            skipSpace()
            let start = position
            guard next == UInt8(ascii: "\"") else { throw error("expected a field's name in double quotes") }
            let key = try string()
            skipSpace()
            guard take(UInt8(ascii: ":")) else { throw error("expected ':'") }
            skipSpace()
            entries.append(Document.Entry(key: key, position: start, value: try value(depth: depth + 1)))
            skipSpace()
            if take(UInt8(ascii: "}")) { return entries }
            guard take(UInt8(ascii: ",")) else { throw error("expected ',' or '}'") }
        }
    }

    private mutating func list(depth: Int) throws(DocumentError) -> [Document] {
        advance()
        var items: [Document] = []
        skipSpace()
        if take(UInt8(ascii: "]")) { return items }
        while true {
            skipSpace()
            items.append(try value(depth: depth + 1))
            skipSpace()
            if take(UInt8(ascii: "]")) { return items }
            guard take(UInt8(ascii: ",")) else { throw error("expected ',' or ']'") }
        }
    }

    private mutating func digits() -> Int {
        var count = 0
        while let byte = next, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) {
            advance()
            count += 1
        }
        return count
    }

    private mutating func number() throws(DocumentError) -> String {
        let start = offset
        _ = take(UInt8(ascii: "-"))
        if !take(UInt8(ascii: "0")), digits() == 0 { throw error("expected a digit") }
        if take(UInt8(ascii: ".")), digits() == 0 { throw error("expected a digit") }
        if take(UInt8(ascii: "e")) || take(UInt8(ascii: "E")) {
            if !take(UInt8(ascii: "+")) { _ = take(UInt8(ascii: "-")) }
            if digits() == 0 { throw error("expected a digit") }
        }
        return String(decoding: bytes[start..<offset], as: UTF8.self)
    }

    private mutating func string() throws(DocumentError) -> String {
        advance()
        var text: [UInt8] = []
        while true {
            switch next {
            case UInt8(ascii: "\""):
                advance()
                return try Document.checked(String(decoding: text, as: UTF8.self), at: position)
            case UInt8(ascii: "\\"):
                text.append(contentsOf: UTF8.encode(try escape())!)
            case nil: throw error("expected '\"' at the end of the string")
            case .some(0..<0x20): throw error("expected an escape instead of a control character")
            case let byte?:
                text.append(byte)
                advance()
            }
        }
    }

    private mutating func escape() throws(DocumentError) -> Unicode.Scalar {
        var end = offset
        let result: Result<Unicode.Scalar, JSONEscape.Failure>
        do { result = .success(try JSONEscape.read(bytes.span, at: &end)) } catch { result = .failure(error) }
        // Escapes are ASCII and contain no line breaks, so each byte is a column.
        position.column += end - offset
        offset = end
        switch result {
        case .success(let scalar): return scalar
        case .failure(.unknown): throw error("expected one of \"\\/bfnrtu after '\\'")
        case .failure(.notHexadecimal): throw error("expected four hexadecimal digits")
        case .failure(.halfAPair): throw error("expected the other half of a surrogate pair")
        }
    }
}
