/// The log in memory: the newest snapshot, and the entries after `baseIndex`.
///
/// `baseIndex` may lie before the snapshot's index. A compaction keeps some entries that the snapshot includes, so that
/// followers that are only a little behind do not need the whole snapshot.
package struct RaftLog: Sendable {
    /// The entry just before the first one held here; (0, 0) at the start of time.
    package private(set) var baseIndex: LogIndex
    private var baseTerm: Term
    private var entries: [Entry]
    package private(set) var snapshot: Snapshot?
    /// False once the snapshot's data was dropped.
    package private(set) var hasSnapshotState: Bool
    /// ``Snapshot/checksum``, once a follower has needed it.
    private var knownChecksum: UInt64?
    package private(set) var memberships: MembershipHistory
    /// The voters of the newest members in the log.
    package private(set) var electorate: Electorate

    /// - Parameter members: the members at the beginning, if there is no snapshot to name them.
    package init(snapshot: Snapshot?, entries: [Entry], members: Membership = Membership()) {
        let members = snapshot?.members ?? members
        memberships = MembershipHistory(members, at: snapshot?.index ?? 0)
        electorate = Electorate(members)
        baseIndex = snapshot?.index ?? 0
        baseTerm = snapshot?.term ?? 0
        self.snapshot = snapshot
        hasSnapshotState = snapshot != nil
        self.entries = []
        append(entries)
    }

    package var firstIndex: LogIndex { baseIndex + 1 }
    package var lastIndex: LogIndex { baseIndex + UInt64(entries.count) }
    package var lastTerm: Term { entries.last?.term ?? baseTerm }
    package var snapshotIndex: LogIndex { snapshot?.index ?? 0 }

    /// The term of the entry at `index`, or nil if it was compacted or is not there yet.
    package func term(at index: LogIndex) -> Term? {
        if index == baseIndex { return baseTerm }
        guard index > baseIndex, index <= lastIndex else { return nil }
        return entries[position(of: index)].term
    }

    /// The entries in `range`, all of which must be held.
    package func entries(_ range: ClosedRange<LogIndex>) -> ArraySlice<Entry> {
        precondition(
            range.lowerBound > baseIndex && range.upperBound <= lastIndex,
            "entries \(range) asked of a log that holds \(firstIndex) to \(lastIndex)")
        return entries[position(of: range.lowerBound)...position(of: range.upperBound)]
    }

    /// The entries from `index` on that fit into `bytes`. With `atLeastOne`, the first one is included even if it does
    /// not fit.
    package func entries(from index: LogIndex, bytes: Int, atLeastOne: Bool) -> ArraySlice<Entry> {
        let start = position(of: index)
        var end = start
        var weight = 0
        while end < entries.count {
            weight += entries[end].weight
            guard weight <= bytes || (atLeastOne && end == start) else { break }
            end += 1
        }
        return entries[start..<end]
    }

    /// The total weight of the entries in `range`.
    package func weight(of range: ClosedRange<LogIndex>) -> Int {
        entries(range).reduce(0) { $0 + $1.weight }
    }

    /// Linear in the new entries only.
    package mutating func append(_ new: some Collection<Entry>) {
        for entry in new {
            precondition(entry.index == lastIndex + 1, "entry \(entry.index) cannot follow entry \(lastIndex)")
            precondition(entry.term >= lastTerm, "terms never fall along a log: entry \(entry.index)")
            entries.append(entry)
            if entry.kind == .members { adoptMembers(of: entry) }
        }
    }

    private mutating func adoptMembers(of entry: Entry) {
        guard let members = try? Membership(encoded: entry.payload) else {
            preconditionFailure("entry \(entry.index) holds no members, although it was checked when it arrived")
        }
        memberships.append(members, at: entry.index)
        electorate = Electorate(members)
    }

    /// Drops the entries from `index` on.
    package mutating func truncate(from index: LogIndex) {
        entries.removeSubrange(position(of: index)...)
        if memberships.latest.index >= index {
            memberships.truncate(from: index)
            electorate = Electorate(memberships.latest.members)
        }
    }

    /// The last entry at or before `index` whose term is at most `term`. A follower uses it for its hint, and the
    /// leader to follow the hint, so that they skip whole terms (etcd-io/raft's `findConflictByTerm`; section 5.3 of
    /// the paper, end).
    ///
    /// Nil if that entry is no longer held. Linear in the number of entries skipped.
    package func lastIndex(notAfter index: LogIndex, termAtMost term: Term) -> LogIndex? {
        var candidate = min(index, lastIndex)
        while candidate > baseIndex, entries[position(of: candidate)].term > term { candidate -= 1 }
        if candidate > baseIndex { return candidate }
        return candidate == baseIndex && baseTerm <= term ? candidate : nil
    }

    /// Replaces entries by a snapshot of this node's own state machine. The last entries that it includes are kept if
    /// they fit into `retainedBytes`. Linear in the number of entries that stay.
    package mutating func compact(to snapshot: Snapshot, checksum: UInt64? = nil, retainedBytes: Int) {
        var retained = 0
        var base = snapshot.index
        while base > baseIndex {
            retained += entries[position(of: base)].weight
            guard retained <= retainedBytes else { break }
            base -= 1
        }
        guard let term = term(at: base) else { preconditionFailure("entry \(base) is not in the log") }
        entries.removeFirst(Int(base - baseIndex))
        baseIndex = base
        baseTerm = term
        memberships.forget(before: base)
        adopt(snapshot)
        knownChecksum = checksum
    }

    /// Replaces everything by a received snapshot.
    package mutating func replace(by snapshot: Snapshot) {
        entries = []
        baseIndex = snapshot.index
        baseTerm = snapshot.term
        memberships = MembershipHistory(snapshot.members, at: snapshot.index)
        electorate = Electorate(snapshot.members)
        adopt(snapshot)
    }

    private mutating func adopt(_ snapshot: Snapshot) {
        self.snapshot = snapshot
        hasSnapshotState = true
        knownChecksum = nil
    }

    /// Frees the snapshot's data.
    package mutating func dropSnapshotState() {
        snapshot?.data = []
        hasSnapshotState = false
    }

    /// The ``Snapshot/checksum`` of the snapshot. The first call takes a while if that is large.
    package mutating func snapshotChecksum() -> UInt64 {
        let checksum = knownChecksum ?? snapshot?.checksum ?? 0
        knownChecksum = checksum
        return checksum
    }

    private func position(of index: LogIndex) -> Int { Int(index - baseIndex) - 1 }
}
