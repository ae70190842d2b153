import Raft
import Testing

/// Tests each limit at the limit and one past it.
struct LimitTests {
    private static let voters = (1...3).map { NodeID($0) }
    private static let weight = 8 + Entry.overhead

    private func payload(_ count: Int = 8) -> [UInt8] { [UInt8](repeating: 7, count: count) }

    /// A leader whose empty entry both others have.
    private func leader(_ configuration: RaftNode.Configuration) throws -> RaftNode {
        var node = RaftNode(id: NodeID(1), voters: Self.voters, configuration: configuration, seed: 1)
        try node.win(votesOf: 2)
        _ = node.drain()
        try node.hear(2, 1, .appendResponse(match: 1))
        try node.hear(3, 1, .appendResponse(match: 1))
        _ = node.drain()
        #expect(node.commitIndex == 1)
        return node
    }

    @Test func proposalSize() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumProposalBytes = 8
        var node = try leader(configuration)
        #expect(node.propose(payload(8)) == .appended(index: 2, term: 1))
        #expect(node.propose(payload(9)) == .refused(.tooLarge))
        try node.hear(2, 1, .forward(payload: payload(8)))
        #expect(node.lastIndex == 3)
        let error = #expect(throws: PeerViolation.self) { try node.hear(2, 1, .forward(payload: payload(9))) }
        #expect(error?.code == .tooLarge)
    }

    @Test func uncommittedBytes() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumProposalBytes = 9
        configuration.maximumUncommittedBytes = 3 * Self.weight
        var node = try leader(configuration)
        for index in 2...3 as ClosedRange<UInt64> {
            #expect(node.propose(payload()) == .appended(index: index, term: 1))
        }
        // One byte too many, for a proposal of its own and for a forwarded one.
        #expect(node.propose(payload(9)) == .refused(.tooManyUncommittedBytes))
        try node.hear(2, 1, .forward(payload: payload(9)))
        #expect(node.lastIndex == 3)
        #expect(node.propose(payload(8)) == .appended(index: 4, term: 1))
        #expect(node.propose([]) == .refused(.tooManyUncommittedBytes))
        // Committed entries no longer count.
        _ = node.drain()
        try node.hear(2, 1, .appendResponse(match: 2))
        #expect(node.propose(payload(8)) == .appended(index: 5, term: 1))
        #expect(node.propose([]) == .refused(.tooManyUncommittedBytes))
    }

    @Test("A new leader also counts uncommitted entries of earlier leaders")
    func inheritedUncommittedBytes() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumProposalBytes = 2
        // Two entries of two bytes, the empty entry, and room for one more.
        configuration.maximumUncommittedBytes = 4 * Entry.overhead + 6
        var node = RaftNode(
            id: NodeID(1), voters: Self.voters, configuration: configuration, restored: .log([1, 1, 1], commit: 1),
            seed: 1)
        try node.win(votesOf: 2)
        #expect(node.propose([1, 2]) == .appended(index: 5, term: 2))
        #expect(node.propose([]) == .refused(.tooManyUncommittedBytes))
    }

    @Test func forwardedBytes() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumProposalBytes = 8
        configuration.maximumUncommittedBytes = 2 * Self.weight
        var node = RaftNode(id: NodeID(1), voters: Self.voters, configuration: configuration, seed: 1)
        try node.hear(2, 1, .heartbeat(commit: 0, sequence: 1))
        _ = node.drain()
        #expect(node.propose(payload(9)) == .refused(.tooLarge))
        #expect(node.propose(payload()) == .forwarded(to: NodeID(2)))
        #expect(node.propose(payload()) == .forwarded(to: NodeID(2)))
        #expect(node.propose([]) == .refused(.tooManyUncommittedBytes))
        #expect(node.drain().map(\.body) == [.forward(payload: payload()), .forward(payload: payload())])
        #expect(node.propose(payload()) == .forwarded(to: NodeID(2)))
    }

    /// How many entries each append to node 2 has.
    private func batches(_ node: inout RaftNode) -> [Int] {
        node.drain().filter { $0.to == NodeID(2) }.map(\.entries.count)
    }

    @Test func bytesPerAppend() throws {
        for (bytes, expected) in [(2 * Self.weight, [2, 2]), (2 * Self.weight - 1, [1, 1, 1, 1]), (1, [1, 1, 1, 1])] {
            var configuration = RaftNode.Configuration.bare
            configuration.maximumBytesPerAppend = bytes
            var node = try leader(configuration)
            for _ in 0..<4 { _ = node.propose(payload()) }
            #expect(batches(&node) == expected)
        }
    }

    @Test func inflightAppends() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumBytesPerAppend = 1
        configuration.maximumInflightAppends = 3
        var node = try leader(configuration)
        for _ in 0..<5 { _ = node.propose(payload()) }
        #expect(batches(&node) == [1, 1, 1])
        try node.hear(2, 1, .appendResponse(match: 2))
        #expect(batches(&node).filter { $0 > 0 } == [1])
        try node.hear(2, 1, .appendResponse(match: 4))
        #expect(batches(&node).filter { $0 > 0 } == [1])
        #expect(node.status.peers[0].next == 7)
    }

    @Test func inflightBytes() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumInflightBytes = 3 * Self.weight
        var node = try leader(configuration)
        for _ in 0..<4 { _ = node.propose(payload()) }
        #expect(batches(&node) == [3])
        try node.hear(2, 1, .appendResponse(match: 4))
        _ = batches(&node)
        // One byte less than three entries: two.
        configuration.maximumInflightBytes = 3 * Self.weight - 1
        node = try leader(configuration)
        for _ in 0..<4 { _ = node.propose(payload()) }
        #expect(batches(&node) == [2])
        // An entry that is larger than the limit travels alone.
        configuration.maximumInflightBytes = 1
        node = try leader(configuration)
        for _ in 0..<2 { _ = node.propose(payload()) }
        #expect(batches(&node) == [1])
    }

    @Test func writesInFlight() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumWritesInFlight = 2
        var node = try leader(configuration)
        var numbers: [UInt64] = []
        for _ in 0..<3 {
            _ = node.propose(payload())
            if let write = node.takeReady()?.write { numbers.append(write.number) }
        }
        #expect(numbers.count == 2)
        // The node has no further output until the disk has finished.
        #expect(!node.hasReady)
        #expect(node.takeReady() == nil)
        node.written(numbers[0])
        #expect(node.hasReady)
        let write = try node.nextWrite()
        #expect(write.entries.map(\.index) == [4])
    }

    @Test func committedPerReady() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumCommittedPerReady = 3
        var node = RaftNode(
            id: NodeID(1), voters: Self.voters, configuration: configuration,
            restored: .log([1, 1, 1, 1, 1], commit: 4), seed: 1)
        #expect(node.takeReady()?.committed.map(\.index) == [1, 2, 3])
        #expect(node.takeReady()?.committed.map(\.index) == [4])
        #expect(!node.hasReady)
        #expect(node.takeReady() == nil)
    }

    @Test func heartbeatContext() throws {
        var node = try leader(.bare)
        node.tick()
        node.tick()
        _ = node.drain()
        let context = [UInt8](repeating: 1, count: 1024)
        try node.hear(2, 1, .heartbeatResponse(sequence: 2, context: context))
        #expect(node.takePeerContexts().map(\.1) == [context])
        let error = #expect(throws: PeerViolation.self) {
            try node.hear(2, 1, .heartbeatResponse(sequence: 2, context: context + [1]))
        }
        #expect(error?.code == .tooLarge)
        node.heartbeatContext = context
    }

    @Test func snapshotSize() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumSnapshotBytes = 8
        var node = RaftNode(id: NodeID(1), voters: Self.voters, configuration: configuration, seed: 1)
        for count in [9, 8] {
            let snapshot = Snapshot(index: 5, term: 1, members: Membership(voters: Self.voters), data: payload(count))
            let chunk = SnapshotChunk(
                lastEntry: (index: 5, term: 1), members: Membership(voters: Self.voters), totalBytes: UInt64(count),
                checksum: snapshot.checksum, offset: 0, bytes: snapshot.data)
            if count == 8 {
                try node.hear(2, 1, .snapshotChunk(chunk))
            } else {
                let error = #expect(throws: PeerViolation.self) { try node.hear(2, 1, .snapshotChunk(chunk)) }
                #expect(error?.code == .tooLarge)
            }
        }
        #expect(node.snapshotIndex == 5)
    }

    @Test func members() throws {
        var node = try leader(.bare)
        let most = (1...UInt32(Member.maximumMembers)).map { NodeID($0) }
        #expect(Member.maximumMembers == 7)
        #expect(node.change(to: Roster(voters: most + [NodeID(8)])) == .refused(.impossible))
        #expect(node.change(to: Roster(voters: most, learners: [NodeID(8)])) == .refused(.impossible))
        #expect(node.change(to: Roster(voters: most)) == .appended(index: 2, term: 1))
    }

    @Test func waitingReads() throws {
        var configuration = RaftNode.Configuration.bare
        configuration.maximumWaitingReads = 2
        var node = try leader(configuration)
        for _ in 0..<2 { guard case .waiting = node.read() else { throw CancellationError() } }
        #expect(node.read() == .refused(.tooManyReads))
        // The leader has no room for this one either. Node 2 gives it up by itself.
        try node.hear(2, 1, .read(ReadID(node: NodeID(2), start: 1, number: 1)))
        _ = node.drain()
        try node.hear(2, 1, .heartbeatResponse(sequence: 1, context: []))
        let ready = try node.nextReady()
        #expect(ready.reads.count == 2)
        #expect(!ready.messages.contains { if case .readResponse = $0.body { true } else { false } })
    }

    @Test func voters() throws {
        let most = (1...UInt32(RaftNode.maximumVoters)).map { NodeID($0) }
        var node = RaftNode(id: NodeID(1), voters: most, configuration: .bare, seed: 1)
        for (voters, accepted) in [(most + [NodeID(99)], false), (most, true)] {
            let members = Membership(voters: voters)
            let chunk = SnapshotChunk(
                lastEntry: (index: 5, term: 1), members: members, totalBytes: 0,
                checksum: Snapshot(index: 5, term: 1, members: members, data: []).checksum, offset: 0, bytes: [])
            if accepted {
                try node.hear(2, 1, .snapshotChunk(chunk))
            } else {
                #expect(throws: PeerViolation.self) { try node.hear(2, 1, .snapshotChunk(chunk)) }
            }
        }
        #expect(node.snapshotIndex == 5)
    }
}
