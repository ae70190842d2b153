import Raft
import Testing

/// Which actions wait for the disk.
struct StorageTests {
    private static let voters = (1...3).map { NodeID($0) }

    private func node(_ state: PersistedState = PersistedState(), voters: [NodeID] = voters) -> RaftNode {
        RaftNode(id: NodeID(1), voters: voters, configuration: .bare, restored: state, seed: 1)
    }

    private func entries(_ range: ClosedRange<LogIndex>, _ term: Term) -> [Entry] {
        range.map { Entry(index: $0, term: term, payload: [UInt8(term)]) }
    }

    @Test("A cluster of one node commits an entry only once it is on the disk (etcd #14370)")
    func singleVoter() throws {
        var node = RaftNode(id: NodeID(1), voters: [NodeID(1)], seed: 1)
        for _ in 0..<20 where node.role == .follower { node.tick() }
        #expect(node.role == .candidate)
        let vote = try node.nextWrite()
        #expect(vote.hardState == HardState(term: 1, vote: NodeID(1)))
        #expect(node.role == .candidate)
        node.written(vote.number)
        #expect(node.role == .leader)
        #expect(node.propose([5]) == .appended(index: 2, term: 1))
        let write = try node.nextWrite()
        #expect(write.entries.map(\.index) == [1, 2])
        #expect(node.commitIndex == 0)
        #expect(!node.hasReady)
        node.written(write.number)
        #expect(node.commitIndex == 2)
        #expect(node.takeReady()?.committed.map(\.payload) == [[], [5]])
    }

    @Test("A leader sends appends at once, but counts its own copy only when it is durable (thesis 10.2.1)")
    func parallelAppend() throws {
        var leader = node()
        try leader.win(votesOf: 2)
        let ready = try leader.nextReady()
        #expect(ready.messages.map(\.entries.count) == [1, 1])
        let write = try #require(ready.write)
        // Node 2 acknowledges before the leader's own disk has finished.
        try leader.hear(2, 1, .appendResponse(match: 1))
        #expect(leader.commitIndex == 0)
        leader.written(write.number)
        #expect(leader.commitIndex == 1)
        // A majority without the leader commits the entry. The leader applies it once it is on its own disk.
        _ = leader.drain()
        _ = leader.propose([1])
        let second = try leader.nextWrite()
        try leader.hear(2, 1, .appendResponse(match: 2))
        try leader.hear(3, 1, .appendResponse(match: 2))
        #expect(leader.commitIndex == 2)
        #expect(leader.takeReady()?.committed == [])
        leader.written(second.number)
        #expect(leader.takeReady()?.committed.map(\.index) == [2])
    }

    @Test("An acknowledgement for a leader whose process has ended causes no empty writes")
    func acknowledgementForAnEndedProcess() throws {
        var node = node()
        try node.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 1)))
        let write = try node.nextWrite()
        // The leader asks again while that write is under way.
        try node.hear(2, 1, .append(previousIndex: 1, previousTerm: 1, commit: 0, entries: []))
        node.processEnded(of: NodeID(2))
        #expect(!node.hasReady)
        node.written(write.number)
        #expect(!node.hasReady)
    }

    @Test("An acknowledgement waits for the write, and for all writes before it")
    func acknowledgement() throws {
        var follower = node()
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 1)))
        let first = try follower.nextReady()
        #expect(first.messages.isEmpty)
        #expect(first.write?.messagesAfterSync.map(\.body) == [.appendResponse(match: 1)])
        // A repeated append writes nothing. But its answer must not leave before the write in flight is durable.
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 1)))
        let second = try follower.nextReady()
        #expect(second.messages.isEmpty)
        let write = try #require(second.write)
        #expect(!write.mustSync)
        #expect(write.entries.isEmpty)
        #expect(write.messagesAfterSync.map(\.body) == [.appendResponse(match: 1)])
        // Once everything is durable, a repeated append is answered at once.
        follower.written(write.number)
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 1)))
        let third = try follower.nextReady()
        #expect(third.messages.map(\.body) == [.appendResponse(match: 1)])
        #expect(third.write == nil)
    }

    @Test("A batch of appends gets one answer")
    func cumulativeAcknowledgement() throws {
        var follower = node()
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...2, 1)))
        try follower.hear(2, 1, .append(previousIndex: 2, previousTerm: 1, commit: 0, entries: entries(3...4, 1)))
        let write = try follower.nextWrite()
        #expect(write.entries.count == 4)
        #expect(write.messagesAfterSync.map(\.body) == [.appendResponse(match: 4)])
    }

    @Test("An acknowledgement is for one leader only, and is dropped when its term ends")
    func acknowledgementOfOldTerm() throws {
        var follower = node()
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...3, 1)))
        try follower.hear(3, 2, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 2)))
        #expect(follower.drain().map(\.body) == [.appendResponse(match: 1)])
        // The same happens if the new leader only sends a heartbeat.
        try follower.hear(3, 2, .append(previousIndex: 1, previousTerm: 2, commit: 0, entries: entries(2...3, 2)))
        try follower.hear(2, 3, .heartbeat(commit: 0, sequence: 9))
        #expect(follower.drain().map(\.body) == [.heartbeatResponse(sequence: 9, context: [])])
    }

    @Test("A write whose entries were replaced does not make the new entries durable (openraft #1960)")
    func replacedInFlight() throws {
        var follower = node()
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...3, 1)))
        let old = try follower.nextWrite()
        try follower.hear(3, 2, .append(previousIndex: 1, previousTerm: 1, commit: 3, entries: entries(2...3, 2)))
        let new = try follower.nextWrite()
        #expect(new.entries == entries(2...3, 2))
        follower.written(old.number)
        #expect(follower.durableIndex == 1)
        #expect(follower.takeReady()?.committed.map(\.index) == [1])
        follower.written(new.number)
        #expect(follower.takeReady()?.committed == entries(2...3, 2))
    }

    @Test("Reporting a write twice changes nothing")
    func repeatedReport() throws {
        var follower = node()
        try follower.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 2, entries: entries(1...2, 1)))
        let first = try follower.nextWrite()
        try follower.hear(2, 1, .append(previousIndex: 2, previousTerm: 1, commit: 2, entries: entries(3...3, 1)))
        let second = try follower.nextWrite()
        follower.written(second.number)
        follower.written(first.number)
        follower.written(second.number)
        #expect(follower.durableIndex == 3)
        #expect(follower.takeReady()?.committed.map(\.index) == [1, 2])
        #expect(!follower.hasReady)
    }

    @Test("An older write that becomes durable during an election does not count as the candidate's vote")
    func olderWriteIsNoVote() throws {
        var candidate = node()
        try candidate.hear(2, 1, .append(previousIndex: 0, previousTerm: 0, commit: 0, entries: entries(1...1, 1)))
        let older = try candidate.nextWrite()
        candidate.campaign()
        let vote = try candidate.nextWrite()
        #expect(vote.hardState == HardState(term: 2, vote: NodeID(1)))
        candidate.written(older.number)
        try candidate.hear(3, 2, .voteResponse(granted: true))
        #expect(candidate.role == .candidate)
        candidate.written(vote.number)
        #expect(candidate.role == .leader)
    }

    @Test("The commit index on the disk never covers entries that may be missing there")
    func commitHint() throws {
        // The disk holds entries of term 1, which a leader replaces and commits in one message.
        var follower = node(.log([1, 1, 1, 1]))
        try follower.hear(2, 2, .append(previousIndex: 1, previousTerm: 1, commit: 4, entries: entries(2...4, 2)))
        #expect(follower.commitIndex == 4)
        let write = try follower.nextWrite()
        // If the power fails between the hard state and the entries, entries 2 to 4 of term 1 must not pass for
        // committed.
        #expect(write.hardState == HardState(term: 2, vote: nil, commit: 1))
        follower.written(write.number)
        try follower.hear(2, 2, .append(previousIndex: 4, previousTerm: 2, commit: 4, entries: entries(5...5, 2)))
        #expect(try follower.nextWrite().hardState?.commit == 4)
    }

    @Test("A new commit index alone causes no write")
    func commitWithoutWrite() throws {
        var follower = node(.log([1, 1]))
        try follower.hear(2, 1, .append(previousIndex: 2, previousTerm: 1, commit: 2, entries: []))
        let ready = try follower.nextReady()
        #expect(ready.write == nil)
        #expect(ready.committed.map(\.index) == [1, 2])
    }

    @Test("A node can start from every state that a power failure can leave, even if a snapshot brings a new term")
    func tornSnapshotOfNewTerm() throws {
        let snapshot = Snapshot(index: 5, term: 2, members: Membership(voters: Self.voters), data: [1, 2, 3])
        let disk = PersistedState.log([1, 1], term: 1, commit: 1)
        var follower = node(disk)
        let chunk = SnapshotChunk(
            lastEntry: (index: 5, term: 2), members: Membership(voters: Self.voters), totalBytes: 3,
            checksum: snapshot.checksum, offset: 0, bytes: snapshot.data)
        try follower.hear(2, 2, .snapshotChunk(chunk))
        let write = try follower.nextWrite()
        #expect(write.parts == 2)
        for parts in 0...write.parts {
            var torn = disk
            torn.apply(write, parts: parts)
            let restarted = node(torn)
            #expect(restarted.term == (parts == 0 ? 1 : 2))
            #expect(restarted.lastIndex == (parts == 2 ? 5 : 2))
        }
    }

    @Test("A state in memory keeps the entries after a snapshot only if it is the node's own")
    func snapshotsInMemory() {
        func snapshot(_ index: LogIndex) -> Snapshot {
            Snapshot(index: index, term: 1, members: Membership(voters: Self.voters), data: [])
        }
        var state: PersistedState = .log([1, 1, 1, 1, 1])
        state.save(snapshot(2))
        state.save(snapshot(1))
        #expect(state.snapshot == snapshot(2) && state.entries.map(\.index) == [3, 4, 5])
        var write = Write(number: 1, snapshot: snapshot(3))
        write.entriesKeptAfterSnapshot = true
        state.apply(write)
        #expect(state.snapshot == snapshot(3) && state.entries.map(\.index) == [4, 5])
        state.apply(Write(number: 2, snapshot: snapshot(4)))
        #expect(state.snapshot == snapshot(4) && state.entries.isEmpty)
    }

    @Test("After a restart, the node returns all committed entries after the snapshot again")
    func restart() throws {
        let snapshot = Snapshot(index: 2, term: 1, members: Membership(voters: [NodeID(1), NodeID(2)]), data: [1])
        let follower = node(
            PersistedState(
                hardState: HardState(term: 3, vote: NodeID(2), commit: 4), snapshot: snapshot,
                entries: entries(3...5, 2)))
        #expect(follower.voters == [NodeID(1), NodeID(2)])
        #expect(follower.term == 3)
        #expect(follower.votedFor == NodeID(2))
        #expect((follower.firstIndex, follower.lastIndex, follower.commitIndex) == (3, 5, 4))
        var restarted = follower
        let ready = try restarted.nextReady()
        #expect(ready.snapshot == nil)
        #expect(ready.write == nil)
        #expect(ready.committed.map(\.index) == [3, 4])
    }
}
