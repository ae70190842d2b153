import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceSimulator
import Raft
import TestSupport
import Testing

@testable import MillraceNodeRuntime

/// Whom a node talks to while members change.
struct ContactsTests {
    private func member(_ number: UInt32) -> ClusterMember {
        ClusterMember(node: NodeID(number), address: Address(host: "host-\(number)", port: 7100))
    }

    private func numbers(_ contacts: [Contact]) -> [UInt32] { contacts.map(\.node.rawValue).sorted() }

    @Test("A node that cannot leave yet stays connected, and gets ranges again when the change is taken back", .slow)
    func unfinishedRemoval() {
        let cluster = cluster(seed: 13, [])
        // Without node 3, the nodes that stay have no majority. So the change cannot be completed.
        cluster.crash(2)
        cluster.run(for: 2 * second)
        cluster.act(0) { runtime, _ in _ = runtime.change(members: [.remove(NodeID(2))]) }
        cluster.run(for: 32 * second)
        #expect(cluster.view(0).members[NodeID(2)] == nil)
        #expect(cluster.view(0).contacts.contains(Contact(node: NodeID(2), address: cluster.address(of: 1))))
        #expect(cluster.servedCounts == [64, 0])

        let back = ClusterMember(node: NodeID(2), address: cluster.address(of: 1))
        cluster.act(0) { runtime, _ in _ = runtime.change(members: [.add(back)]) }
        #expect(cluster.run(atMost: 10 * second) { $0.servedCounts == [32, 32] })
    }

    @Test("Nodes that are to leave keep their ranges while those that stay are down")
    func noHeir() {
        let cluster = cluster(seed: 14, [])
        cluster.crash(2)
        cluster.run(for: 2 * second)
        cluster.act(0) { runtime, _ in _ = runtime.change(members: [.remove(NodeID(1)), .remove(NodeID(2))]) }
        cluster.run(for: 2 * second)
        #expect(cluster.view(0).members.all.map(\.node) == [NodeID(3)])
        #expect(cluster.isServedOnce)
    }

    @Test("A node that starts from a snapshot dials the addresses in it, without a leader")
    func addressesOfSnapshot() throws {
        let cluster = cluster(seed: 15, []) { $0.conditions.compactAfterEntries = 6 }
        cluster.run(for: second)
        var restored = cluster.nodes[0].disk.durable
        restored.entries = []
        restored.hardState.commit = try #require(restored.snapshot).index
        let now = ClockTime(ns: 0)
        let configuration = cluster.nodes[0].process!.runtime.configuration
        var node = try NodeRuntime(configuration, restored: restored, store: TableStore(capacity: 16), now: now)
        let peers = node.finish(now: now).peers
        #expect(peers?.map(\.address) == [cluster.address(of: 1), cluster.address(of: 2)])
    }

    @Test("A node with an emptied disk is not ready until it votes, even while a new member is missing")
    func emptiedDisk() {
        let cluster = cluster(seed: 16, nodes: 4, [])
        let missing = member(4)
        cluster.crash(3)
        cluster.run(for: second)
        cluster.act(0) { runtime, _ in _ = runtime.change(members: [.remove(missing.node)]) }
        cluster.run(for: 2 * second)
        cluster.act(0) { runtime, _ in _ = runtime.change(members: [.add(missing)]) }
        cluster.run(for: second)
        cluster.crash(2)
        cluster.replaceDisk(2)
        cluster.start(2)
        let becameReady = cluster.run(atMost: 5 * second) {
            $0.nodes[2].process!.runtime.notReadyReason(now: ClockTime(ns: 0)) == nil
                && $0.view(2).members[missing.node] != nil
        }
        #expect(becameReady)
        let (view, disk) = (cluster.view(2), cluster.nodes[2].process!.runtime.disk)
        #expect(view.membership.voters.contains { $0.disk == disk } && !view.membership.isJoint)
        #expect(view.membership.learners == [missing.node])
    }

    @Test("A leader that is not on the list is a contact, until it has not been needed for a while")
    func unlistedLeader() {
        var contacts = Contacts()
        contacts.update(ClusterMembers([member(1)]), needed: [NodeID(1), NodeID(9)], at: 0)
        #expect(contacts.all.last == Contact(node: NodeID(9)))
        _ = contacts.expire(needed: [NodeID(9)], at: 10_000)
        _ = contacts.expire(needed: [], at: 10_000 + Contacts.farewell - 1)
        #expect(numbers(contacts.all) == [1, 9])
        _ = contacts.expire(needed: [], at: 10_000 + Contacts.farewell)
        #expect(numbers(contacts.all) == [1])
    }

    @Test("Of too many former members, the oldest that is not needed is forgotten")
    func limit() {
        var contacts = Contacts()
        let full = UInt32(Contacts.maximumFormer) + 2
        for number in 1...full { contacts.update(ClusterMembers([member(number)]), needed: [NodeID(1)], at: 0) }
        #expect(numbers(contacts.all) == Array(1...full))
        contacts.update(ClusterMembers([member(full + 1)]), needed: [NodeID(1)], at: 0)
        #expect(numbers(contacts.all) == [1] + Array(3...full + 1))
    }
}
