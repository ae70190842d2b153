package import MillraceRuleFiles

/// The names of a recording's keys, which are in a private file of their own.
package struct KeyNames: Equatable, Sendable {
    /// Indexed by key number.
    private let names: [String]
    /// Whether these are the real names.
    package let areKnown: Bool

    /// The maximum length of the file.
    package static let maximumBytes = 256 << 20
    /// The maximum length of a line. Each byte of a key may need an escape of six characters.
    package static let maximumLineBytes = 32_768

    /// Placeholder names for when the file is not available.
    package init(numbersOf recording: Recording) {
        names = recording.keys.indices.map { "key \($0)" }
        areKnown = false
    }

    /// Reads the lines of the file. `file` is its name in messages.
    package init(_ bytes: [UInt8], file: String, of recording: Recording) throws(RuleFileError) {
        var lines = LineSplitter(file: file)
        var documents = try lines.take(bytes) { _ in KeyNames.maximumLineBytes }
        if let last = try lines.last() { documents.append(last) }
        var names: [String?] = Array(repeating: nil, count: recording.keys.count)
        for document in documents {
            guard let (number, name) = KeyNames.entry(document), names.indices.contains(number) else {
                throw .malformed(
                    file, document.position,
                    "expected the name of one of the recording's \(names.count) keys, as in {\"key\":17,\"name\":\"user:42\"}"
                )
            }
            names[number] = name
        }
        guard let missing = names.firstIndex(of: nil) else {
            self.names = names.compactMap { $0 }
            areKnown = true
            return
        }
        throw .malformed(file, .start, "key \(missing) has no name: these are the names of another recording")
    }

    package subscript(key key: Int) -> String { names[key] }

    private static func entry(_ document: Document) -> (Int, String)? {
        guard case .map(let entries) = document.content,
            case .bare(let text) = entries.first(where: { $0.key == "key" })?.value.content, let number = Int(text)
        else { return nil }
        for entry in entries {
            switch (entry.key, entry.value.content) {
            case ("name", .text(let name)): return (number, name)
            // No rule can name a key that is not text. Its number distinguishes it from others that look the same.
            case ("base64", .text(let code)): return (number, "key \(number), in base64 \(code)")
            default: continue
            }
        }
        return nil
    }
}
