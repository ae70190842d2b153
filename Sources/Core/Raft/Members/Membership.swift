public import MillraceBasics

/// The members of a cluster, as an entry of the log or a snapshot states them.
///
/// A node uses the newest one in its log, committed or not (section 6 of the paper). A change of voters takes two
/// entries. The first adds the new voters while the old ones still count: each decision then needs a majority of both.
/// The second drops the old ones.
public struct Membership: Codable, Equatable, Sendable {
    /// The nodes that vote, in ascending order.
    public var voters: [Member]
    /// The voters before the change under way, in ascending order; empty if there is none. Each decision also needs a
    /// majority of these.
    public var outgoing: [Member]
    /// The nodes that get the log and do not vote, in ascending order. A node that is also a voter has a new disk, and
    /// votes again once that has caught up.
    public var learners: [NodeID]
    /// The target membership; nil once the cluster has reached it. Each new leader continues the change.
    public var wanted: Roster?

    /// A membership with these parts.
    public init(voters: [Member], outgoing: [Member] = [], learners: [NodeID] = [], wanted: Roster? = nil) {
        self.voters = voters
        self.outgoing = outgoing
        self.learners = learners
        self.wanted = wanted
    }

    /// A cluster of these voters, whose disks are not known. Without voters, it stands for members that are not known.
    public init(voters: [NodeID] = []) {
        self.init(voters: voters.sorted().map { Member(id: $0) })
    }

    /// Whether the members are not known. A node without a log of its own starts like this, and waits for a leader.
    public var isUnknown: Bool { voters.isEmpty }

    /// Whether decisions need two majorities.
    public var isJoint: Bool { !outgoing.isEmpty }

    /// Whether the node votes or gets the log.
    public func contains(_ node: NodeID) -> Bool {
        voters.contains { $0.id == node } || outgoing.contains { $0.id == node } || learners.contains(node)
    }

    /// The target membership, or the current one if no change is in progress.
    public var heading: Roster { wanted ?? Roster(voters: voters.map(\.id), learners: learners) }

    /// Whether the member can be elected. A member that is about to leave still can, since the others may need it to
    /// complete the change.
    func canElect(_ member: Member) -> Bool {
        voters.contains { $0.includes(member) } || outgoing.contains { $0.includes(member) }
    }
}

// MARK: - Bytes

extension Membership {
    /// The payload of an entry of the kind ``Entry/Kind/members``.
    public var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(each: voters) { $0.write($1) }
        writer.write(each: outgoing) { $0.write($1) }
        writer.write(each: learners) { $0.write($1.rawValue) }
        writer.write(wanted != nil)
        if let wanted {
            writer.write(each: wanted.voters) { $0.write($1.rawValue) }
            writer.write(each: wanted.learners) { $0.write($1.rawValue) }
        }
        return writer.bytes
    }

    /// Decodes members. Throws if no correct node could have written the bytes.
    public init(encoded bytes: some Collection<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(bytes)
        let voters = try reader.readMembers()
        let outgoing = try reader.readMembers()
        let learners = try reader.readNodes(limit: Self.maximumLearnersInChange)
        var wanted: Roster?
        if try reader.readBool() {
            let voters = try reader.readNodes(limit: RaftNode.maximumVoters)
            let learners = try reader.readNodes(limit: RaftNode.maximumLearners)
            guard voters.isStrictlyAscending, learners.isStrictlyAscending else {
                throw DecodingFailure("members out of order")
            }
            wanted = Roster(voters: voters, learners: learners)
        }
        try reader.finish()
        self.init(voters: voters, outgoing: outgoing, learners: learners, wanted: wanted)
        // Accept only the canonical encoding.
        guard isConsistent, encoded.elementsEqual(bytes) else {
            throw DecodingFailure("invalid membership: \(self)")
        }
    }

    /// During a change, new voters and voters with new disks are learners, too.
    static let maximumLearnersInChange = RaftNode.maximumLearners + 2 * RaftNode.maximumVoters

    /// Whether a correct node could have written this.
    var isConsistent: Bool {
        if isUnknown { return self == Membership() }
        let heading = heading
        return voters.count <= RaftNode.maximumVoters && outgoing.count <= RaftNode.maximumVoters
            && voters.map(\.id).isStrictlyAscending && outgoing.map(\.id).isStrictlyAscending
            && learners.isStrictlyAscending && heading.isPossible
            // Each learner is either in the target membership or a voter with a new disk.
            && learners.allSatisfy { node in
                heading.voters.contains(node) || heading.learners.contains(node)
                    || (voters + outgoing).contains { $0.id == node }
            }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ member: Member) {
        write(member.id.rawValue)
        write(member.disk)
    }
}

extension ByteReader {
    fileprivate mutating func readMembers() throws(DecodingFailure) -> [Member] {
        try readEach(limit: RaftNode.maximumVoters, bytesEach: 12) { reader throws(DecodingFailure) in
            Member(id: NodeID(try reader.read()), disk: try reader.read())
        }
    }

    fileprivate mutating func readNodes(limit: Int) throws(DecodingFailure) -> [NodeID] {
        let nodes = try readEach(limit: limit, bytesEach: 4) { reader throws(DecodingFailure) in
            NodeID(try reader.read())
        }
        // A `Roster` would sort them, and then there would be several encodings of the same members.
        guard nodes.isStrictlyAscending else { throw DecodingFailure("nodes that are not in order: \(nodes)") }
        return nodes
    }
}
