import MillraceBasics
import MillraceLimiterCore

/// Who reads the journal, and how far each has come.
struct JournalReaders: Sendable {
    /// The last line that each has acknowledged, by name.
    private(set) var places: [String: UInt64] = [:]
    /// The last line that all readers have acknowledged. Without any, it stays where it is.
    var passed: UInt64 = 0

    /// An unknown reader begins where the slowest one is.
    func place(of name: String) -> UInt64 { places[name] ?? passed }

    /// Moves a reader on, or adds it. Returns false if there is no room for another one.
    mutating func move(_ name: String, to last: UInt64) -> Bool {
        guard places[name] != nil || places.count < JournalChange.maximumReaders else { return false }
        places[name] = max(last, place(of: name))
        passed = places.values.min()!
        return true
    }

    mutating func remove(_ name: String) {
        places[name] = nil
        passed = places.values.min() ?? passed
    }

    func encodePlaces(into writer: inout ByteWriter) {
        writer.write(each: places.sorted { $0.key < $1.key }) { writer, reader in
            writer.write(reader.key)
            writer.write(reader.value)
        }
    }

    mutating func readPlaces(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: JournalChange.maximumReaders, bytesEach: 9)) {
            let name: String = try reader.readString(limit: JournalChange.maximumNameLength)
            places[name] = try reader.read(UInt64.self)
        }
    }
}
