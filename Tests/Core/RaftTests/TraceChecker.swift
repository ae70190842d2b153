import Raft

/// Checks what the nodes of a cluster do against the rules of the paper's figure 3.
///
/// It shares no code with the nodes: it counts each majority in the plainest way, and it believes disks and not what
/// nodes say about them. A disk that was lost keeps the promises that it made.
struct TraceChecker {
    struct Violation: Error, CustomStringConvertible {
        var description: String
    }

    private struct Place: Hashable {
        var index: LogIndex
        var term: Term
    }

    private struct Ballot: Hashable {
        var member: Member
        var term: Term
    }

    private struct View {
        var log: TracedLog
        var term: Term
        var commit: LogIndex
    }

    /// The committed entries. Entry `i` has the index `i - 1`.
    private(set) var committed: [Entry] = []
    /// The terms of the leaders that committed them.
    private var committedIn: [Term] = []
    private let founders: Membership
    private var views: [Member: View] = [:]
    private var disks: [Member: PersistedState] = [:]
    private var votes: [Ballot: NodeID] = [:]
    private var leaders: [Term: Member] = [:]
    /// The entry at each place, and the term of the one before.
    private var origins: [Place: (entry: Entry, previousTerm: Term)] = [:]

    /// - Parameters:
    ///   - founders: the members that the nodes were told at their start.
    ///   - committed: the entries with which the cluster begins.
    init(founders: Membership, committed: [Entry] = []) {
        self.founders = founders
        for entry in committed {
            origins[Place(index: entry.index, term: entry.term)] = (entry, self.committed.last?.term ?? 0)
            self.committed.append(entry)
            committedIn.append(entry.term)
        }
    }

    // MARK: - What happens to disks

    /// A node starts from what is on its disk.
    mutating func start(_ member: Member, from disk: PersistedState) throws {
        disks[member] = disk
        let log = try TracedLog(disk, founders: founders)
        views[member] = View(log: log, term: disk.hardState.term, commit: log.baseIndex)
        // Nobody was told of votes that did not reach the disk.
        for ballot in votes.keys where ballot.member == member && ballot.term >= disk.hardState.term {
            votes[ballot] = nil
        }
        if let vote = disk.hardState.vote { votes[Ballot(member: member, term: disk.hardState.term)] = vote }
    }

    /// The disk of a member holds this now.
    mutating func store(_ member: Member, _ disk: PersistedState) { disks[member] = disk }

    /// The node has stopped. The promises of its disk stay, even if that is lost.
    mutating func stop(_ member: Member) { views[member] = nil }

    // MARK: - What nodes do

    mutating func check(_ events: [TraceEvent]) throws {
        for event in events { try check(event) }
    }

    private mutating func check(_ event: TraceEvent) throws {
        let member = event.member
        switch event.kind {
        case .renewed(let old):
            views[member] = views.removeValue(forKey: old)
            disks[member] = disks[old]
            if let vote = votes[Ballot(member: old, term: event.term)] {
                votes[Ballot(member: member, term: event.term)] = vote
            }
        case .enteredTerm:
            try expect(event.term > views[member]!.term, "node \(member.id) went back to term \(event.term)")
            views[member]!.term = event.term
        case .voted(let candidate):
            let earlier = votes.updateValue(candidate, forKey: Ballot(member: member, term: event.term))
            try expect(
                earlier == nil || earlier == candidate,
                "node \(member.id) votes for two candidates in term \(event.term)")
        case .won:
            try checkElection(of: member, in: event.term)
        case .truncated(let index):
            try expect(
                leaders[event.term] != member, "Leader Append-Only: the leader of term \(event.term) removes entries")
            views[member]!.log.truncate(after: index)
        case .appended(let entry):
            try checkOrigin(of: entry, at: member, in: event.term)
            try views[member]!.log.append(entry)
        case .installedSnapshot(let index, let term, let members):
            try expect(
                index <= committed.count && committed[Int(index) - 1].term == term,
                "node \(member.id) installs a snapshot of entry \(index), which was not committed")
            try expect(
                members == committedMembers(at: index),
                "the snapshot of entry \(index) names other members than the log")
            views[member]!.log = TracedLog(baseIndex: index, baseTerm: term, members: members)
        case .stored:
            break
        case .committed(let index):
            try checkCommit(by: member, through: index, in: event.term)
        }
    }

    /// Election Safety (section 5.2) and Leader Completeness (section 5.4.3).
    private mutating func checkElection(of member: Member, in term: Term) throws {
        let earlier = leaders.updateValue(member, forKey: term)
        try expect(
            earlier == nil,
            "Election Safety: term \(term) has two leaders, \(earlier?.id ?? member.id) and \(member.id)")
        let log = views[member]!.log
        try expect(
            isDecided(by: log.members) { voter in
                guard votes[Ballot(member: voter, term: term)] == member.id, let disk = disks[voter] else {
                    return false
                }
                return disk.hardState.term > term || disk.hardState.term == term && disk.hardState.vote == member.id
            }, "node \(member.id) leads term \(term) without the votes of a majority, on their disks")
        for (entry, inTerm) in zip(committed, committedIn) where inTerm < term && entry.index > log.baseIndex {
            try expect(
                log.term(at: entry.index) == entry.term,
                "Leader Completeness: entry \(entry.index), committed in term \(inTerm), is not in the log of node "
                    + "\(member.id), the leader of term \(term)")
        }
    }

    /// Log Matching (section 5.3). If an entry always follows the same one, logs that share it are equal before it.
    private mutating func checkOrigin(of entry: Entry, at member: Member, in term: Term) throws {
        let log = views[member]!.log
        let previousTerm = log.term(at: log.lastIndex) ?? 0
        if let origin = origins[Place(index: entry.index, term: entry.term)] {
            return try expect(
                origin.entry == entry && origin.previousTerm == previousTerm,
                "Log Matching: node \(member.id) has another entry \(entry.index) of term \(entry.term)")
        }
        try expect(
            leaders[term] == member && entry.term == term,
            "node \(member.id) appends entry \(entry.index) of term \(entry.term), and no leader did so before")
        origins[Place(index: entry.index, term: entry.term)] = (entry, previousTerm)
        guard entry.kind == .members else { return }
        // From the committed members on, each one in the log may decide at some node.
        let members = try Membership(encoded: entry.payload)
        for earlier in log.memberships(from: views[member]!.commit) {
            try expect(
                !canBothDecide(earlier, members),
                "two majorities without a common member may decide: of \(earlier) and of \(members)")
        }
    }

    /// State Machine Safety (section 5.4.3), and the rule for commits (sections 5.3 and 5.4.2).
    private mutating func checkCommit(by member: Member, through index: LogIndex, in term: Term) throws {
        let view = views[member]!
        let known = UInt64(committed.count)
        for position in stride(from: max(view.commit, view.log.baseIndex) + 1, through: index, by: 1) {
            guard let entry = view.log.entry(at: position) else {
                throw Violation(description: "node \(member.id) commits entry \(position), which it does not have")
            }
            if position <= known {
                try expect(
                    committed[Int(position) - 1] == entry,
                    "State Machine Safety: node \(member.id) commits another entry \(position)")
            } else {
                committed.append(entry)
                committedIn.append(term)
            }
        }
        views[member]!.commit = index
        guard index > known else { return }
        try expect(leaders[term] == member, "node \(member.id) commits entry \(index) before a leader does")
        try expect(
            view.log.term(at: index) == term,
            "entry \(index) of an earlier term is committed by counting copies (figure 8)")
        try expect(
            isDecided(by: view.log.members) { disks[$0]?.holds(index, of: term) ?? false },
            "entry \(index) of term \(term) is committed without a majority of copies")
    }

    // MARK: - Members

    /// The members that the committed entries name, if none of them has newer ones in its log and no change is under
    /// way.
    var settledMembers: Membership? {
        let members = committedMembers(at: UInt64(committed.count))
        let isSettled = !members.isJoint && members.wanted == nil
        return isSettled
            && views.allSatisfy { !members.contains($0.key.id) || $0.value.log.membersIndex <= committed.count }
            ? members : nil
    }

    private func committedMembers(at index: LogIndex) -> Membership {
        committed.prefix(Int(index)).last { $0.kind == .members }.flatMap { try? Membership(encoded: $0.payload) }
            ?? founders
    }

    private func isDecided(by members: Membership, _ agrees: (Member) -> Bool) -> Bool {
        let groups = [members.voters, members.outgoing].filter { !$0.isEmpty }
        return !groups.isEmpty
            && groups.allSatisfy { group in
                let votes = group.count { voter in
                    // Without a number, any disk of the node counts.
                    voter.disk > 0 ? agrees(voter) : disks.keys.contains { $0.id == voter.id && agrees($0) }
                }
                return 2 * votes > group.count
            }
    }

    /// Tries every way to divide the members in two.
    private func canBothDecide(_ a: Membership, _ b: Membership) -> Bool {
        let named = Set(a.voters + a.outgoing + b.voters + b.outgoing)
        let unnamed = Set(named.filter { $0.disk == 0 }.map(\.id))
        let all = Array(named.filter { $0.disk == 0 || !unnamed.contains($0.id) })
        return (0..<1 << all.count).contains { division in
            func isInside(_ member: Member) -> Bool {
                let place = all.firstIndex(of: member) ?? all.firstIndex { $0.id == member.id }
                return place.map { division >> $0 & 1 == 1 } ?? false
            }
            return isDecided(by: a, isInside) && isDecided(by: b) { !isInside($0) }
        }
    }

    private func expect(_ condition: Bool, _ message: @autoclosure () -> String) throws {
        if !condition { throw Violation(description: message()) }
    }
}

extension PersistedState {
    /// Whether the entry is here, itself or in the snapshot.
    func holds(_ index: LogIndex, of term: Term) -> Bool {
        if let snapshot, index <= snapshot.index { return true }
        guard let first = entries.first?.index, index >= first, index <= entries.last!.index else { return false }
        return entries[Int(index - first)].term == term
    }
}
