/// Everything that a process reads from its disk when it starts.
public struct PersistedState: Equatable, Sendable {
    /// The newest term, vote and commit index.
    public var hardState: HardState
    /// The newest complete snapshot.
    public var snapshot: Snapshot?
    /// The entries after the snapshot, without gaps.
    public var entries: [Entry]

    /// The state on a disk. The default is that of an empty one.
    public init(hardState: HardState = HardState(), snapshot: Snapshot? = nil, entries: [Entry] = []) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
    }
}

extension PersistedState {
    /// Carries out a write, as a disk would. Use it to keep a node's state in memory, as in tests.
    ///
    /// - Parameters:
    ///   - write: the node's next write. Writes must be applied in the order of their numbers.
    ///   - parts: how many of the write's ``Write/parts`` to apply. Fewer than all simulate a loss of power.
    /// - Returns: the number of parts that were applied.
    @discardableResult
    public mutating func apply(_ write: Write, parts: Int = .max) -> Int {
        var done = 0
        if let hardState = write.hardState, done < parts {
            self.hardState = hardState
            done += 1
        }
        if let snapshot = write.snapshot, done < parts {
            self.snapshot = snapshot
            entries.removeAll { $0.index <= snapshot.index || !write.entriesKeptAfterSnapshot }
            done += 1
        }
        for entry in write.entries where done < parts {
            if let last = entries.last, entry.index <= last.index { entries.removeAll { $0.index >= entry.index } }
            let previous = entries.last?.index ?? snapshot?.index ?? 0
            precondition(entry.index == previous + 1, "entry \(entry.index) would leave a gap after \(previous)")
            entries.append(entry)
            done += 1
        }
        return done
    }

    /// Keeps a snapshot that ``RaftNode/compact(through:state:)`` returned, and drops the entries that it includes. It
    /// does nothing if a newer snapshot is there already.
    public mutating func save(_ snapshot: Snapshot) {
        guard snapshot.index > self.snapshot?.index ?? 0 else { return }
        self.snapshot = snapshot
        entries.removeAll { $0.index <= snapshot.index }
    }
}
