import MillraceBasics

/// The lines after a cursor, as far as a node has applied the log.
public struct JournalPage: Hashable, Sendable {
    /// A place between two lines. It has the form of the notices' cursors, but neither takes those of the other.
    public typealias Cursor = Notice.Cursor

    /// A line with its number, and with the place right behind it.
    public struct Entry: Hashable, Sendable {
        public var line: JournalLine
        public var cursor: Cursor

        public var number: UInt64 { cursor.count }
    }

    private let bytes: [UInt8]
    /// The number of lines.
    public let count: Int
    /// Where to go on.
    public let next: Cursor
    /// Whether lines before these are gone, although the reader has not had them.
    public let missed: Bool
    /// See ``JournalFigures/used``.
    public var outboxUsed: Double = 0

    /// The maximum number of lines in a page.
    public static let maximumTop: Int = 10_000

    /// `bytes` has `count` lines, the last of which is right before `next`.
    package init(bytes: [UInt8], count: Int, next: Cursor, missed: Bool) {
        (self.bytes, self.count, self.next, self.missed) = (bytes, count, next, missed)
    }

    /// A page for a stand-in in tests.
    public init(_ lines: [JournalLine], next: Cursor, missed: Bool = false) {
        var writer = ByteWriter()
        for line in lines { line.encode(into: &writer, mark: 0) }
        self.init(bytes: writer.bytes, count: lines.count, next: next, missed: missed)
    }

    /// The oldest one comes first. Each use decodes them, so that the node's runtime need only copy bytes.
    public var entries: [Entry] {
        var reader = ByteReader(bytes)
        return (0..<count).reversed().map { later in
            Entry(
                line: try! JournalLine(from: &reader),
                cursor: Cursor(cluster: next.cluster, count: next.count &- UInt64(later)))
        }
    }
}

/// What a node says to a reader of the journal.
public enum JournalAnswer: Hashable, Sendable {
    case page(JournalPage)
    /// The reader has the lines up to the cursor, and so many still wait for it.
    case acknowledged(waiting: UInt64, outboxUsed: Double)
    /// A ``JournalChange`` is made.
    case changed
    /// The reader is new, and the journal has ``JournalChange/maximumReaders``.
    case tooManyReaders
    /// The cursor is not one of this journal: it is of another cluster, of the notices, or beyond the last line.
    case foreignCursor
    /// The cluster has not been formed, or has not answered in time.
    case unavailable(Decision.Cause)
}
