import MillraceRuleFiles

/// Splits a file of JSON lines into its lines, however its bytes arrive, and parses each of them.
struct LineSplitter {
    let file: String
    /// The number of the next line, from 1.
    private(set) var line = 1
    /// The beginning of a line whose end has not arrived.
    private var rest: [UInt8] = []

    init(file: String) { self.file = file }

    /// Returns the lines that these bytes complete. `limit` says how many bytes the line with this number may have.
    mutating func take(_ bytes: [UInt8], limit: (_ line: Int) -> Int) throws(RuleFileError) -> [Document] {
        var documents: [Document] = []
        var start = 0
        while let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
            rest += bytes[start..<end]
            start = end + 1
            try check(limit(line))
            documents.append(try document())
            line += 1
            rest.removeAll(keepingCapacity: true)
        }
        rest += bytes[start...]
        try check(limit(line))
        return documents
    }

    /// The last line, if the file does not end with a line break.
    func last() throws(RuleFileError) -> Document? {
        guard !rest.isEmpty else { return nil }
        do { return try document() } catch {
            throw .malformed(
                file, .init(line: line, column: 1),
                "the file ends in the middle of this line, so it was cut off: remove the line to use what is before it")
        }
    }

    private func check(_ limit: Int) throws(RuleFileError) {
        guard rest.count <= limit else {
            throw .malformed(file, .init(line: line, column: 1), "the line is longer than \(limit) bytes")
        }
    }

    private func document() throws(RuleFileError) -> Document {
        let start = Position(line: line, column: 1)
        guard let text = String(validating: rest, as: UTF8.self) else {
            throw .malformed(file, start, "the line is not valid UTF-8")
        }
        do throws(DocumentError) {
            return try JSONDocument.read(TextFile(name: file, text: text).text, at: start)
        } catch {
            throw .malformed(file, error.position, error.message)
        }
    }
}

extension RuleFileError {
    /// A problem that makes the whole file unusable.
    static func malformed(_ file: String, _ position: Position, _ message: String) -> RuleFileError {
        RuleFileError(
            problems: [.init(file: file, line: position.line, column: position.column, message: message)],
            isMalformed: true)
    }
}
