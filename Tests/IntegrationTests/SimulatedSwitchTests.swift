import Foundation
import MillraceBasics
import MillraceLimiterCore
import Raft
import TestSupport
import Testing
import WriteAheadLog

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

extension SystemTests {
    /// Simulated nodes start on the folders of each release, and crash around the switch of the log's format.
    struct SimulatedSwitchTests {
        private static let millisecond: Int64 = 1_000_000

        @Test(arguments: ["d699631", "46e70e1", "0cf80fe", "3c58bd2", "bdaaa6d9", "5355d903"])
        func allUsageSurvivesAndTheReplicasAgree(release: String) throws {
            let disks: [PersistedState] = try read("\(release)-snapshot-killed")
            for seed in FuzzRun("switches of \(release)", usually: 4) {
                let cluster: SimulatedCluster = start(on: disks, seed: UInt64(seed))
                // Each node stays dead in turn, and then none.
                let running: [Int] = (0..<3).filter { $0 != seed % 4 }
                for node in running { cluster.start(node) }
                crashAroundTheSwitch(running, of: cluster)
                cluster.run(for: 3_000 * Self.millisecond)
                expectUsage(at: running.last!, of: cluster, hasQuotas: !["d699631", "46e70e1"].contains(release))

                for node in 0..<3 where !running.contains(node) { cluster.start(node) }
                cluster.run(for: 12_000 * Self.millisecond)
                var digests: [NodeID: [StateDigest]] = [:]
                for case (_, let node, .digested(let digest)) in cluster.events {
                    digests[NodeID(UInt32(node + 1)), default: []].append(digest)
                }
                #expect(ReplicaComparison(of: digests)?.equal.count == 3, "seed \(seed): \(digests)")
                #expect(cluster.failures == [], "seed \(seed)")
            }
        }

        private func read(_ archive: String) throws -> [PersistedState] {
            let folder = FileManager.default.temporaryDirectory.appending(path: "millrace-\(UUID())")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let file: String = Repository.file("Tests/Fixtures/\(archive).tar.gz").path
            try #require(try Binary.run(program: "/bin/tar", ["-xzf", file, "-C", folder.path], within: 180).code == 0)
            return try (1...3).map { node in
                let disk = try FileDisk(path: folder.appending(path: "data-\(node)").path, onlyReads: true)
                defer { disk.close() }
                return try #require(try LogInspection(disk).state)
            }
        }

        private func start(on disks: [PersistedState], seed: UInt64) -> SimulatedCluster {
            let cluster = SimulatedCluster(seed: seed)
            for node in 0..<3 {
                cluster.crash(node, parts: 0)
                cluster.replaceDisk(node, with: SimulatedDisk(holding: disks[node]))
            }
            cluster.scriptAnswers = ScriptAnswers()
            return cluster
        }

        /// Crashes some nodes when the leader has appended something, when one has switched, and when one has taken the
        /// snapshot after that.
        private func crashAroundTheSwitch(_ running: [Int], of cluster: SimulatedCluster) {
            func reach(_ moment: (borrowing NodeRuntime<TableStore>) -> Bool) {
                let isReached: Bool = cluster.run(atMost: 10_000 * Self.millisecond) { cluster in
                    cluster.living.contains { moment(cluster.nodes[$0].process!.runtime) }
                }
                #expect(isReached, "seed \(cluster.seed)")
                cluster.run(for: cluster.draws.within(0...2 * Self.millisecond, .crash, 0))
                for node in running where cluster.draws.chance(permille: 600, .crash, node) {
                    cluster.crash(node, restartingAfter: cluster.draws.within(0...300 * Self.millisecond, .crash, node))
                }
            }
            reach { $0.role == .leader }
            reach { runtime in
                let last: [UInt8]? = runtime.entry(at: runtime.lastIndex)?.payload
                return last == [15, 7, 15] || runtime.directory != nil
            }
            reach { $0.directory != nil }
            reach { $0.served != 0 }
        }

        private func expectUsage(at node: Int, of cluster: SimulatedCluster, hasQuotas: Bool) {
            func take(_ cost: Int64, _ rule: String, _ key: String) -> Decision? {
                guard let bucket = cluster.bucket(node, rule: rule, key: key) else { return nil }
                return cluster.answers(to: [Call(taking: cost, from: bucket, key: Array(key.utf8))], at: node)[0]
                    .decision
            }
            for phase in ["early", "late"] {
                for rule in ["plain", "changed", "again", "exact", "override"] {
                    #expect(take(1, "\(phase)-\(rule)", "spent")?.outcome == .limited, "seed \(cluster.seed): \(rule)")
                }
                #expect(take(1, "\(phase)-plain", "fresh")?.outcome == .allowed, "seed \(cluster.seed)")
                guard hasQuotas else { continue }
                let outcomes = [8, 7].map { take($0, "\(phase)-quota", "part")?.outcome }
                #expect(outcomes == [.limited, .allowed], "seed \(cluster.seed)")
            }
        }
    }
}
