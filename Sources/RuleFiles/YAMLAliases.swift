import CYaml

/// Measures what the aliases of a YAML text stand for, without building it.
///
/// What an alias refers to may have aliases, too, so a small file can stand for a huge document. Yams would never
/// finish it, and has no limit of its own. So this reads the events of the libYAML that Yams brings.
struct YAMLAliases {
    /// The maximum number of bytes that all aliases of a file stand for. Each value counts four more than its text.
    static let maximumAliasBytes = 4 << 20
    /// The maximum number of levels of what an alias refers to.
    static let maximumAliasDepth = 64

    private struct Value {
        var anchor: String?
        var bytes = 4
        var depth = 1
    }

    /// The lists and mappings that have begun and not ended. libYAML limits their number.
    private var open: [Value] = []
    private var anchors: [String: Value] = [:]
    private var bytes = 0

    /// Throws if the aliases stand for too much. Other mistakes are left to the parser, which stops at the same place.
    static func check(_ text: String) throws(DocumentError) {
        guard text.utf8.contains(UInt8(ascii: "*")) else { return }
        var text = text
        guard let position = text.withUTF8({ firstExcess(in: $0) }) else { return }
        throw DocumentError(
            position: position,
            message:
                "the aliases stand for more than \(maximumAliasBytes) bytes or \(maximumAliasDepth) levels: "
                + "use fewer of them, or split the file")
    }

    private static func firstExcess(in text: UnsafeBufferPointer<UInt8>) -> Position? {
        // The parser keeps a pointer to itself, so it must not move.
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        defer { parser.deallocate() }
        guard yaml_parser_initialize(parser) == 1 else { return .start }
        defer { yaml_parser_delete(parser) }
        yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
        yaml_parser_set_input_string(parser, text.baseAddress, text.count)
        var aliases = YAMLAliases()
        var event = yaml_event_t()
        while yaml_parser_parse(parser, &event) == 1, event.type != YAML_STREAM_END_EVENT {
            defer { yaml_event_delete(&event) }
            if !aliases.take(event) {
                return Position(line: event.start_mark.line + 1, column: event.start_mark.column + 1)
            }
        }
        return nil
    }

    /// Returns false if the event is an alias beyond the limits.
    private mutating func take(_ event: yaml_event_t) -> Bool {
        func name(_ anchor: UnsafeMutablePointer<UInt8>?) -> String? { anchor.map { String(cString: $0) } }
        switch event.type {
        case YAML_SEQUENCE_START_EVENT: open.append(Value(anchor: name(event.data.sequence_start.anchor)))
        case YAML_MAPPING_START_EVENT: open.append(Value(anchor: name(event.data.mapping_start.anchor)))
        case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT: if let value = open.popLast() { end(value) }
        case YAML_SCALAR_EVENT: end(Value(anchor: name(event.data.scalar.anchor), bytes: 4 + event.data.scalar.length))
        case YAML_ALIAS_EVENT:
            guard let anchor = name(event.data.alias.anchor), let value = anchors[anchor] else { break }
            bytes += value.bytes
            end(value)
            return bytes <= YAMLAliases.maximumAliasBytes && value.depth <= YAMLAliases.maximumAliasDepth
        default: break
        }
        return true
    }

    private mutating func end(_ value: Value) {
        if let anchor = value.anchor { anchors[anchor] = value }
        guard let parent = open.indices.last else { return }
        open[parent].bytes += value.bytes
        open[parent].depth = max(open[parent].depth, value.depth + 1)
    }
}
