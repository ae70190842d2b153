import Raft

/// A node's log as its events describe it, for ``TraceChecker``.
struct TracedLog {
    /// The entry before the first one here.
    let baseIndex: LogIndex
    private let baseTerm: Term
    private var entries: [Entry] = []
    /// The members in the order in which the log names them. The first ones are those at its beginning.
    private var memberships: [(index: LogIndex, members: Membership)]

    init(baseIndex: LogIndex, baseTerm: Term, members: Membership) {
        self.baseIndex = baseIndex
        self.baseTerm = baseTerm
        memberships = [(baseIndex, members)]
    }

    init(_ disk: PersistedState, founders: Membership) throws {
        self.init(
            baseIndex: disk.snapshot?.index ?? 0, baseTerm: disk.snapshot?.term ?? 0,
            members: disk.snapshot?.members ?? founders)
        for entry in disk.entries { try append(entry) }
    }

    var lastIndex: LogIndex { baseIndex + UInt64(entries.count) }

    /// The newest members, committed or not.
    var members: Membership { memberships[memberships.count - 1].members }

    /// The entry that names them.
    var membersIndex: LogIndex { memberships[memberships.count - 1].index }

    /// The members that were in force at `index`, and all later ones.
    func memberships(from index: LogIndex) -> [Membership] {
        let start = memberships.lastIndex { $0.index <= index } ?? 0
        return memberships[start...].map(\.members)
    }

    func entry(at index: LogIndex) -> Entry? {
        index > baseIndex && index <= lastIndex ? entries[Int(index - baseIndex) - 1] : nil
    }

    func term(at index: LogIndex) -> Term? { index == baseIndex ? baseTerm : entry(at: index)?.term }

    mutating func append(_ entry: Entry) throws {
        precondition(entry.index == lastIndex + 1, "a log has no gaps")
        entries.append(entry)
        if entry.kind == .members { memberships.append((entry.index, try Membership(encoded: entry.payload))) }
    }

    mutating func truncate(after index: LogIndex) {
        entries.removeLast(Int(lastIndex - index))
        memberships.removeAll { $0.index > index }
    }
}
