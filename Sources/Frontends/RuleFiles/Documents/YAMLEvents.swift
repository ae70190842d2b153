import CYaml

/// The events of a YAML text, from the libYAML that Yams brings.
struct YAMLEvents: ~Copyable {
    struct Event {
        enum Kind: Equatable {
            case scalar(String, isQuoted: Bool)
            case alias(String)
            case list
            case mapping
            /// The end of a list, a mapping or the text.
            case end
        }

        var kind = Kind.end
        var position: Position
        var anchor: String?
        var tag: String?
    }

    /// The parser points to itself and to the text, so neither may move.
    private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    private let bytes: UnsafeMutableBufferPointer<UInt8>
    /// The place of the text's first character in its file. All lines are indented alike.
    private let origin: Position

    init(_ text: String, origin: Position) {
        self.origin = origin
        bytes = .allocate(capacity: text.utf8.count)
        _ = bytes.initialize(fromContentsOf: text.utf8)
        let result = yaml_parser_initialize(parser)
        precondition(result == 1, "no memory for a YAML parser")
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
    }

    deinit {
        yaml_parser_delete(parser)
        parser.deallocate()
        bytes.deallocate()
    }

    /// The next event. The bounds of documents are skipped.
    mutating func next() throws(DocumentError) -> Event {
        while true {
            var raw = yaml_event_t()
            guard yaml_parser_parse(parser, &raw) == 1 else { throw failure() }
            defer { yaml_event_delete(&raw) }
            guard var event = Self.event(raw) else { continue }
            event.position = inFile(event.position)
            return event
        }
    }

    private func inFile(_ position: Position) -> Position {
        Position(line: position.line + origin.line - 1, column: position.column + origin.column - 1)
    }

    private static func event(_ raw: yaml_event_t) -> Event? {
        func text(_ bytes: UnsafeMutablePointer<UInt8>?) -> String? { bytes.map { String(cString: $0) } }
        let position = position(of: raw.start_mark)
        switch raw.type {
        case YAML_SCALAR_EVENT:
            let scalar = raw.data.scalar
            let value = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            return Event(
                kind: .scalar(value, isQuoted: scalar.style != YAML_PLAIN_SCALAR_STYLE), position: position,
                anchor: text(scalar.anchor), tag: text(scalar.tag))
        case YAML_SEQUENCE_START_EVENT:
            let start = raw.data.sequence_start
            return Event(kind: .list, position: position, anchor: text(start.anchor), tag: text(start.tag))
        case YAML_MAPPING_START_EVENT:
            let start = raw.data.mapping_start
            return Event(kind: .mapping, position: position, anchor: text(start.anchor), tag: text(start.tag))
        case YAML_ALIAS_EVENT: return Event(kind: .alias(text(raw.data.alias.anchor) ?? ""), position: position)
        case YAML_STREAM_START_EVENT, YAML_DOCUMENT_START_EVENT, YAML_DOCUMENT_END_EVENT: return nil
        default: return Event(position: position)
        }
    }

    private static func position(of mark: yaml_mark_t) -> Position {
        Position(line: mark.line + 1, column: mark.column + 1)
    }

    private func failure() -> DocumentError {
        let state = parser.pointee
        let problem = [state.context, state.problem].compactMap { $0.map { String(cString: $0) } }.joined(
            separator: " ")
        var position = Self.position(of: state.problem_mark)
        if state.error == YAML_READER_ERROR {
            position = .start
            for byte in bytes.prefix(state.problem_offset) { position.advance(over: byte) }
        }
        return DocumentError(position: inFile(position), message: "not valid YAML: \(problem)\(hint(at: position))")
    }

    /// The likely cause of an error, if the text was pasted from a web page or a chat, or is a template.
    private func hint(at position: Position) -> String {
        let lines = bytes.firstLines
        // The parser may notice a mistake only in the next line.
        for number in [position.line, position.line - 1] where lines.indices.contains(number - 1) {
            let line = lines[number - 1]
            if line.starts(with: "```".utf8) { return " (remove the lines with ```)" }
            if line.first(where: { $0 != UInt8(ascii: " ") }) == UInt8(ascii: "\t") {
                return " (indent with spaces, not with tabs)"
            }
            if line.contains(0) { return " (if the file is in UTF-16, save it as UTF-8)" }
            if line.starts(with: "\u{FEFF}".utf8) {
                return " (line \(number + origin.line - 1) begins with a byte order mark: remove it)"
            }
            if line.firstRange(of: #"\ud8"#.utf8) != nil || line.firstRange(of: #"\uD8"#.utf8) != nil {
                return " (only a file named *.json may escape a character as a pair: write the character itself)"
            }
            let pairs = zip(line, line.dropFirst())
            if pairs.contains(where: { $0 == (0xC2, 0xA0) }) {
                return " (line \(number + origin.line - 1) has a no-break space: replace it with a space)"
            }
            if pairs.contains(where: { $0 == (0x7B, 0x7B) }) { return " (if this is a template, render it first)" }
        }
        return ""
    }
}
