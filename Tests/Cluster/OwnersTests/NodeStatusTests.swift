import MillraceBasics
import MillraceClusterState
import Raft
import TestSupport
import Testing

@testable import MillraceOwners

/// The status that each node sends to the leader.
@Suite struct NodeStatusTests {
    private func status(_ generator: inout SplitMix64) -> NodeStatus {
        NodeStatus(
            incarnation: generator.number(), applied: generator.number(), served: generator.number(),
            isDraining: generator.chance(oneIn: 2), newestFormat: generator.chance(oneIn: 2) ? .fixedMembers : .newest,
            address: generator.chance(oneIn: 2) ? nil : Address(host: "node-\(generator.below(100))", port: 7100))
    }

    @Test(
        "A status decodes to itself, and no part of it is taken for one, unless it ends after the address or the misses"
    )
    func nodeReports() {
        for seed in 0..<200 {
            var generator = SplitMix64(seed: UInt64(seed))
            let status = status(&generator)
            let bytes = status.encoded()
            #expect(bytes.count <= RaftNode.maximumContextBytes)
            #expect(NodeStatus(decoding: bytes) == status)
            for count in 0..<bytes.count where ![9, 5].contains(bytes.count - count) {
                #expect(NodeStatus(decoding: Array(bytes.prefix(count))) == nil)
            }
            #expect(NodeStatus(decoding: bytes + [0]) == nil)
        }
    }

    @Test("A status begins as earlier releases expect it")
    func layout() {
        let start: [UInt8] = [7, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1]
        #expect(NodeStatus(incarnation: 7, applied: 9, served: 3, isDraining: true).encoded().starts(with: start))
    }

    @Test func changedReportsNeverTrap() {
        var (generator, taken) = (SplitMix64(seed: 1), 0)
        let corpus = (0..<50).map { _ in status(&generator).encoded() }
        for _ in FuzzRun("statuses of nodes", usually: 2_000) {
            var bytes = generator.pick(corpus)
            generator.change(&bytes)
            guard let status = NodeStatus(decoding: bytes) else { continue }
            taken += 1
            if NodeStatus(decoding: status.encoded()) != status { Issue.record("\(bytes)") }
        }
        #expect(taken > FuzzRun.share(of: 100))
    }
}
