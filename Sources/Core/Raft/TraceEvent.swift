/// Something that a node did, in the terms of the paper's figure 2. A list of these, over all nodes of a cluster, can
/// be checked against the rules of figure 3.
public struct TraceEvent: Equatable, Sendable {
    /// What happened.
    public enum Kind: Equatable, Sendable {
        /// The node's disk has forgotten promises, so it continues as a new member.
        case renewed(insteadOf: Member)
        /// `currentTerm` is now the event's term.
        case enteredTerm
        /// `votedFor` is now this node. The vote only counts once it is durable.
        case voted(for: NodeID)
        /// The node was elected.
        case won
        /// The log ends with this entry now; later ones are gone.
        case truncated(after: LogIndex)
        /// The log has one more entry.
        case appended(Entry)
        /// A snapshot of a leader takes the place of the log up to this entry.
        case installedSnapshot(index: LogIndex, term: Term, members: Membership)
        /// The node knows that its log is durable up to this entry.
        case stored(through: LogIndex)
        /// `commitIndex` is now this.
        case committed(through: LogIndex)
    }

    /// The node, with its disk.
    public var member: Member
    /// Its term after the event.
    public var term: Term
    /// What happened.
    public var kind: Kind

    /// An event of a node.
    public init(member: Member, term: Term, kind: Kind) {
        self.member = member
        self.term = term
        self.kind = kind
    }
}

extension RaftNode {
    /// What this node has done since `earlier`, its state before the event.
    ///
    /// Nodes are values, so a driver that wants a trace keeps a copy from before each event. Without a trace, nothing
    /// is recorded and it costs nothing. Linear in the number of uncommitted entries.
    public func trace(since earlier: RaftNode) -> [TraceEvent] {
        var kinds: [TraceEvent.Kind] = disk == earlier.disk ? [] : [.renewed(insteadOf: earlier.ownMember)]
        if term != earlier.term { kinds.append(.enteredTerm) }
        if let vote, term != earlier.term || vote != earlier.vote { kinds.append(.voted(for: vote)) }
        if role == .leader, earlier.role != .leader || term != earlier.term { kinds.append(.won) }
        let log = logTrace(since: earlier)
        var progress: [TraceEvent.Kind] = []
        if durableIndex != earlier.durableIndex { progress.append(.stored(through: durableIndex)) }
        if commitIndex != earlier.commitIndex { progress.append(.committed(through: commitIndex)) }
        // A leader may append because something was committed. A follower commits what was appended.
        kinds += earlier.role == .leader && term == earlier.term ? progress + log : log + progress
        return kinds.map { TraceEvent(member: ownMember, term: term, kind: $0) }
    }

    private func logTrace(since earlier: RaftNode) -> [TraceEvent.Kind] {
        // A snapshot of this node's own state machine ends with an entry that was in the log before.
        if let snapshot, earlier.term(at: snapshot.index) != snapshot.term {
            return [.installedSnapshot(index: snapshot.index, term: snapshot.term, members: snapshot.members)]
                + entries(from: snapshot.index + 1).map { .appended($0) }
        }
        // Committed entries stay the same.
        var same = earlier.commitIndex
        while same < min(lastIndex, earlier.lastIndex), term(at: same + 1) == earlier.term(at: same + 1) { same += 1 }
        return (same < earlier.lastIndex ? [.truncated(after: same)] : [])
            + entries(from: same + 1).map { .appended($0) }
    }
}
