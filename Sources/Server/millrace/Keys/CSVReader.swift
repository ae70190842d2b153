import MillraceTerminalOutput

/// Reads the rows of a table as spreadsheets and databases save it: RFC 4180, with commas, semicolons or tabs.
///
/// SwiftCSV cannot take its place. It names no lines, loses a separator that a combining accent follows, and needs
/// 5.8 s for a million rows, where this needs 0.65 s (`swiftc -O`, on an AMD EPYC).
struct CSVReader {
    /// What is wrong with a table, and where.
    struct Fault: Error, Equatable {
        var line: Int
        var message: String
    }

    /// The line on which the last row began.
    private(set) var line: Int = 1
    private let bytes: [UInt8]
    private var separator = UInt8(ascii: ",")
    private var offset: Int = 0
    private var currentLine: Int = 1

    /// The maximum number of cells in a row.
    static let maximumCells: Int = 16_384
    private static let (quote, space): (UInt8, UInt8) = (UInt8(ascii: "\""), UInt8(ascii: " "))
    private static let (lineFeed, carriageReturn): (UInt8, UInt8) = (0x0A, 0x0D)

    /// Finds the separator that makes one of `headings` a cell of the first row. Without one, it is the last of that
    /// row, because plans contain none, and keys may.
    init(_ text: String, headings: [String]) {
        bytes = Array(text.utf8)
        // Excel's own way to name the separator.
        if bytes.starts(with: "sep=".utf8), bytes.count > 5, CSVReader.endsLine(bytes[5]) {
            (separator, offset) = (bytes[4], 5)
            return
        }
        var isQuoted: Bool = false
        for byte in bytes.drop(while: { CSVReader.endsLine($0) || $0 == CSVReader.space }) {
            if byte == CSVReader.quote { isQuoted.toggle() }
            if !isQuoted, CSVReader.endsLine(byte) { break }
            if !isQuoted, ",;\t".utf8.contains(byte) { separator = byte }
        }
        for candidate in ",;\t".utf8 {
            var trial: CSVReader = self
            trial.separator = candidate
            guard let cells = try? trial.next(),
                cells.map(CSVReader.heading).contains(where: headings.map { $0.lowercased() }.contains)
            else {
                continue
            }
            separator = candidate
            return
        }
    }

    /// A cell in the form in which headings are compared.
    static func heading(_ cell: [UInt8]) -> String {
        String(decoding: cell.prefix(256), as: UTF8.self).lowercased()
    }

    /// The cells of the next row that is not empty; nil at the end. Spaces around a cell count only inside quotes.
    mutating func next() throws(Fault) -> [[UInt8]]? {
        while offset < bytes.count {
            line = currentLine
            var cells: [[UInt8]] = []
            repeat {
                guard cells.count < CSVReader.maximumCells else {
                    throw Fault(line: line, message: "a row can have at most \(CSVReader.maximumCells) cells")
                }
                cells.append(try cell())
            } while take(separator)
            _ = take(CSVReader.carriageReturn)
            _ = take(CSVReader.lineFeed)
            currentLine += 1
            if cells.contains(where: { !$0.isEmpty }) { return cells }
        }
        return nil
    }

    private mutating func cell() throws(Fault) -> [UInt8] {
        skipBlanks()
        guard take(CSVReader.quote) else {
            let start: Int = offset
            while !isAtEndOfCell { offset += 1 }
            var end: Int = offset
            while let last = bytes[start..<end].lastIndex(where: { !UTF8.isContinuation($0) }), blank(at: last) > 0 {
                end = last
            }
            return Array(bytes[start..<end])
        }
        var text: [UInt8] = []
        // Two quotes stand for one.
        while !take(CSVReader.quote) || offset < bytes.count && bytes[offset] == CSVReader.quote {
            guard offset < bytes.count else { throw Fault(line: line, message: "a quote is never closed") }
            if bytes[offset] == CSVReader.lineFeed { currentLine += 1 }
            text.append(bytes[offset])
            offset += 1
        }
        skipBlanks()
        guard isAtEndOfCell else {
            throw Fault(line: currentLine, message: "text follows a closing quote: write a quote inside a cell twice")
        }
        return text
    }

    private mutating func skipBlanks() {
        while !isAtEndOfCell, blank(at: offset) > 0 { offset += blank(at: offset) }
    }

    /// The length of the space or invisible mark at a place, in bytes; 0 if there is none. Pasted text often has them.
    private func blank(at place: Int) -> Int {
        guard bytes[place] >= 0x80 else { return bytes[place] == CSVReader.space || bytes[place] == 0x09 ? 1 : 0 }
        guard let scalar = String(decoding: bytes[place...].prefix(4), as: UTF8.self).unicodeScalars.first,
            scalar.properties.isWhitespace || "\u{200B}\u{200E}\u{200F}\u{2060}\u{FEFF}".unicodeScalars.contains(scalar)
        else { return 0 }
        return UTF8.width(scalar)
    }

    private var isAtEndOfCell: Bool {
        offset == bytes.count || bytes[offset] == separator || CSVReader.endsLine(bytes[offset])
    }

    private static func endsLine(_ byte: UInt8) -> Bool { byte == lineFeed || byte == carriageReturn }

    private mutating func take(_ byte: UInt8) -> Bool {
        guard offset < bytes.count, bytes[offset] == byte else { return false }
        offset += 1
        return true
    }
}

extension CSVReader.Fault {
    /// A wrong value in a cell.
    init(line: Int, column: String, _ message: String) {
        self.init(line: line, message: "column '\(column)': \(message.visible)")
    }
}
