import Raft
import Testing

/// Leaders that stop leading on purpose (thesis 3.10), with PreVote and CheckQuorum on.
struct TransferTests {
    /// Node 1 leads three nodes with equal logs.
    private func cluster() throws -> Cluster {
        var cluster = Cluster(size: 3, RaftNode.Configuration())
        try cluster.campaign(1)
        try cluster.tickAll(2)
        #expect(cluster[1].role == .leader)
        cluster.forgetDelivered()
        return cluster
    }

    private func isTimeoutNow(_ message: Message) -> Bool { message.body == .timeoutNow }

    @Test("A follower with the whole log takes over at once, although the others still hear from the leader")
    func immediately() throws {
        var cluster = try cluster()
        let term = cluster[1].term
        #expect(try cluster.transferLeadership(from: 1, to: 3))
        #expect(cluster[3].role == .leader)
        #expect(cluster[3].term == term + 1)
        #expect(cluster[1].role == .follower)
        #expect(cluster[1].leader == NodeID(3))
        #expect(cluster[1].transferTarget == nil)
        #expect(cluster.delivered.first.map(isTimeoutNow) == true)
        let requests = cluster.delivered.filter(\.isVoteRequest)
        #expect(requests.count == 2)
        #expect(requests.allSatisfy { $0.body == .vote(lastIndex: 1, lastTerm: term, isTransfer: true) })
    }

    @Test(
        "A follower that is behind first gets the missing entries, and the leader accepts no new ones in the meantime")
    func catchesUpFirst() throws {
        var cluster = try cluster()
        cluster.isolate(3)
        for value in 1...4 as ClosedRange<UInt8> { _ = try cluster.propose(1, [value]) }
        cluster.heal()
        cluster.forgetDelivered()
        #expect(try cluster.transferLeadership(from: 1, to: 3))
        #expect(try cluster.propose(1, [9]) == .refused(.transferringLeadership))
        // A forwarded proposal is refused, too. Its sender repeats it if it is not committed.
        _ = try cluster.propose(2, [9])
        #expect(cluster[1].lastIndex == 5)
        try cluster.tick(1, 4)
        #expect(cluster[3].role == .leader)
        #expect(cluster.nodes.allSatisfy { $0.lastIndex == 6 && $0.commitIndex == 6 })
        let acknowledged = try #require(
            cluster.delivered.firstIndex { $0.from == NodeID(3) && $0.body == .appendResponse(match: 5) })
        let asked = try #require(cluster.delivered.firstIndex(where: isTimeoutNow))
        #expect(acknowledged < asked)
    }

    @Test("If the target does not answer, the leader accepts proposals again after an election timeout")
    func deadTarget() throws {
        var cluster = try cluster()
        let term = cluster[1].term
        cluster.isolate(3)
        #expect(try cluster.transferLeadership(from: 1, to: 3))
        for tick in 0..<10 {
            #expect(try cluster.propose(1, [1]) == .refused(.transferringLeadership), "after \(tick) ticks")
            #expect(cluster[1].transferTarget == NodeID(3))
            // A second request does not give the target more time.
            #expect(try cluster.transferLeadership(from: 1, to: 3))
            try cluster.tickAll(1)
        }
        #expect(cluster[1].transferTarget == nil)
        #expect(try cluster.propose(1, [1]) == .appended(index: 2, term: term))
        #expect(cluster[1].commitIndex == 2)
    }

    @Test("A lost request to the target is repeated with the next heartbeat")
    func lostRequest() throws {
        var cluster = try cluster()
        cluster.lose = { $0.body == .timeoutNow }
        #expect(try cluster.transferLeadership(from: 1, to: 3))
        #expect(cluster[1].role == .leader)
        cluster.heal()
        try cluster.tick(1, 2)
        #expect(cluster[3].role == .leader)
    }

    @Test("Without a target, the leader chooses the follower that is least behind")
    func bestFollower() throws {
        for lagging in [2, 3] as [UInt32] {
            var cluster = try cluster()
            cluster.isolate(lagging)
            _ = try cluster.propose(1, [1])
            cluster.heal()
            #expect(try cluster.transferLeadership(from: 1))
            #expect(cluster[5 - lagging].role == .leader)
        }
    }

    @Test("Only a leader can transfer leadership, and only to another voter")
    func refused() throws {
        var cluster = try cluster()
        #expect(try !cluster.transferLeadership(from: 2, to: 3))
        #expect(try !cluster.transferLeadership(from: 1, to: 1))
        #expect(try !cluster.transferLeadership(from: 1, to: 4))
        #expect(cluster[1].transferTarget == nil)
        var alone = Cluster(size: 1, RaftNode.Configuration())
        try alone.campaign(1)
        #expect(try !alone.transferLeadership(from: 1))
    }

    @Test("A leader whose disk hangs steps down, and starts no election until the disk works again")
    func hangingDisk() throws {
        var cluster = try cluster()
        cluster.slowDisks = [NodeID(1)]
        _ = try cluster.propose(1, [1])
        // The other disks are a majority. So it would lead forever and apply nothing.
        #expect(cluster[1].commitIndex == 2)
        #expect(cluster[1].appliedIndex == 1)
        cluster[1].stepDown()
        try cluster.settle()
        #expect(cluster[1].role == .follower)
        let leader = try #require(cluster.nodes.first { $0.role == .leader })
        #expect(leader.commitIndex == 3)

        // It hears from no leader. Without the problem with its disk, it would start an election.
        let term = cluster[1].term
        cluster.isolate(1)
        cluster.forgetDelivered()
        for _ in 0..<100 { cluster[1].tick() }
        cluster[1].campaign()
        #expect(cluster[1].role == .follower)
        #expect(cluster[1].term == term)
        cluster.slowDisks = []
        try cluster.tick(1, 2)
        #expect(cluster[1].role == .preCandidate)
    }

    @Test("When a leader steps down, its accepted proposals reach the next leader")
    func proposalsBeforeSteppingDown() throws {
        var cluster = try cluster()
        cluster.slowDisks = [NodeID(1)]
        _ = cluster[1].propose([7])
        cluster[1].stepDown()
        try cluster.settle()
        let leader = try #require(cluster.nodes.first { $0.role == .leader })
        #expect(leader.entries(from: 2).first?.payload == [7])
        #expect(leader.commitIndex == 3)
    }
}
