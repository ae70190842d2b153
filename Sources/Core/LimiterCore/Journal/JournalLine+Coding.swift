package import MillraceBasics

// A line as the outbox and snapshots have it:
//
//     size: 4 | size of the names: 4 | mark of the key: 8 | erased: 1 | key, note, terms | kind, reason, time, ...
//
// The kind and the reason share a byte: the kind's lower four bits, its fifth bit, and the reason's three.
// An erasure overwrites the mark and the names with zeros, so the line keeps its size.

extension JournalLine {
    private static let headerBytes: Int = 17

    /// `mark` stands for its key; it is 0 if no erasure concerns the line.
    package func encode(into writer: inout ByteWriter, mark: UInt64) {
        let start: Int = writer.count
        writer.write(UInt64(0))
        writer.write(mark)
        writer.write(isErased)
        if let keyBytes { keyBytes.withBytes { writer.write(short: $0) } } else { writer.write(varying: 0) }
        CallNote.write(note, into: &writer)
        terms?.encode(into: &writer)
        writer.patch(UInt32(writer.count - start - JournalLine.headerBytes), at: start + 4)
        writer.write(kind.rawValue << 4 | (kind.rawValue & 16) >> 1 | (reason?.rawValue ?? 0))
        writer.write(at)
        writer.write(short: rule.utf8)
        writer.write(short: by.utf8)
        if let figures {
            writer.write(varying: figures.window / 1_000_000_000)
            writer.write(UInt8(figures.tokens < 0 ? 1 : 0) | (figures.credits < 0 ? 2 : 0))
            writer.write(varying: abs(figures.tokens))
            writer.write(varying: figures.usedAfter)
            writer.write(varying: abs(figures.credits))
            writer.write(varying: figures.creditsAfter)
            if let plan = figures.plan { writer.write(short: plan.utf8) }
            assert(figures.row == nil || figures.plan != nil, "a row without its plan could not be read")
            figures.row?.encode(into: &writer, window: figures.window)
        }
        writer.patch(UInt32(writer.count - start), at: start)
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        let (size, nameBytes): (UInt32, UInt32) = try (reader.read(), reader.read())
        var line = ByteReader(slice: try reader.read(rawCount: max(0, Int(size) - 8)))
        let (_, isErased): (UInt64, Bool) = try (line.read(), line.readBool())
        var names = ByteReader(slice: try line.read(rawCount: Int(nameBytes)))
        let bits: UInt8 = try line.read()
        guard let kind = Kind(rawValue: bits >> 4 | (bits & 8) << 1) else {
            throw DecodingFailure("a line of an unknown kind")
        }
        self.init(kind, at: try line.read(), rule: String(decoding: try line.readShort(), as: UTF8.self))
        (by, reason) = (String(decoding: try line.readShort(), as: UTF8.self), Reason(rawValue: bits & 7))
        if case let name = try names.readShort(), !name.isEmpty { key = Array(name) }
        (note, self.isErased) = (try CallNote.read(from: &names), isErased)
        if names.remaining > 0, !isErased { terms = try Terms(from: &names) }
        guard line.remaining > 0 else { return }
        let (second, signs): (Int64, UInt8) = try (line.readVarying(upTo: 1 << 33), line.read())
        figures = try Figures(
            window: second * 1_000_000_000, tokens: line.readVarying() * (signs & 1 == 0 ? 1 : -1),
            usedAfter: line.readVarying(), credits: line.readVarying() * (signs & 2 == 0 ? 1 : -1),
            creditsAfter: line.readVarying())
        if line.remaining > 0 { figures?.plan = String(decoding: try line.readShort(), as: UTF8.self) }
        if line.remaining > 0 { figures?.row = try Row(from: &line, window: second * 1_000_000_000) }
        try line.finish()
    }

    /// The size and the mark of the line that begins at `offset`.
    package static func header(at offset: Int, of bytes: [UInt8]) -> (size: Int, mark: UInt64) {
        var reader = ByteReader(slice: bytes[offset...])
        let (size, _, mark): (UInt32, UInt32, UInt64) = try! (reader.read(), reader.read(), reader.read())
        return (Int(size), mark)
    }

    /// Takes the key, the note and the terms out of the line that begins at `offset`.
    package static func blank(at offset: Int, of bytes: inout [UInt8]) {
        var reader = ByteReader(Array(bytes[offset + 4..<offset + 8]))
        let end: Int = offset + headerBytes + Int(try! reader.read(UInt32.self))
        for i in offset + 8..<end { bytes[i] = 0 }
        bytes[offset + headerBytes - 1] = 1
    }
}
