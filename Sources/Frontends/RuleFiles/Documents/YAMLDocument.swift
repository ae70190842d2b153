/// A parser for YAML 1.1, based on libYAML. It refuses tags other than YAML's own, and aliases that stand for too much.
///
/// It builds the document from libYAML's events, and stops at the first that exceeds a limit. Yams's own parser has no
/// limits, and a short text can take minutes and gigabytes there.
package struct YAMLDocument: ~Copyable {
    /// The maximum number of values, keys, lists and mappings.
    static let maximumNodes = 1_000_000
    /// The maximum depth of nested lists and mappings. Each level of Envoy's descriptors needs two.
    static let maximumDepth = 128
    /// The maximum total size of a file's expanded aliases, in bytes. The same limit applies to `<<` merges. Each value
    /// counts as its text plus four bytes.
    static let maximumAliasBytes = 4 << 20
    /// The maximum nesting depth of the value that an alias refers to.
    static let maximumAliasDepth = 64
    /// The maximum number of lines that begin with `%TAG`. libYAML compares each with all others.
    static let maximumDirectives = 16

    /// A value with the size that it would have without aliases.
    private struct Value {
        var document: Document
        var size = Size()
    }

    private struct Size {
        var bytes = 4
        var depth = 1

        mutating func include(_ part: Size) {
            bytes += part.bytes
            depth = max(depth, part.depth + 1)
        }
    }

    private var events: YAMLEvents
    private var anchors: [String: Value] = [:]
    private var aliasBytes = 0
    private var mergedBytes = 0

    /// Whether a mapping may have a key twice. Then the reader of the document decides what that means.
    private let allowsRepeats: Bool

    private init(_ text: String, origin: Position, allowsRepeats: Bool) {
        events = YAMLEvents(text, origin: origin)
        self.allowsRepeats = allowsRepeats
    }

    /// Parses a text with one document, in which no mapping has a key twice. Nil if it is empty.
    package static func read(_ text: String) throws(DocumentError) -> Document? {
        var aliasBytes: Int = 0
        return try single(readAll(text, allowsRepeats: false, aliasBytes: &aliasBytes))
    }

    /// Parses the documents of `text`, and leaves out those without content.
    ///
    /// - Parameters:
    ///   - origin: the place of the text's first character, if it is an indented block of a file.
    ///   - aliasBytes: what aliases and merges have stood for so far. Several texts can share the limit.
    package static func readAll(
        _ text: String, origin: Position = .start, allowsRepeats: Bool = true, aliasBytes: inout Int
    ) throws(DocumentError) -> [Document] {
        try refuseBombs(Array(text.utf8))
        var reader = YAMLDocument(text, origin: origin, allowsRepeats: allowsRepeats)
        (reader.aliasBytes, reader.mergedBytes) = (aliasBytes, aliasBytes)
        defer { aliasBytes = max(reader.aliasBytes, reader.mergedBytes) }
        var roots: [Document] = []
        while let root = try reader.value(depth: 0) {
            if !root.document.isNull { roots.append(root.document) }
            reader.anchors = [:]
        }
        return roots
    }

    /// The only document; nil if there is none.
    static func single(_ roots: [Document]) throws(DocumentError) -> Document? {
        guard roots.count > 1 else { return roots.first }
        throw DocumentError(
            position: roots[1].position, message: "expected a single document, but found another document")
    }

    /// Refuses texts that would take too long to parse, before anything is built.
    private static func refuseBombs(_ bytes: [UInt8]) throws(DocumentError) {
        var position = Position.start
        var (separators, directives) = (0, 0)
        var (offset, before): (Int, UInt8) = (0, 0x0A)
        // An iterator is slow in a debug build.
        while offset < bytes.count {
            let byte: UInt8 = bytes[offset]
            switch byte {
            case UInt8(ascii: ","), UInt8(ascii: "["), UInt8(ascii: "{"): separators += 1
            // Some of YAML's line breaks are not ASCII.
            case 0x0A, 0x0D, 0x20, 0x09, 0xC2, 0xE2:
                if before == UInt8(ascii: ":") || before == UInt8(ascii: "-") || before == UInt8(ascii: "?") {
                    separators += 1
                }
            case UInt8(ascii: "%") where !(0x20..<0x80).contains(before):
                if bytes[offset...].starts(with: "%TAG".utf8) { directives += 1 }
            default: break
            }
            if separators > maximumNodes / 2 {
                throw DocumentError(
                    position: position, message: "more than about \(maximumNodes) values: split the file")
            }
            if directives > maximumDirectives {
                throw DocumentError(position: position, message: "tags are not supported: remove the lines with %TAG")
            }
            position.advance(over: byte)
            (offset, before) = (offset + 1, byte)
        }
    }

    /// The next value; nil at the end of a list or of the text.
    private mutating func value(depth: Int) throws(DocumentError) -> Value? {
        let event = try nextEvent()
        guard depth < Self.maximumDepth || event.kind == .end else {
            throw DocumentError(position: event.position, message: "nested deeper than \(Self.maximumDepth) levels")
        }
        var size = Size()
        let content: Document.Content
        switch event.kind {
        case .end: return nil
        case .alias(let anchor): return try resolve(anchor, at: event.position)
        case .scalar(let text, let isQuoted):
            size.bytes += text.utf8.count
            content = isQuoted ? .text(text) : .bare(text)
        case .list:
            var items: [Document] = []
            while let item = try self.value(depth: depth + 1) {
                size.include(item.size)
                items.append(item.document)
            }
            content = .list(items)
        case .mapping: content = .map(try entries(depth: depth, size: &size))
        }
        let value = Value(document: Document(content: content, position: event.position), size: size)
        if let anchor = event.anchor { anchors[anchor] = value }
        return value
    }

    private mutating func entries(depth: Int, size: inout Size) throws(DocumentError) -> [Document.Entry] {
        var (entries, merged): ([Document.Entry], [Document.Entry]) = ([], [])
        var places: [String: Position] = [:]
        while case let key = try nextEvent(), key.kind != .end {
            guard case .scalar(let name, let isQuoted) = key.kind, key.anchor == nil,
                let value = try value(depth: depth + 1)
            else {
                throw DocumentError(
                    position: key.position,
                    message: "a field's name must be plain text"
                        + (key.kind == .mapping ? " (if this is a template, render it first)" : ""))
            }
            if let first = places.updateValue(key.position, forKey: name), !allowsRepeats {
                throw DocumentError(
                    position: first, message: "'\(Document.excerpt(name))' is given more than once here: keep one")
            }
            size.bytes += 4 + name.utf8.count
            size.include(value.size)
            if name == "<<", !isQuoted {
                mergedBytes += value.size.bytes
                guard mergedBytes <= Self.maximumAliasBytes else { throw Self.excess(at: key.position) }
                merged = try value.document.entriesToMerge()
            } else {
                entries.append(Document.Entry(key: name, position: key.position, value: value.document))
            }
        }
        // What the mapping says itself counts.
        entries += merged.filter { places[$0.key] == nil }
        return entries
    }

    private mutating func nextEvent() throws(DocumentError) -> YAMLEvents.Event {
        var event = try events.next()
        if case .scalar(let text, _) = event.kind { _ = try Document.checked(text, at: event.position) }
        guard let tag = event.tag else { return event }
        switch (event.kind, tag.trimmingPrefix("tag:yaml.org,2002:")) {
        case (.list, "seq"), (.mapping, "map"): return event
        case (.scalar(let text, _), let type) where ["str", "int", "float", "bool", "null"].contains(type):
            event.kind = .scalar(text, isQuoted: type == "str")
            return event
        default: break
        }
        throw DocumentError(
            position: event.position,
            message: "the tag '\(Document.excerpt(tag))' is not supported: write the value without '!'")
    }

    private mutating func resolve(_ anchor: String, at position: Position) throws(DocumentError) -> Value {
        guard let value = anchors[anchor] else {
            throw DocumentError(position: position, message: "not valid YAML: this alias refers to nothing")
        }
        aliasBytes += value.size.bytes
        guard aliasBytes <= Self.maximumAliasBytes, value.size.depth <= Self.maximumAliasDepth else {
            throw Self.excess(at: position)
        }
        return value
    }

    private static func excess(at position: Position) -> DocumentError {
        DocumentError(
            position: position,
            message:
                "the aliases stand for more than \(maximumAliasBytes) bytes or \(maximumAliasDepth) levels: "
                + "use fewer of them, or split the file")
    }
}

extension Document {
    /// The entries that `<<` adds to a mapping: those of another mapping, or of a list of them, of which the first
    /// counts.
    fileprivate func entriesToMerge() throws(DocumentError) -> [Entry] {
        switch content {
        case .map(let entries): return entries
        case .list(let items):
            var merged: [Entry] = []
            var keys: Set<String> = []
            for item in items {
                guard case .map(let entries) = item.content else { break }
                merged += entries.filter { keys.insert($0.key).inserted }
            }
            return merged
        case .text, .bare:
            throw DocumentError(position: position, message: "'<<' needs a mapping, or a list of mappings")
        }
    }
}
