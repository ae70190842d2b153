/// The nodes that a cluster should have, as an operator names them.
public struct Roster: Codable, Equatable, Sendable {
    /// The nodes that vote, in ascending order.
    public let voters: [NodeID]
    /// The nodes that only get the log, in ascending order.
    public let learners: [NodeID]

    /// A cluster of these nodes. The order does not matter.
    public init(voters: [NodeID], learners: [NodeID] = []) {
        self.voters = voters.sorted()
        self.learners = learners.sorted()
    }

    /// Whether a cluster can have these members: at least one voter, no node twice, and neither list beyond its limit.
    var isPossible: Bool {
        !voters.isEmpty && voters.count <= RaftNode.maximumVoters && learners.count <= RaftNode.maximumLearners
            && (voters + learners).sorted().isStrictlyAscending
    }
}

extension Sequence where Element: Comparable {
    /// Whether each element is greater than the one before.
    var isStrictlyAscending: Bool { zip(self, dropFirst()).allSatisfy { $0 < $1 } }
}
