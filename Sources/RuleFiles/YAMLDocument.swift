import Yams

/// A parser for YAML 1.1, based on libYAML. It refuses tags, and aliases that stand for too much.
package enum YAMLDocument {
    /// The maximum number of values, keys, lists and mappings.
    static let maximumNodes = 1_000_000

    /// Parses `text`. Nil if it is empty.
    package static func read(_ text: String) throws(DocumentError) -> Document? {
        try refuseBombs(text)
        try YAMLAliases.check(text)
        do {
            // No resolver: `RuleReader` decides what a word means, and the resolver's regular expressions are slow.
            let parser = try Parser(yaml: text, resolver: .basic, encoding: .utf8)
            guard let root = try parser.singleRoot() else { return nil }
            // Nodes keep only weak references to anchors, so the parser must live as long as they do.
            return try withExtendedLifetime(parser) { try convert(root) }
        } catch let error as YamlError {
            throw describe(error)
        } catch let error as DocumentError {
            throw error
        } catch {
            throw DocumentError(position: .start, message: "not valid YAML: \(error)")
        }
    }

    /// Refuses texts that would take too long to parse, before anything is built.
    private static func refuseBombs(_ text: String) throws(DocumentError) {
        var position = Position.start
        var separators = 0
        var before: UInt8 = 0x0A
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: ","), UInt8(ascii: "["), UInt8(ascii: "{"): separators += 1
            case 0x0A, 0x0D, 0x20, 0x09:
                if before == UInt8(ascii: ":") || before == UInt8(ascii: "-") || before == UInt8(ascii: "?") {
                    separators += 1
                }
            default: break
            }
            if separators > maximumNodes / 2 {
                throw DocumentError(
                    position: position, message: "more than about \(maximumNodes) values: split the file")
            }
            if byte == 0x0A {
                position = Position(line: position.line + 1, column: 1)
            } else if byte & 0xC0 != 0x80 {
                position.column += 1
            }
            before = byte
        }
    }

    private static func convert(_ node: Node) throws(DocumentError) -> Document {
        let position = position(of: node)
        switch node {
        case .scalar(let scalar):
            let tag = scalar.tag.rawValue
            let isQuoted = scalar.style != .plain
            guard tag == "" || (isQuoted && tag == Tag.Name.str.rawValue) else { throw tagError(tag, position) }
            return Document(content: isQuoted ? .text(scalar.string) : .bare(scalar.string), position: position)
        case .sequence(let sequence):
            guard sequence.tag.rawValue == "" else { throw tagError(sequence.tag.rawValue, position) }
            var items: [Document] = []
            items.reserveCapacity(sequence.count)
            for item in sequence { items.append(try convert(item)) }
            return Document(content: .list(items), position: position)
        case .mapping(let mapping):
            guard mapping.tag.rawValue == "" else { throw tagError(mapping.tag.rawValue, position) }
            var entries: [Document.Entry] = []
            var merged: [Document.Entry] = []
            entries.reserveCapacity(mapping.count)
            for (key, value) in mapping {
                if case .scalar(let name) = key, name.string == "<<", name.style == .plain {
                    merged = try convert(value).entriesToMerge()
                    continue
                }
                guard case .scalar(let name) = key, key.anchor == nil else {
                    throw DocumentError(
                        position: self.position(of: key), message: "a field's name must be plain text")
                }
                entries.append(
                    Document.Entry(key: name.string, position: self.position(of: key), value: try convert(value)))
            }
            // What the mapping says itself counts.
            let own = Set(entries.map(\.key))
            entries += merged.filter { !own.contains($0.key) }
            return Document(content: .map(entries), position: position)
        case .alias:
            throw DocumentError(position: position, message: "this alias refers to nothing: write the value out")
        }
    }

    private static func tagError(_ tag: String, _ position: Position) -> DocumentError {
        DocumentError(
            position: position,
            message: "the tag '\(Document.excerpt(tag))' is not supported: write the value without '!'")
    }

    private static func position(of node: Node) -> Position { node.mark.map(position(of:)) ?? .start }

    private static func position(of mark: Mark) -> Position { Position(line: mark.line, column: mark.column) }

    private static func describe(_ error: YamlError) -> DocumentError {
        switch error {
        case .scanner(let context, let problem, let mark, _), .parser(let context, let problem, let mark, _),
            .composer(let context, let problem, let mark, _):
            let context = context.map { " \($0.text)" } ?? ""
            let hint = problem.contains("cannot start any token") ? " (indent with spaces, not with tabs)" : ""
            return DocumentError(
                position: position(of: mark), message: "not valid YAML:\(context) \(problem)\(hint)")
        case .reader(let problem, let offset, _, let text):
            return DocumentError(
                position: position(inText: text, characters: offset ?? 0), message: "not valid YAML: \(problem)")
        case .duplicatedKeysInMapping(let keys, let context):
            let names = keys.prefix(5).map { "'\(Document.excerpt($0))'" }.joined(separator: ", ")
            return DocumentError(
                position: position(of: context.mark), message: "\(names) is given more than once here: keep one")
        default:
            return DocumentError(position: .start, message: "not valid YAML: \(error)")
        }
    }

    private static func position(inText text: String, characters: Int) -> Position {
        var position = Position.start
        for character in text.prefix(characters) {
            if character.isNewline {
                position = Position(line: position.line + 1, column: 1)
            } else {
                position.column += 1
            }
        }
        return position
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
