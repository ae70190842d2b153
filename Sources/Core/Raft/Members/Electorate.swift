/// Everybody whose votes and copies count, and the rule for counting them: a majority of the voters and, while they
/// change, also of the outgoing ones (section 6 of the paper).
package struct Electorate: Sendable {
    /// Each voter once, in ascending order. Everything that is counted is indexed by the position in this list.
    package let members: [Member]
    /// The positions of the voters.
    private let voters: [Int]
    /// The positions of the outgoing voters; empty unless the voters are changing.
    private let outgoing: [Int]

    package init(_ membership: Membership) {
        let all = Set(membership.voters).union(membership.outgoing).sorted { ($0.id, $0.disk) < ($1.id, $1.disk) }
        members = all
        voters = all.indices.filter { membership.voters.contains(all[$0]) }
        outgoing = all.indices.filter { membership.outgoing.contains(all[$0]) }
    }

    /// The position that `sender`'s answers count towards; nil if they do not count.
    package func position(of sender: Member) -> Int? {
        members.firstIndex(of: sender) ?? members.firstIndex { $0.includes(sender) }
    }

    /// The largest value that enough members have reached. It does not allocate.
    package func reached(_ value: (_ position: Int) -> UInt64) -> UInt64 {
        guard !voters.isEmpty else { return 0 }
        let inside = Quorum(members: voters.count).reached { value(voters[$0]) }
        guard !outgoing.isEmpty else { return inside }
        return min(inside, Quorum(members: outgoing.count).reached { value(outgoing[$0]) })
    }

    /// Whether an election with these answers is decided.
    package func outcome(_ answers: [Bool?]) -> Quorum.Outcome {
        let outcomes = [voters, outgoing].filter { !$0.isEmpty }.map { group in
            Quorum(members: group.count).outcome(
                granted: group.count { answers[$0] == true }, refused: group.count { answers[$0] == false })
        }
        if outcomes.contains(.lost) { return .lost }
        return outcomes.isEmpty || outcomes.contains(.open) ? .open : .won
    }
}
