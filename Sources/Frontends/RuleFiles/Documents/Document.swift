import MillraceLimiterCore

/// A position in a text. Line and column begin with 1; the column counts Unicode scalars.
package struct Position: Equatable, Sendable {
    package var line: Int
    package var column: Int

    package static let start = Position(line: 1, column: 1)

    package init(line: Int, column: Int) {
        self.line = line
        self.column = column
    }

    /// Moves past a byte of UTF-8. The column counts scalars, so continuation bytes do not count.
    mutating func advance(over byte: UInt8) {
        if byte == UInt8(ascii: "\n") {
            self = Position(line: line + 1, column: 1)
        } else if byte & 0xC0 != 0x80 {
            column += 1
        }
    }
}

/// A parsed rules file: a tree of values with their positions, independent of the format.
package struct Document: Sendable {
    package struct Entry: Sendable {
        package var key: String
        package var position: Position
        package var value: Document

        package init(key: String, position: Position, value: Document) {
            self.key = key
            self.position = position
            self.value = value
        }
    }

    package enum Content: Sendable {
        /// A string in quotes.
        case text(String)
        /// Anything without quotes: a number, `true`, `null`; in YAML also a word.
        case bare(String)
        case list([Document])
        /// The entries in the order of the text. A key may appear twice.
        case map([Entry])
    }

    package var content: Content
    package var position: Position

    package init(content: Content, position: Position) {
        self.content = content
        self.position = position
    }

    /// The value of a mapping's field; the last one if it is given twice.
    package subscript(name: String) -> Document? { entries.last { $0.key == name }?.value }

    /// The entries of a mapping; none for other values.
    package var entries: [Entry] { if case .map(let entries) = content { entries } else { [] } }

    var fieldNames: [String] { entries.map(\.key) }

    /// The items of a list; none for other values.
    package var items: [Document] { if case .list(let items) = content { items } else { [] } }

    var isEmptyList: Bool { if case .list(let items) = content { items.isEmpty } else { false } }

    /// The text of a single value, with or without quotes; nil for a null, a list or a mapping.
    package var scalar: String? {
        switch content {
        case .text(let text): text
        case .bare(let text): Document.isNull(text) ? nil : text
        case .list, .map: nil
        }
    }

    /// Whether this stands for "no value".
    package var isNull: Bool { if case .bare(let text) = content { Document.isNull(text) } else { false } }

    /// The value as YAML on one line. Only numbers, flags and nulls mean something else in quotes.
    var flowYAML: String {
        switch content {
        case .bare(let word) where Document.isNull(word): "null"
        case .bare(let word) where Document.isPlain(word):
            word
        case .bare(let text), .text(let text): RuleFile.quoted(text)
        case .list(let items): "[\(items.map(\.flowYAML).joined(separator: ", "))]"
        // Without the question mark, a key can have only 1,024 characters.
        case .map(let entries):
            "{\(entries.map { "? \(RuleFile.quoted($0.key)): \($0.value.flowYAML)" }.joined(separator: ", "))}"
        }
    }

    /// A short description for messages.
    package var summary: String {
        switch content {
        case .text(let text): "the text \"\(Document.excerpt(text))\""
        case .bare(let text): Document.isNull(text) ? "nothing" : "'\(Document.excerpt(text))'"
        case .list(let items): items.isEmpty ? "an empty list" : "a list"
        case .map: "a mapping"
        }
    }

    /// The beginning of a text, without control characters, for messages.
    package static func excerpt(_ text: String) -> String { printable(text, limit: 40) }

    /// At most `limit` characters of a text, without control characters, and with invisible ones spelled out.
    static func printable(_ text: String, limit: Int) -> String {
        var excerpt = ""
        for scalar in text.unicodeScalars.prefix(limit) {
            switch scalar.properties.generalCategory {
            case .control: excerpt.unicodeScalars.append("\u{FFFD}")
            case .spaceSeparator where scalar != " ", .format: excerpt += "\\u{\(String(scalar.value, radix: 16))}"
            default: excerpt.unicodeScalars.append(scalar)
            }
        }
        return text.unicodeScalars.dropFirst(limit).isEmpty ? excerpt : excerpt + "…"
    }

    /// Returns a key or a value, unless it would take too long to compare.
    static func checked(_ text: String, at position: Position) throws(DocumentError) -> String {
        guard text.hasTooManyMarks else { return text }
        throw DocumentError(position: position, message: "more than \(String.maximumMarks) combining marks in a row")
    }

    private static func isPlain(_ word: String) -> Bool {
        word.last != "-" && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_+-.".contains($0)) }
    }

    /// Whether an unquoted word means "no value" in YAML or JSON.
    static func isNull(_ bare: String) -> Bool { ["", "~", "null", "Null", "NULL"].contains(bare) }

    /// The meaning of one of YAML's words for true and false; nil for any other word.
    package static func flag(_ word: String) -> Bool? {
        switch word.lowercased() {
        case "true", "yes", "on", "y": true
        case "false", "no", "off", "n": false
        default: nil
        }
    }
}

/// Why a text cannot be parsed, and where.
package struct DocumentError: Error, Equatable {
    package var position: Position
    package var message: String
}
