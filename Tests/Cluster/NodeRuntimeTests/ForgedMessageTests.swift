import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Raft
import Testing

/// Things that a single faulty node cannot do to the others.
@Suite struct ForgedMessageTests {
    private func refusal(_ cluster: SimulatedCluster, _ message: Message, from peer: UInt32) -> PeerViolation? {
        cluster.act(Int(message.to.rawValue) - 1) { runtime, now in
            do throws(PeerViolation) {
                try runtime.receive(.raft(message), from: NodeID(peer), now: now)
                return nil
            } catch {
                return error
            }
        }
    }

    /// Otherwise one connection could vote in the name of a majority.
    @Test func aNodeSpeaksOnlyForItself() throws {
        let cluster = cluster(seed: 71, [])
        let leader = NodeID(UInt32(cluster.leader! + 1))
        let others = (1...3 as ClosedRange<UInt32>).filter { $0 != leader.rawValue }
        let term = cluster.nodes[cluster.leader!].process!.vitals.term
        let answer = Message(from: NodeID(others[0]), to: leader, term: term, body: .appendResponse(match: 1))
        #expect(refusal(cluster, answer, from: others[0]) == nil)
        #expect(refusal(cluster, answer, from: others[1])?.code == .misaddressed)
    }

    /// Once an entry is committed, every node must be able to read it.
    @Test func anEntryThatCannotBeReadIsNotProposed() throws {
        let cluster = cluster(seed: 72, [])
        let leader = NodeID(UInt32(cluster.leader! + 1))
        let other = (1...3 as ClosedRange<UInt32>).first { $0 != leader.rawValue }!
        let term = cluster.nodes[cluster.leader!].process!.vitals.term
        let cover = Cover(
            range: RangeID(0), epoch: 1, stamp: AxisTime(ns: .max), horizon: AxisTime(ns: .max), bounds: [])
        for payload in [
            [Format.newest.rawValue, 2, 3], Command.covers([cover], RequestID(incarnation: 1, number: 1)).encoded(),
        ] {
            let message = Message(from: NodeID(other), to: leader, term: term, body: .forward(payload: payload))
            #expect(refusal(cluster, message, from: other)?.code == .malformed)
        }
        cluster.run(for: second)
        #expect(cluster.failures.isEmpty)
    }

    /// The disk hangs, so nothing is written or applied.
    @Test func aNodeWhoseLogStandsStillIsNotReady() throws {
        var configuration = NodeConfiguration(
            node: NodeID(1), address: Address(host: "a", port: 1), incarnation: 1, seed: 1,
            genesis: Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters()))
        configuration.founders = [NodeID(1)]
        configuration.raft.usesPreVote = false
        var node = try NodeRuntime(
            configuration, restored: PersistedState(), store: TableStore(capacity: 16), now: ClockTime(ns: 0))
        var writes: [UInt64] = []
        func run(ticks: Int, _ node: inout NodeRuntime<TableStore>) {
            for tick in 1...ticks {
                node.tick(now: ClockTime(ns: Int64(tick) * 10 * millisecond))
                writes += node.finish(now: ClockTime(ns: Int64(tick) * 10 * millisecond)).writes.map(\.number)
            }
        }
        run(ticks: 60, &node)
        #expect(!writes.isEmpty, "it stands for election and writes its vote")
        run(ticks: 110, &node)
        let stalled = node.notReadyReason(now: ClockTime(ns: 2 * second))
        #expect(stalled?.contains("disk") == true)
        node.written(writes.last!, now: ClockTime(ns: 2 * second))
        run(ticks: 1, &node)
        let written = node.notReadyReason(now: ClockTime(ns: 2 * second))
        #expect(written?.contains("disk") == false)
    }
}
