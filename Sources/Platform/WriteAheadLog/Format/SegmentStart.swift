import MillraceBasics
package import Raft

/// The first record of every segment. It repeats everything that earlier segments recorded, except for entries. So
/// reading can begin at any segment, and old segments can be deleted.
package struct SegmentStart: Equatable, Sendable {
    /// The format's version. A segment with a later version is refused.
    package static let version: UInt32 = 2
    /// The previous version, in which no record names the disk. A log may begin with such segments and keep appending
    /// to them.
    private static let versionWithoutDisks: UInt32 = 1

    /// The end of the previous segment. In the first segment, it is the segment's own start.
    package var previousEnd: LogPosition
    package var hardState: HardState
    package var lastIndex: LogIndex
    package var lastTerm: Term
    /// The snapshots from which recovery can start, oldest first (``LogOutline/bases``).
    package var bases: [SnapshotMark]

    package init(
        previousEnd: LogPosition, hardState: HardState, lastIndex: LogIndex, lastTerm: Term, bases: [SnapshotMark]
    ) {
        self.previousEnd = previousEnd
        self.hardState = hardState
        self.lastIndex = lastIndex
        self.lastTerm = lastTerm
        self.bases = bases
    }

    private static let fixedCount = 4 + 8 + 8 + 8 + 4 + 8 + 4

    var bodyCount: Int { Self.fixedCount + 16 * bases.count }

    static let maximumRecordSize =
        RecordHeader.size + RecordHeader.padded(fixedCount + 16 * LogOutline.baseLimit)

    func encode(into writer: inout ByteWriter) {
        writer.write(Self.version)
        writer.write(previousEnd.rawValue)
        writer.write(hardState.term)
        writer.write(hardState.commit)
        writer.write(hardState.vote?.rawValue ?? 0)
        writer.write(hardState.disk)
        writer.write(each: bases) { writer, mark in
            writer.write(mark.index)
            writer.write(mark.term)
        }
    }

    init(header: RecordHeader, body: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: body)
        let version: UInt32 = try reader.read()
        guard version == Self.version || version == Self.versionWithoutDisks else {
            throw DecodingFailure("format version \(version), this program knows version \(Self.version)")
        }
        previousEnd = LogPosition(rawValue: try reader.read())
        let term: UInt64 = try reader.read()
        let commit: UInt64 = try reader.read()
        let vote: UInt32 = try reader.read()
        let disk: UInt64 = version == Self.versionWithoutDisks ? 0 : try reader.read()
        hardState = HardState(term: term, vote: vote == 0 ? nil : NodeID(vote), commit: commit, disk: disk)
        bases = try reader.readEach(limit: LogOutline.baseLimit, bytesEach: 16) { reader throws(DecodingFailure) in
            SnapshotMark(index: try reader.read(), term: try reader.read())
        }
        guard !bases.isEmpty else { throw DecodingFailure("a segment without anything to start from") }
        try reader.finish()
        lastIndex = header.index
        lastTerm = header.term
    }
}
