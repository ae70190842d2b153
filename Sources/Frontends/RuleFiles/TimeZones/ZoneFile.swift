import MillraceLimiterCore

/// One time zone in the format TZif, version 2 or later (RFC 8536).
///
/// No package reads it, and Foundation knows only its own table. A stale zone would move the boundary of a bill.
struct ZoneFile {
    private var changes: [TimeZoneRules.Change] = []

    private static let headerBytes: Int = 44

    /// Nil if the bytes are malformed.
    init?(_ bytes: [UInt8]) {
        // The data comes twice, with times of four bytes and then of eight.
        guard let old = Block(bytes, at: 0, timeBytes: 4), let block = Block(bytes, at: old.end, timeBytes: 8),
            let yearly = YearlyChanges(String(decoding: bytes[block.end...].filter { $0 != 0x0A }, as: UTF8.self))
        else { return nil }
        func offset(ofType type: Int) -> Int32 {
            Int32(truncatingIfNeeded: Self.number(bytes, at: block.start + 9 * block.times + 6 * type, count: 4))
        }
        changes = [.init(time: .min, offset: offset(ofType: 0))]
        for i in 0..<block.times {
            let type = Int(bytes[block.start + 8 * block.times + i])
            guard type < block.types else { return nil }
            changes.append(
                .init(time: Self.number(bytes, at: block.start + 8 * i, count: 8), offset: offset(ofType: type)))
        }
        let last: Int64 = changes[changes.count - 1].time
        changes += yearly.changes(around: TimeZoneRules.span).filter { $0.time > last }
    }

    /// Its offsets during ``TimeZoneRules/span``; nil if they are impossible.
    func rules(name: String) -> TimeZoneRules? {
        let span: Range<Int64> = TimeZoneRules.span
        let first: Int32 = (changes.last { $0.time <= span.lowerBound } ?? changes[0]).offset
        var kept: [TimeZoneRules.Change] = []
        for change in changes where span.contains(change.time) && change.offset != kept.last?.offset ?? first {
            kept.append(change)
        }
        return try? TimeZoneRules(name: name, offset: first, changes: kept)
    }

    /// Where the data after a header lies: the times, the type of each, and the types with their offsets.
    private struct Block {
        let start: Int
        let end: Int
        let times: Int
        let types: Int

        init?(_ bytes: [UInt8], at header: Int, timeBytes: Int) {
            start = header + ZoneFile.headerBytes
            guard start <= bytes.count, bytes[header...].starts(with: "TZif".utf8) else { return nil }
            let counts: [Int] = (0..<6).map { (i: Int) in Int(ZoneFile.number(bytes, at: header + 20 + 4 * i, count: 4))
            }
            let sizes: [Int] = [1, 1, timeBytes + 4, timeBytes + 1, 6, 1]
            (times, types) = (counts[3], counts[4])
            end = zip(counts, sizes).reduce(start) { $0 + $1.0 * $1.1 }
            guard types > 0, end <= bytes.count else { return nil }
        }
    }

    private static func number(_ bytes: [UInt8], at start: Int, count: Int) -> Int64 {
        bytes[start..<start + count].reduce(0) { $0 << 8 | Int64($1) }
    }
}
