import MillraceBasics
import Raft
import Testing

/// Changes of members, and disks that were lost, where a transcript cannot show the point.
struct MembersTests {
    private func changes(_ message: Message) -> Bool {
        switch message.body {
        case .forgotten, .removed, .read, .readResponse: true
        case .append(_, _, _, let entries): entries.contains { $0.kind == .members }
        default: false
        }
    }

    @Test("As long as a node of an older version may be there, nothing is sent that it does not know")
    func olderVersions() throws {
        var cluster = Cluster(size: 3, spares: 1, tellsDisksApart: true)
        for id in 1...4 as ClosedRange<UInt32> { cluster[id].mayChangeMembers = false }
        try cluster.campaign(1)
        #expect(try cluster.change(1, voters: [1, 2, 3, 4]) == .refused(.notAllowed))
        #expect(try cluster.read(3) == .refused(.notAllowed))
        // The leader needs nobody to know reads.
        _ = try cluster.read(1)
        #expect(cluster.reads[0].count == 1)
        // A node with an older copy of its disk, or with an empty one, gets everything again.
        let copy = cluster.disks[2].durable
        _ = try cluster.propose(1, [1])
        for disk in [copy, PersistedState()] {
            cluster.swapDisk(3, for: disk)
            cluster[3].mayChangeMembers = false
            try cluster.tick(1, 10)
            #expect(cluster[3].terms == [1, 1])
            #expect(cluster[1].status.peers[1].match == 2)
        }
        // But what began empty does not count for the voter, who may have promised something else.
        #expect(!cluster[3].status.isVoter && !cluster[1].status.peers[1].isVoter && cluster[2].status.isVoter)
        cluster.isolate(2)
        _ = try cluster.propose(1, [2])
        try cluster.tick(1, 4)
        #expect(cluster[3].terms == [1, 1, 1] && cluster[1].commitIndex == 2)
        cluster.heal()
        try cluster.tick(1, 10)
        #expect(cluster[1].commitIndex == 3)
        #expect(!cluster.delivered.contains(where: changes))
        // The cluster has switched to the new version.
        for id in 1...4 as ClosedRange<UInt32> { cluster[id].mayChangeMembers = true }
        _ = try cluster.change(1, voters: [1, 2, 3, 4])
        try cluster.tick(1, 20)
        #expect(cluster[4].voters.map(\.rawValue) == [1, 2, 3, 4])
        #expect(cluster[1].membership == Membership(voters: cluster.nodes.map(\.ownMember)))
    }

    @Test(
        "An empty disk promises nothing to an older version, which would count it for the lost one",
        arguments: [
            .preVote(lastIndex: 1, lastTerm: 1, round: 1), .vote(lastIndex: 1, lastTerm: 1, isTransfer: false),
            .heartbeat(commit: 0, sequence: 1), .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: []),
        ] as [Message.Body])
    func emptyDiskDuringUpgrade(body: Message.Body) throws {
        func answers(voters: [UInt32], senderDisk: UInt64) throws -> Bool {
            var node = RaftNode(id: NodeID(1), voters: voters.map { NodeID($0) }, newDisk: 7, seed: 1)
            node.mayChangeMembers = false
            try node.step(Message(from: NodeID(3), to: NodeID(1), disk: senderDisk, term: 2, body: body))
            guard let ready = node.takeReady() else { return false }
            return !(ready.messages + (ready.write?.messagesAfterSync ?? [])).isEmpty
        }
        #expect(try !answers(voters: [], senderDisk: 0))
        #expect(try answers(voters: [], senderDisk: 9), "a new version tells disks apart")
        #expect(try answers(voters: [1, 2, 3], senderDisk: 0), "this disk was there before")
    }

    @Test("After an upgrade, an empty disk elects nobody who does not know yet which disks the voters had")
    func emptyDiskAfterUpgrade() throws {
        var cluster = Cluster(size: 3, tellsDisksApart: true)
        // The entry that names the disks does not reach node 3, nor does anything after it.
        cluster.lose = { [changes] in $0.to == NodeID(3) && changes($0) }
        try cluster.campaign(1)
        try cluster.tick(1, 2)
        #expect(cluster[1].membership.voters.allSatisfy { $0.disk > 0 })
        _ = try cluster.propose(1, [42])
        #expect(cluster[1].commitIndex == 3 && cluster[3].lastIndex == 1)
        cluster.isolate(1)
        cluster.wipe(2)
        for _ in 0..<3 { try cluster.campaign(3) }
        #expect(cluster[3].role == .candidate, "a committed entry would be lost")
        cluster.heal()
        try cluster.tickAll(300)
        #expect(cluster.nodes.allSatisfy { $0.leader == NodeID(1) && $0.commitIndex >= 3 })
        #expect(cluster[3].membership == Membership(voters: cluster.nodes.map(\.ownMember)))
    }

    @Test("A late message from a lost disk does not replace the one that its node has now")
    func lateMessage() throws {
        var cluster = Cluster(size: 3, tellsDisksApart: true)
        try cluster.campaign(1)
        try cluster.tick(1)
        let late = Message(
            from: NodeID(3), to: NodeID(1), disk: 103, term: 1, body: .heartbeatResponse(sequence: 1, context: []))
        cluster.wipe(3)
        try cluster.tick(1, 10)
        let voters = cluster[1].membership.voters
        #expect(cluster[1].membership == Membership(voters: voters))
        #expect(voters[2] == cluster[3].ownMember && voters[2].disk != 103)
        try cluster.deliver(late)
        try cluster.tick(1, 30)
        #expect(cluster[1].membership == Membership(voters: voters))
    }

    @Test("An empty folder that stood in for a volume does not become a voter once the volume is back")
    func remountedVolume() throws {
        var cluster = Cluster(size: 2, tellsDisksApart: true)
        try cluster.campaign(1)
        try cluster.tick(1)
        let members = cluster[1].membership
        let volume = cluster.disks[1].durable
        // The empty folder catches up, but nothing is committed without the volume.
        cluster.wipe(2)
        try cluster.tick(1, 15)
        #expect(cluster[1].membership.learners == [NodeID(2)] && cluster[2].lastIndex == cluster[1].lastIndex)
        cluster.swapDisk(2, for: volume)
        try cluster.tick(1, 100)
        #expect(cluster[1].membership == members)
        #expect(cluster[1].commitIndex == cluster[1].lastIndex)
    }

    @Test("A follower that hears of its removal comes to rest")
    func removedFollower() throws {
        var node = RaftNode(
            id: NodeID(1), voters: (1...3).map { NodeID($0) }, configuration: .bare, restored: .log([1]), seed: 1)
        try node.hear(2, 1, .append(previousIndex: 1, previousTerm: 1, commit: 1, entries: []))
        try node.hear(2, 1, .removed(since: 9, term: 1))
        var writes = 0
        while writes < 10, let ready = node.takeReady() {
            guard let write = ready.write else { continue }
            writes += 1
            node.written(write.number)
        }
        #expect(writes < 10)
        #expect(node.removedSince == 9)
    }

    @Test("A new leader completes the change of the one before")
    func newLeader() throws {
        var cluster = Cluster(size: 3, spares: 1)
        try cluster.campaign(1)
        cluster.isolate(4)
        _ = try cluster.change(1, voters: [2, 3, 4])
        cluster.isolate(1)
        try cluster.campaign(2)
        #expect(cluster[2].membership.heading == Roster(voters: [2, 3, 4].map { NodeID($0) }))
        try cluster.tick(2, 4)
        #expect(cluster[4].voters.map(\.rawValue) == [2, 3, 4])
        #expect(cluster[2].membership.wanted == nil)
    }

    @Test("A node that joins makes no snapshot before it knows the members")
    func earlySnapshot() throws {
        var cluster = Cluster(size: 3, spares: 1)
        try cluster.campaign(1)
        _ = try cluster.propose(1, [1])
        _ = try cluster.change(1, voters: [1, 2, 3, 4])
        try cluster.tick(1, 20)
        // Entry 3 is the first one that names the members.
        #expect(cluster[4].membership(at: 2).isUnknown)
        #expect(cluster[4].compact(through: 2, state: [1]) == nil)
        #expect(cluster[4].snapshot == nil)
        let snapshot = cluster[4].compact(through: 3, state: [1])
        #expect(snapshot?.members == cluster[1].membership(at: 3))
        #expect(snapshot?.members.learners == [NodeID(4)])
    }

    @Test("Members survive their encoding, and impossible ones are refused")
    func encoding() throws {
        let nodes = (1...4).map { NodeID($0) }
        let members = Membership(
            voters: [Member(id: nodes[0], disk: 7), Member(id: nodes[1])], outgoing: [Member(id: nodes[2], disk: .max)],
            learners: [nodes[3]], wanted: Roster(voters: [nodes[0], nodes[1]], learners: [nodes[3]]))
        #expect(try Membership(encoded: members.encoded) == members)
        var impossible = members
        impossible.learners = [NodeID(9)]
        #expect(throws: DecodingFailure.self) { try Membership(encoded: impossible.encoded) }
        impossible = members
        impossible.voters = [members.voters[0], members.voters[0]]
        #expect(throws: DecodingFailure.self) { try Membership(encoded: impossible.encoded) }
        for count in members.encoded.indices {
            #expect(throws: DecodingFailure.self) { try Membership(encoded: members.encoded[..<count]) }
        }
    }
}
