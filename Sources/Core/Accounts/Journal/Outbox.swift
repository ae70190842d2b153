import MillraceBasics
import MillraceLimiterCore

/// The lines of the journal that wait for their readers, as bytes. They are numbered from 1.
///
/// Files beside the log would need a sync before each compaction, and have gaps after an installed snapshot. As a part
/// of the state, the lines are the same at all nodes, and usually few.
struct Outbox: Sendable {
    /// Some lines in a row. A snapshot shares all chunks, so an append copies at most one.
    private struct Chunk: Sendable {
        var lines = ByteWriter(capacity: Outbox.chunkBytes + 1_024)
        /// Where the first line begins that is not gone.
        var start: Int = 0
        /// The number of the last line.
        var last: UInt64
    }

    private var chunks: [Chunk] = []
    /// The number of the last line, and of the last one that is gone.
    private(set) var count: UInt64 = 0
    private(set) var gone: UInt64 = 0
    /// The size of the waiting lines. An erasure does not change it.
    private(set) var bytes: Int = 0
    /// For each erased key's mark, the last line before its erasure. Lines are blanked only as they are read, since an
    /// erasure must not walk a million of them.
    private var erased: [UInt64: UInt64] = [:]

    private static let chunkBytes: Int = 64 << 10
    /// A page ends with the chunk that takes it beyond this size.
    private static let pageBytes: Int = 4 << 20

    /// The time of the first line that it has after this number.
    func time(after last: UInt64) -> Int64? {
        var reader = ByteReader(lines(after: max(last, gone), top: 1).bytes)
        return reader.remaining == 0 ? nil : try! JournalLine(from: &reader).at
    }

    /// The size of about the newest `bytes` of lines, and the time of the first of them.
    func newest(bytes: Int) -> (bytes: Int, since: Int64)? {
        let recent: ArraySlice<Chunk> = chunks.suffix(2 + bytes / Outbox.chunkBytes)
        guard var reader = recent.first.map({ ByteReader(slice: $0.lines.bytes[$0.start...]) }) else { return nil }
        return (recent.reduce(0) { $0 + $1.lines.count - $1.start }, try! JournalLine(from: &reader).at)
    }

    /// `mark` stands for the line's key; it is 0 if no erasure concerns the line.
    mutating func append(_ line: JournalLine, mark: UInt64) { append { line.encode(into: &$0, mark: mark) } }

    private mutating func append(_ write: (inout ByteWriter) -> Void) {
        if chunks.isEmpty || chunks[chunks.count - 1].lines.count >= Outbox.chunkBytes { chunks.append(Chunk(last: 0)) }
        let (at, before): (Int, Int) = (chunks.count - 1, chunks[chunks.count - 1].lines.count)
        write(&chunks[at].lines)
        count += 1
        (chunks[at].last, bytes) = (count, bytes + chunks[at].lines.count - before)
    }

    /// Takes a key's name, ids and labels off its waiting lines.
    mutating func erase(mark: UInt64) { if count > gone { erased[mark] = count } }

    /// Changes the waiting lines. `change` returns a line's new mark; nil leaves the line as it is.
    mutating func rewrite(_ change: (inout JournalLine) -> UInt64?) {
        let old: Outbox = self
        (chunks, count, bytes, erased) = ([], gone, 0, [:])
        while count < old.count, case let page = old.lines(after: count, top: .max).bytes {
            var offset: Int = 0
            while offset < page.count {
                let (size, mark): (Int, UInt64) = JournalLine.header(at: offset, of: page)
                let raw: ArraySlice<UInt8> = page[offset..<offset + size]
                var reader = ByteReader(slice: raw)
                var line: JournalLine = try! JournalLine(from: &reader)
                if let new = change(&line) {
                    append(line, mark: mark == 0 ? 0 : new)
                } else {
                    append { $0.write(raw: raw) }
                }
                offset += size
            }
        }
    }

    /// Lets the lines up to this number go.
    mutating func free(through last: UInt64) {
        while let first = chunks.first?.last, first <= last {
            (gone, bytes) = (first, bytes - (chunks[0].lines.count - chunks[0].start))
            chunks.removeFirst()
            if chunks.isEmpty || first >> 16 != chunks[0].last >> 16 { erased = erased.filter { $0.value > first } }
        }
        while gone < min(last, count) {
            let size: Int = JournalLine.header(at: chunks[0].start, of: chunks[0].lines.bytes).size
            (chunks[0].start, gone, bytes) = (chunks[0].start + size, gone + 1, bytes - size)
        }
    }

    /// The bytes of up to `top` lines after this number, which is not below ``gone``.
    func lines(after cursor: UInt64, top: Int) -> (bytes: [UInt8], count: Int) {
        var (found, taken, number): ([UInt8], Int, UInt64) = ([], 0, gone)
        for chunk in chunks where taken < top && found.count < Outbox.pageBytes {
            let all: [UInt8] = chunk.lines.bytes
            var offset: Int = chunk.start
            while chunk.last > cursor, offset < all.count, taken < top {
                let (size, mark): (Int, UInt64) = JournalLine.header(at: offset, of: all)
                (offset, number) = (offset + size, number + 1)
                guard number > cursor else { continue }
                found += all[offset - size..<offset]
                taken += 1
                if !erased.isEmpty, erased[mark] ?? 0 >= number {
                    JournalLine.blank(at: found.count - size, of: &found)
                }
            }
            number = chunk.last
        }
        return (found, taken)
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(gone)
        writer.write(UInt32(count - gone))
        var last: UInt64 = gone
        while last < count, case let page = lines(after: last, top: .max) {
            writer.write(raw: page.bytes)
            last += UInt64(page.count)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        gone = UInt64(max(0, try reader.read(Int64.self)))
        count = gone
        for _ in 0..<(try reader.readCount(bytesEach: 28)) {
            var bytes: ByteReader = reader
            _ = try JournalLine(from: &reader)
            let line: ArraySlice<UInt8> = try bytes.read(rawCount: bytes.remaining - reader.remaining)
            append { $0.write(raw: line) }
        }
    }
}
