/// The outputs of one batch of events, which the driver has to carry out (thesis 10.2, etcd-io/raft's `Ready`).
///
/// Messages in ``messages`` may leave at once. The contents of ``write`` must be durable before its
/// ``Write/messagesAfterSync`` leave and before you call ``RaftNode/written(_:)``.
public struct Ready: Equatable, Sendable {
    /// Messages to send now, in this order.
    public var messages: [Message]
    /// The data to make durable, if there is any. Writes are numbered and must be carried out in order.
    public var write: Write?
    /// A snapshot received from the leader that the state machine must adopt before it applies ``committed``. It comes
    /// only when its write is durable.
    public var snapshot: Snapshot?
    /// Newly committed entries to apply, in order; each once, and only when this node's own copy is durable.
    public var committed: [Entry]
    /// Reads that the state machine can serve once it has applied ``committed`` (``RaftNode/read()``).
    public var reads: [ReadID]
    /// Reads that no leader has confirmed in time. Ask again.
    public var expiredReads: [ReadID]

    /// A `Ready` with these parts.
    public init(
        messages: [Message] = [], write: Write? = nil, snapshot: Snapshot? = nil, committed: [Entry] = [],
        reads: [ReadID] = [], expiredReads: [ReadID] = []
    ) {
        self.messages = messages
        self.write = write
        self.snapshot = snapshot
        self.committed = committed
        self.reads = reads
        self.expiredReads = expiredReads
    }
}

/// One write to the log. Write its parts in this order: hard state, snapshot, entries.
///
/// The hard state comes first because a snapshot or an entry may be of the term that it brings. If power failed between
/// the two in the other order, the disk would hold a log from a later term than its own, and the node could not start
/// from it.
public struct Write: Equatable, Sendable {
    /// The number of the write. A new `RaftNode` begins with 1.
    public var number: UInt64
    /// A received snapshot: it replaces the log up to its index (and all of the log, unless the log holds an entry of
    /// the same index and term, as `entriesKeptAfterSnapshot` says).
    public var snapshot: Snapshot?
    /// Whether log entries after the snapshot's index survive it. False in every write of a `RaftNode`: a log that
    /// agrees with a received snapshot needs none of it. A driver that persists what
    /// ``RaftNode/compact(through:state:)`` returned keeps them.
    public var entriesKeptAfterSnapshot = false
    /// The new hard state, if the term, the vote or the commit index has changed. The commit index is only a hint. It
    /// may be old, because a new one alone causes no write.
    public var hardState: HardState?
    /// Entries to append. If the log already has an entry with the first one's index, they replace it and all after it.
    public var entries: [Entry]
    /// Whether the write needs a sync. If not, it is complete as soon as all earlier writes are.
    public var mustSync: Bool
    /// Messages to send once this write and all earlier ones are durable.
    public var messagesAfterSync: [Message]

    /// The number of parts: the hard state, the snapshot and each entry. A crash can come between any two of them.
    public var parts: Int { (snapshot == nil ? 0 : 1) + (hardState == nil ? 0 : 1) + entries.count }

    /// A write with these parts. By default it must be synced.
    public init(
        number: UInt64, snapshot: Snapshot? = nil, hardState: HardState? = nil, entries: [Entry] = [],
        mustSync: Bool = true, messagesAfterSync: [Message] = []
    ) {
        self.number = number
        self.snapshot = snapshot
        self.hardState = hardState
        self.entries = entries
        self.mustSync = mustSync
        self.messagesAfterSync = messagesAfterSync
    }
}
