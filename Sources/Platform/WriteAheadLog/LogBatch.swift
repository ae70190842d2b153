public import Raft

/// One write that a `RaftNode` asked for.
///
/// It is stored in the order hard state, snapshot, entries. After a crash, recovery finds a prefix of that sequence,
/// and never a later part without an earlier one.
public struct LogBatch: Equatable, Sendable {
    /// Each batch has a higher number than the one before. The log reports the highest number that is durable.
    public var number: UInt64
    /// A snapshot received from the leader.
    public var snapshot: Snapshot?
    /// Whether the log keeps its entries after ``snapshot``. True only if the log has the snapshot's last entry, with
    /// the same term.
    public var entriesKeptAfterSnapshot: Bool
    /// The new hard state, if term, vote or commit index changed.
    public var hardState: HardState?
    /// Consecutive entries. If the log already has an entry with the first one's index, they replace it and all after
    /// it.
    public var entries: [Entry]
    /// Whether the batch must be synced. False if only the commit index moved, which a crash may lose.
    public var mustSync: Bool

    /// A batch with these parts.
    public init(
        number: UInt64, snapshot: Snapshot? = nil, entriesKeptAfterSnapshot: Bool = false,
        hardState: HardState? = nil, entries: [Entry] = [], mustSync: Bool = true
    ) {
        self.number = number
        self.snapshot = snapshot
        self.entriesKeptAfterSnapshot = entriesKeptAfterSnapshot
        self.hardState = hardState
        self.entries = entries
        self.mustSync = mustSync
    }

    /// The batch for a write of a `RaftNode`.
    public init(_ write: Write) {
        self.init(
            number: write.number, snapshot: write.snapshot, entriesKeptAfterSnapshot: write.entriesKeptAfterSnapshot,
            hardState: write.hardState, entries: write.entries, mustSync: write.mustSync)
    }

    /// - Throws: ``WALError/entryTooLarge(bytes:limit:)``.
    func check(entryByteLimit limit: Int) throws(WALError) {
        for entry in entries where entry.payload.count > limit {
            throw .entryTooLarge(bytes: entry.payload.count, limit: limit)
        }
    }

    /// The size that counts for the queue's limit, in bytes.
    ///
    /// A snapshot does not count. Raft limits its size, and a large one must not shut out the writes that follow it.
    var weight: Int {
        var bytes = RecordHeader.size
        for entry in entries { bytes += RecordHeader.size + entry.payload.count }
        return bytes
    }
}
