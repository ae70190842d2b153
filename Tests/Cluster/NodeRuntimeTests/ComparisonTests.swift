import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceClusterState
@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// Replicas compare their states at entries that the leader names.
struct ComparisonTests {
    /// What the nodes would tell each other: the last two digests of each.
    private func comparison(in cluster: SimulatedCluster) -> ReplicaComparison? {
        var digests: [NodeID: [StateDigest]] = [:]
        for case (_, let node, .digested(let digest)) in cluster.events {
            digests[NodeID(UInt32(node + 1)), default: []].append(digest)
        }
        return ReplicaComparison(of: digests.mapValues { $0.suffix(2) })
    }

    private func nodes(_ numbers: UInt32...) -> [NodeID] { numbers.map { NodeID($0) } }

    /// Node 2 keeps a precedent across a change of its rule. Its answers stay right, but it misses a notice.
    @Test(arguments: [false, true]) func aWrongPrecedentAtOneNodeIsFound(isPlanted: Bool) throws {
        let rule = try Rule(name: "r", limit: .unlimited).with(quotas: [Quota(tokens: 100, per: .calendar(.month))])
        let script = Script([rule])
        for _ in 0..<2 { script.take(10) }
        script.cluster.run(for: second)
        let process = script.cluster.nodes[1].process!
        let stale: Precedents = process.runtime.replica.state.accounts.precedents
        script.cluster.change(script.cluster.leader!, [.put(try rule.keeping(Bookkeeping(notifyAt: [50])))])
        script.cluster.run(for: second)
        if isPlanted { process.runtime.falsifyState { $0.accounts.precedents = stale } }
        #expect(script.take(40).isAllowed)
        script.cluster.run(for: 11 * second)
        let found: ReplicaComparison = try #require(comparison(in: script.cluster))
        #expect([found.equal, found.different] == (isPlanted ? [nodes(1, 3), nodes(2)] : [nodes(1, 2, 3), []]))
    }

    @Test func aNodeThatHasStartedIsComparedSoon() throws {
        let cluster: SimulatedCluster = cluster(seed: 2, [])
        cluster.run(for: 11 * second)
        let first: ReplicaComparison = try #require(comparison(in: cluster))
        cluster.crash(cluster.living.first { $0 != cluster.leader }!, restartingAfter: second)
        cluster.run(for: 13 * second)
        let next: ReplicaComparison = try #require(comparison(in: cluster))
        #expect(next.entry > first.entry && next.equal == nodes(1, 2, 3))
    }

    @Test func theLeaderNamesAnEntryEveryHalfHourAndRepeatsOneThatIsLost() {
        var schedule = ComparisonSchedule(NodeConfiguration.Timing())
        var named: [UInt64] = []
        for tick in stride(from: 0, to: 400_000 as UInt64, by: 50) where schedule.isDue(among: [7, 8], at: tick) {
            named.append(tick / 100)
            if named.count != 2 { schedule.applied(at: tick) }
        }
        #expect(named == [10, 1_810, 1_820, 3_620])
    }

    /// Each list has one node's checksums at the entries 1 and 2; 0 for none.
    @Test(
        arguments: [
            ([[5, 6], [5, 6], [5, 6]], 2, []), ([[5, 6], [5, 7], [5, 6]], 2, [2]),
            // The wrong node has not reported on the later entry yet, or only one other has.
            ([[5, 6], [4, 0], [5, 6]], 1, [2]), ([[5, 6], [4, 7], [5, 0]], 1, [2]),
            // It was repaired, and its new process has no digest yet.
            ([[5, 6], [0, 0], [5, 6]], 2, []),
            ([[0, 6], [0, 7], [0, 0]], 2, [1, 2]), ([[0, 6], [0, 7], [0, 8]], 2, [1, 2, 3]),
        ] as [([[UInt64]], UInt64, [UInt32])])
    func theMajorityNamesTheWrongNode(checksums: [[UInt64]], entry: UInt64, different: [UInt32]) {
        let digests: [[StateDigest]] = checksums.map { own in
            zip(1..., own).map(StateDigest.init).filter { $0.checksum != 0 }
        }
        let found = ReplicaComparison(of: Dictionary(uniqueKeysWithValues: zip(nodes(1, 2, 3), digests)))
        #expect(found?.entry == entry && found?.different.map(\.rawValue) == different)
    }
}
