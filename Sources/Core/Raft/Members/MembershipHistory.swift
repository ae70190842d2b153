/// The memberships in log order. If a new leader overwrites a membership entry, the previous membership applies again.
package struct MembershipHistory: Sendable {
    package struct Record: Equatable, Sendable {
        /// The entry that brought these members; 0 if they were given at the start.
        package var index: LogIndex
        package var members: Membership
    }

    /// Never empty. The first one is in force at the beginning of the log.
    private var records: [Record]

    package init(_ members: Membership, at index: LogIndex) { records = [Record(index: index, members: members)] }

    package var latest: Record { records[records.count - 1] }

    /// The members that were in force after the entry at `index`.
    package func record(at index: LogIndex) -> Record { records.last { $0.index <= index } ?? records[0] }

    /// Whether an earlier record than the one at `index` names the node.
    package func named(_ node: NodeID, before index: LogIndex) -> Bool {
        records.contains { $0.index < index && $0.members.contains(node) }
    }

    mutating func append(_ members: Membership, at index: LogIndex) {
        records.append(Record(index: index, members: members))
    }

    /// Drops the entries from `index` on.
    mutating func truncate(from index: LogIndex) {
        records.removeAll { $0.index >= index }
    }

    /// Drops what no entry after `index` needs.
    mutating func forget(before index: LogIndex) {
        records.removeFirst(records.lastIndex { $0.index <= index } ?? 0)
    }
}
