/// Tracks how much of the node's state is on its disk, on its way there, or not yet handed to the driver.
///
/// A node also votes for itself, and a leader acknowledges its own entries. Neither is a message: both follow from
/// ``durableVote`` and ``durableIndex``, which describe the current term and log. So a write that completes after the
/// term has changed, or after its entries were replaced, counts for nothing.
struct Durability: Sendable {
    struct Ballot: Equatable, Sendable {
        var term: Term
        var vote: NodeID?
    }

    private struct Flight: Sendable {
        var number: UInt64
        /// The last entry that is durable with this write. Lowered when entries are replaced meanwhile.
        var lastIndex: LogIndex
        var ballot: Ballot
        var snapshot: Snapshot?
    }

    /// The current log is durable up to and including this entry.
    private(set) var durableIndex: LogIndex
    private(set) var durableVote: Ballot
    /// The first entry that was not part of a write yet.
    private(set) var firstUnwritten: LogIndex
    private var unwrittenSnapshot: Snapshot?
    private var writtenHardState: HardState
    private var flights: [Flight] = []
    /// The newest write that was handed out.
    private(set) var lastNumber: UInt64 = 0
    private let maximumFlights: Int
    private let inPlace = InPlace()

    init(restored hardState: HardState, lastIndex: LogIndex, maximumFlights: Int) {
        durableIndex = lastIndex
        durableVote = Ballot(term: hardState.term, vote: hardState.vote)
        firstUnwritten = lastIndex + 1
        writtenHardState = hardState
        self.maximumFlights = maximumFlights
    }

    var hasFlights: Bool { !flights.isEmpty }
    var canWrite: Bool { flights.count < maximumFlights }

    /// Whether this write and all before it are durable.
    func isComplete(through number: UInt64) -> Bool { flights.first.map { $0.number > number } ?? true }

    /// Whether there is something that has to reach the disk.
    func mustWrite(_ state: HardState, lastIndex: LogIndex) -> Bool {
        firstUnwritten <= lastIndex || unwrittenSnapshot?.index != nil || writtenHardState.term != state.term
            || writtenHardState.vote != state.vote || writtenHardState.disk != state.disk
    }

    /// Called when the entries from `index` on were replaced. Writes of the old ones no longer count.
    mutating func replaced(from index: LogIndex) {
        durableIndex = min(durableIndex, index - 1)
        firstUnwritten = min(firstUnwritten, index)
        for flight in flights.indices { flights[flight].lastIndex = min(flights[flight].lastIndex, index - 1) }
    }

    /// Called when a snapshot replaced the whole log. Of the entries on the disk, those up to `committed` are still
    /// valid.
    mutating func replaced(by snapshot: Snapshot, committed: LogIndex) {
        replaced(from: committed + 1)
        firstUnwritten = snapshot.index + 1
        unwrittenSnapshot = snapshot
    }

    /// The next write, to be carried out by the driver.
    mutating func takeWrite(_ state: HardState, log: RaftLog, messagesAfterSync: [Message]) -> Write {
        let mustSync = mustWrite(state, lastIndex: log.lastIndex)
        // The hard state reaches the disk before the entries of the same write, and a crash may come in between. If the
        // commit index included the new entries, it would then mark the old entries in their place as committed. So it
        // includes only what is already durable. It is just a hint, so it travels with writes that are needed anyway.
        var hardState = state
        hardState.commit = max(writtenHardState.commit, min(state.commit, durableIndex))
        let entries = firstUnwritten <= log.lastIndex ? Array(log.entries(firstUnwritten...log.lastIndex)) : []
        lastNumber += 1
        let write = Write(
            number: lastNumber, snapshot: unwrittenSnapshot, hardState: hardState == writtenHardState ? nil : hardState,
            entries: entries, mustSync: mustSync, messagesAfterSync: messagesAfterSync)
        flights.append(
            Flight(
                number: lastNumber, lastIndex: log.lastIndex, ballot: Ballot(term: state.term, vote: state.vote),
                snapshot: unwrittenSnapshot))
        firstUnwritten = log.lastIndex + 1
        unwrittenSnapshot = nil
        writtenHardState = hardState
        return write
    }

    /// Called when the writes up to `number` are durable. Returns the newest snapshot among them.
    mutating func complete(_ number: UInt64) -> Snapshot? {
        precondition(number <= lastNumber, "write \(number) was reported as durable before it was handed out")
        var snapshot: Snapshot?
        while let flight = flights.first, flight.number <= number {
            durableIndex = max(durableIndex, flight.lastIndex)
            durableVote = flight.ballot
            snapshot = flight.snapshot ?? snapshot
            flights.removeFirst()
        }
        return snapshot
    }
}
