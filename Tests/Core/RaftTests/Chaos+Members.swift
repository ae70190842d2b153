import MillraceBasics
import Raft
import TestSupport

/// Changes of members, and disks that are lost.
extension Chaos {
    /// The first entry of a cluster: its members, each with its disk.
    static func foundingEntries(_ nodes: [NodeID]) -> [Entry] {
        let members = Membership(voters: nodes.map { Member(id: $0, disk: UInt64($0.rawValue)) })
        return [Entry(index: 1, term: 1, kind: .members, payload: members.encoded)]
    }

    mutating func disturbMembers(_ position: Int) throws {
        if options.isUpgraded, random.chance(percent: 30) {
            upgraded.insert(ids[position])
            servers[position].node.mayChangeMembers = true
        }
        switch random.below(10) {
        case ..<5: try changeMembers()
        case ..<6: try emptyDisk(position)
        default:
            if let forgetful = servers.indices.first(where: canForget) {
                try bringBackOlderDisk(forgetful)
            } else {
                for place in servers.indices { servers[place].copy = servers[place].disk.durable }
            }
        }
    }

    private mutating func changeMembers() throws {
        let position = leaderOrAny()
        guard servers[position].isUp else { return }
        note(13, position)
        var nodes = ids
        for place in nodes.indices { nodes.swapAt(place, random.below(nodes.count)) }
        // A loss of one disk must leave a majority, whatever the leader has heard of it.
        let count = 3 + random.below(nodes.count - 3)
        let roster = Roster(voters: Array(nodes[..<count]), learners: Array(nodes[count...].prefix(random.below(2))))
        if case .appended = try act(position, { $0.change(to: roster) }) { saw(.change) }
    }

    /// A node loses its disk, and starts again with an empty one. The others must be able to go on without its
    /// promises.
    private mutating func emptyDisk(_ position: Int) throws {
        guard let members = checker.settledMembers, members.voters.allSatisfy(isAlive) else { return }
        note(14, position)
        saw(.emptiedDisk)
        renewed.insert(ids[position])
        crash(position)
        servers[position].disk = SimulatedDisk()
        servers[position].copy = nil
        try restart(position)
    }

    /// Whether the disk that this voter promises for still exists, and remembers the promises.
    private func isAlive(_ voter: Member) -> Bool {
        servers[Int(voter.id.rawValue) - 1].disk.durable.hardState.disk == voter.disk && !forgetful.contains(voter)
    }

    /// A node gets back an older copy of its disk, and does not know what it has promised since.
    private mutating func bringBackOlderDisk(_ position: Int) throws {
        note(15, position)
        saw(.olderDisk)
        forgetful.insert(Member(id: ids[position], disk: servers[position].copy!.hardState.disk))
        crash(position)
        servers[position].disk = SimulatedDisk(servers[position].copy!)
        servers[position].copy = nil
        try restart(position)
    }

    /// Whether a node may get back the older copy of its disk.
    ///
    /// Raft cannot survive that in general. It can if the node has not voted since, and if the others have a majority
    /// of copies without it for all that it forgets.
    private func canForget(_ position: Int) -> Bool {
        let now = servers[position].disk.durable
        guard let copy = servers[position].copy, copy.hardState.term == now.hardState.term,
            copy.hardState.vote == now.hardState.vote, copy.hardState.disk == now.hardState.disk
        else { return false }
        let forgotten = copy.lastCommonIndex(with: now) + 1..<now.lastIndex + 1
        guard !forgotten.isEmpty, forgotten.upperBound <= checker.committed.count + 1,
            let members = checker.settledMembers
        else { return false }
        let others = members.voters.filter { $0.id != ids[position] && isAlive($0) }.map {
            servers[Int($0.id.rawValue) - 1].disk.durable
        }
        return forgotten.allSatisfy { index in
            let entry = checker.committed[Int(index) - 1]
            let copies = others.count { $0.hardState.term <= now.hardState.term && $0.holds(index, of: entry.term) }
            return entry.kind != .members && 2 * copies > members.voters.count
        }
    }
}

extension PersistedState {
    fileprivate var lastIndex: LogIndex { entries.last?.index ?? snapshot?.index ?? 0 }

    /// The last entry up to which both hold the same log. This one is the older one.
    fileprivate func lastCommonIndex(with newer: PersistedState) -> LogIndex {
        var index = snapshot?.index ?? 0
        while let next = entries.first(where: { $0.index == index + 1 }), newer.holds(next.index, of: next.term) {
            index += 1
        }
        return index
    }
}
