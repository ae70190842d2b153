import Raft
import Testing

/// Group commit: entries that only their proposers wait for.
struct BatchingTests {
    /// A leader whose followers have all its entries.
    private func leader() throws -> RaftNode {
        var cluster = Cluster(size: 3)
        try cluster.campaign(1)
        return cluster[1]
    }

    private func propose(at node: inout RaftNode, by proposer: UInt32 = 1) {
        _ = node.propose([7])
        node.batchLastEntry(of: NodeID(proposer))
    }

    @Test("A lone entry leaves at once, and those behind it leave together when it is committed")
    func rounds() throws {
        var node = try leader()
        propose(at: &node)
        #expect(node.drain().map(\.entries.count) == [1, 1])
        for _ in 0..<3 {
            propose(at: &node)
            #expect(node.drain().isEmpty)
        }
        #expect(node.durableIndex == 2)
        try node.hear(2, node.term, .appendResponse(match: 2))
        #expect(node.drain().map(\.entries.count) == [3, 3])
        #expect(node.durableIndex == 5)
    }

    @Test("Messages and the write can leave before the committed entries are applied")
    func outgoingFirst() throws {
        var node = try leader()
        _ = node.propose([7, 7, 7])
        _ = node.drain()
        try node.hear(2, node.term, .appendResponse(match: 2))
        _ = node.propose([8])
        #expect(node.bytesToApply == 3)
        let (messages, write) = node.takeOutgoing()
        #expect(messages.flatMap(\.entries).map(\.payload) == [[8], [8]] && write?.entries.map(\.index) == [3])
        let rest = try node.nextReady()
        #expect(rest.messages.isEmpty && rest.write == nil && rest.committed.map(\.payload) == [[7, 7, 7]])
        #expect(node.bytesToApply == 0)
    }

    @Test("A tick or any other entry ends the wait", arguments: [true, false])
    func release(isTick: Bool) throws {
        var node = try leader()
        propose(at: &node)
        _ = node.drain()
        propose(at: &node)
        if isTick { node.tick() } else { _ = node.propose([8]) }
        #expect(node.drain().map(\.entries.count).filter { $0 > 0 } == (isTick ? [1, 1] : [2, 2]))
        #expect(node.durableIndex == node.lastIndex)
    }

    @Test("The proposer hears of the commit at once, and the other follower with the next tick")
    func notices() throws {
        func told(_ messages: [Message]) -> [NodeID] {
            messages.compactMap { if case .append(_, _, 2, _) = $0.body { $0.to } else { nil } }
        }
        var node = try leader()
        propose(at: &node, by: 3)
        _ = node.drain()
        try node.hear(2, node.term, .appendResponse(match: 2))
        #expect(told(node.drain()) == [NodeID(3)])
        node.tick()
        #expect(told(node.drain()) == [NodeID(2)])
    }
}
