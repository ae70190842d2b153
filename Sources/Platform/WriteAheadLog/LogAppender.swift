import MillraceBasics
import Raft

/// Turns records into the bytes that continue a log.
///
/// This is a value without I/O. Its user writes what ``takePending()`` returns and calls ``synced()`` once it is
/// durable.
package struct LogAppender: Sendable {
    private let folder: UInt64
    private var place: ChecksumSeed
    /// The checksum of the last record.
    private var chain: UInt32
    private var pending = ByteWriter(capacity: 0)
    private var pendingStart: LogPosition

    /// Where the next record goes.
    package private(set) var end: LogPosition
    /// The size of the current segment's file.
    package private(set) var segmentBytes: Int
    /// Everything before this position is durable.
    package private(set) var durableEnd: LogPosition
    /// The durable end that the newest record states. Recovery can rely on it.
    private var provenEnd: LogPosition
    /// The end of the last record with content, which means any except ``LogRecord/durable``.
    private var valuableEnd: LogPosition
    package private(set) var outline: LogOutline
    /// The end of the segment before the current one, until a record there says that the log continues.
    private var predecessorEnd: LogPosition?

    /// Bytes to write, and where.
    package struct Piece: Equatable, Sendable {
        package var position: LogPosition
        package var bytes: [UInt8]
    }

    /// A new log. It begins with segment 1.
    package init(folder: UInt64, segmentBytes: Int) {
        let start = LogPosition(segment: 1, offset: 0)
        self.init(
            folder: folder, outline: LogOutline(), end: start, segmentBytes: segmentBytes, chain: 0)
        appendStart(previousEnd: start)
    }

    /// Continues a log that was read up to `end`. All of it must be durable.
    package init(
        folder: UInt64, outline: LogOutline, end: LogPosition, segmentBytes: Int, chain: UInt32,
        predecessorEnd: LogPosition? = nil
    ) {
        self.folder = folder
        self.outline = outline
        self.end = end
        self.segmentBytes = segmentBytes
        self.chain = chain
        self.predecessorEnd = predecessorEnd
        place = ChecksumSeed(folder: folder, segment: end.segment)
        pendingStart = end
        durableEnd = end
        valuableEnd = end
        provenEnd = LogPosition(rawValue: 0)
    }

    /// Whether `record` fits into the rest of the current segment and leaves room for ``takePredecessorProof()``.
    package func fits(_ record: LogRecord) -> Bool {
        Int(end.offset) + record.size + RecordHeader.size <= segmentBytes
    }

    /// Appends a record that ``fits(_:)``.
    package mutating func append(_ record: LogRecord) {
        precondition(fits(record), "a record of \(record.size) bytes does not fit at \(end) of \(segmentBytes)")
        if pending.count == 0 { pendingStart = end }
        chain = record.encode(
            into: &pending, place: place, offset: Int(end.offset), previous: chain, durableEnd: durableEnd)
        provenEnd = durableEnd
        end.offset += UInt32(record.size)
        if record != .durable { valuableEnd = end }
        outline.apply(record, segment: end.segment)
    }

    /// Continues in the next segment, whose file has `segmentBytes` bytes.
    ///
    /// Everything written before must be durable. So if a segment with a successor is damaged, something durable is
    /// lost.
    package mutating func beginSegment(segmentBytes: Int) {
        precondition(pending.count == 0 && durableEnd == end, "a segment ends only when all of it is durable")
        let previousEnd = end
        predecessorEnd = end
        precondition(end.segment < .max, "out of segment numbers")
        end = LogPosition(segment: end.segment + 1, offset: 0)
        self.segmentBytes = segmentBytes
        place = ChecksumSeed(folder: folder, segment: end.segment)
        appendStart(previousEnd: previousEnd)
    }

    private mutating func appendStart(previousEnd: LogPosition) {
        append(
            .segmentStart(
                SegmentStart(
                    previousEnd: previousEnd, hardState: outline.hardState, lastIndex: outline.lastIndex,
                    lastTerm: outline.lastTerm, bases: outline.bases)))
    }

    /// The bytes appended since the last call; nil if there are none.
    package mutating func takePending() -> Piece? {
        guard pending.count > 0 else { return nil }
        let piece = Piece(position: pendingStart, bytes: pending.bytes)
        pending = ByteWriter(capacity: min(piece.bytes.count, 1 << 20))
        return piece
    }

    /// Says that everything returned by ``takePending()`` is now durable.
    package mutating func synced() {
        precondition(pending.count == 0, "a sync covers only what was written before it")
        durableEnd = end
    }

    /// Whether everything is durable but no record says so yet. Then a ``LogRecord/durable`` should be written.
    package var lacksProof: Bool { valuableEnd <= durableEnd && valuableEnd > provenEnd }

    /// Whether ``takePredecessorProof()`` returns a record.
    package var lacksPredecessorProof: Bool { predecessorEnd != nil && durableEnd.segment == end.segment }

    /// A record for the end of the previous segment. It says that the log continues in the current one.
    ///
    /// Without it, nobody would notice if the whole current segment were lost. The record is not part of the chain of
    /// checksums. Write and sync it once. Nobody waits for it. Nil if the previous segment was deleted.
    package mutating func takePredecessorProof() -> Piece? {
        guard let position = predecessorEnd else { return nil }
        predecessorEnd = nil
        guard outline.segments.contains(where: { $0.number == position.segment }) else { return nil }
        var writer = ByteWriter(capacity: RecordHeader.size)
        _ = LogRecord.durable.encode(
            into: &writer, place: ChecksumSeed(folder: folder, segment: position.segment), offset: Int(position.offset),
            previous: 0, durableEnd: durableEnd)
        return Piece(position: position, bytes: writer.bytes)
    }

    package mutating func removeOldestSegment() { outline.removeOldestSegment() }
}
