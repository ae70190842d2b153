import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceSimulator
import Raft
import Testing

@testable import MillraceNodeRuntime

/// When a new cluster is formed, and when it must not be.
struct FormationTests {
    private let all = (1...3).map { NodeID($0) }
    /// Nodes 1, 2 and 3 with the disks 10, 20 and 30.
    private var nodes: [Formation] {
        all.map { formation(of: all, $0, disk: UInt64($0.rawValue) * 10) }
    }

    private func formation(of founders: [NodeID], _ node: NodeID, disk: UInt64) -> Formation {
        Formation(of: founders, own: Member(id: node, disk: disk), at: Address(host: "host-\(node)", port: 7100))
    }

    /// All nodes in `present` send each other a notice.
    private func exchange(_ nodes: inout [Formation], _ present: [Int], at tick: UInt64) {
        // All are on their way before one arrives.
        let notices = present.flatMap { from in
            present.filter { $0 != from }.map { to in (from, to, nodes[from].notice(for: all[to])) }
        }
        for (from, to, notice) in notices { nodes[to].hear(notice, from: all[from], at: tick) }
    }

    @Test("The first node on the list begins the log, once all have heard of each other's empty disks")
    func together() {
        var nodes = nodes
        exchange(&nodes, [0, 1, 2], at: 1)
        // Node 2 has sent its notice before it knew the disk of node 1. That could be an old one.
        #expect(nodes.map { $0.members(at: 1) == nil } == [true, true, true])
        exchange(&nodes, [0, 1, 2], at: 2)
        #expect(
            nodes[0].members(at: 2)?.map(\.member) == [
                Member(id: all[0], disk: 10), Member(id: all[1], disk: 20), Member(id: all[2], disk: 30),
            ])
        #expect(nodes[1].members(at: 2) == nil && nodes[2].members(at: 2) == nil)
    }

    @Test("Two nodes with empty disks beside one with data form nothing, whichever it is", arguments: 0..<3)
    func lostDisks(full: Int) {
        var nodes = nodes
        for tick in 1...1_000 { exchange(&nodes, [0, 1, 2].filter { $0 != full }, at: UInt64(tick)) }
        for node in nodes { #expect(node.members(at: 1_000) == nil) }
        let other = full == 2 ? 0 : 2
        #expect(nodes[other].obstacle(at: 1_000).contains("waits for these nodes to start: \(all[full])."))
    }

    @Test("A notice from before the first node lost its disk does not count, and neither does an old one")
    func stale() {
        var nodes = nodes
        exchange(&nodes, [0, 1, 2], at: 1)
        exchange(&nodes, [0, 1, 2], at: 2)
        // Node 1 has formed the cluster and lost everything. Late notices are still on their way.
        var again = formation(of: all, all[0], disk: 11)
        for other in [1, 2] { again.hear(nodes[other].notice(for: all[0]), from: all[other], at: 3) }
        #expect(again.members(at: 3) == nil)
        #expect(nodes[0].members(at: 2 + Formation.timeout - 1) != nil)
        #expect(nodes[0].members(at: 2 + Formation.timeout) == nil)
    }

    @Test("Different lists form nothing, and the reason names both")
    func differentLists() {
        var first = nodes[0]
        var second = formation(of: [all[0], all[1]], all[1], disk: 20)
        var third = nodes[2]
        for tick in 1...3 as ClosedRange<UInt64> {
            second.hear(first.notice(for: all[1]), from: all[0], at: tick)
            third.hear(first.notice(for: all[2]), from: all[0], at: tick)
            first.hear(second.notice(for: all[0]), from: all[1], at: tick)
            first.hear(third.notice(for: all[0]), from: all[2], at: tick)
        }
        #expect(first.members(at: 3) == nil)
        #expect(
            first.obstacle(at: 3).contains(
                "node 2 expects the nodes 1, 2 to form the cluster, and this node expects 1, 2, 3"))
    }

    @Test("While the cluster may exist already, a node begins no log and sends no notice", arguments: [1, 3])
    func objection(size: Int) throws {
        let now = ClockTime(ns: 0)
        var configuration = NodeConfiguration(
            node: all[0], address: Address(host: "a", port: 1), incarnation: 1, seed: 1,
            genesis: Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters()))
        configuration.founders = Array(all.prefix(size))
        var node = try NodeRuntime(configuration, restored: PersistedState(), store: TableStore(capacity: 16), now: now)
        for reason in ["node 4 has a cluster", nil] {
            node.objectToFormation(reason)
            var sent = 0
            for _ in 0..<2 * Formation.interval {
                node.tick(now: now)
                sent += node.finish(now: now).messages.count
            }
            let (isForming, said) = (node.isForming, node.notReadyReason(now: now))
            #expect((isForming && sent == 0) == (reason != nil))
            if let reason { #expect(said == reason) }
        }
    }

    @Test("A single node forms its cluster at once")
    func alone() {
        #expect(formation(of: [all[0]], all[0], disk: 1).members(at: 0)?.count == 1)
    }
}
