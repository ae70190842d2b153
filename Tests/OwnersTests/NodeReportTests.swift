import Basics
import ClusterState
import Raft
import Testing
import TestSupport

@testable import Owners

/// The reports of nodes to the leader.
@Suite struct NodeReportTests {
    private func report(_ generator: inout SplitMix64) -> NodeReport {
        NodeReport(
            incarnation: generator.number(), applied: generator.number(), served: generator.number(),
            isDraining: generator.chance(oneIn: 2), newestFormat: generator.chance(oneIn: 2) ? .fixedMembers : .newest,
            address: generator.chance(oneIn: 2) ? nil : Address(host: "node-\(generator.below(100))", port: 7100))
    }

    @Test("A report decodes to itself, and no part of it is taken for one, except for the part that old nodes know")
    func nodeReports() {
        for seed in 0..<200 {
            var generator = SplitMix64(seed: UInt64(seed))
            let report = report(&generator)
            let bytes = report.encoded()
            #expect(bytes.count <= RaftNode.maximumContextBytes)
            #expect(NodeReport(decoding: bytes) == report)
            for count in 0..<bytes.count where count != NodeReport.firstBytes {
                #expect(NodeReport(decoding: Array(bytes.prefix(count))) == nil)
            }
            #expect(NodeReport(decoding: bytes + [0]) == nil)
        }
    }

    @Test("A node of version 0.1 reports 25 bytes, and that means that it knows no newer format")
    func oldReports() throws {
        let old: [UInt8] = [7, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1]
        #expect(old.count == NodeReport.firstBytes)
        let report = try #require(NodeReport(decoding: old))
        #expect(
            report
                == NodeReport(incarnation: 7, applied: 9, served: 3, isDraining: true, newestFormat: .fixedMembers))
        #expect(Array(report.encoded().prefix(25)) == old)
        #expect(NodeReport(decoding: old.dropLast() + [2]) == nil)
    }

    @Test func changedReportsNeverTrap() {
        var (generator, taken) = (SplitMix64(seed: 1), 0)
        let corpus = (0..<50).map { _ in report(&generator).encoded() }
        for _ in FuzzRun("reports to the leader", usually: 2_000) {
            var bytes = generator.pick(corpus)
            generator.change(&bytes)
            guard let report = NodeReport(decoding: bytes) else { continue }
            taken += 1
            if NodeReport(decoding: report.encoded()) != report { Issue.record("\(bytes)") }
        }
        #expect(taken > 100)
    }
}
