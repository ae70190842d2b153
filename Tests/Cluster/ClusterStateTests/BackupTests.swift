import MillraceBasics
import MillraceLimiterCore
import Raft
import Testing

@testable import MillraceClusterState

/// A backup has the rules and what was spent, and begins another cluster.
struct BackupTests {
    private func state() throws -> ReplicatedState {
        var state = ReplicatedState()
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        _ = state.apply(.genesis(genesis), at: 1)
        let rule = try Rule(name: "api", limit: Limit(tokens: 10, per: 1_000_000_000, burst: 20))
        _ = state.apply(.rules([.put(rule)], RequestID(incarnation: 1, number: 1)), at: 2)
        let owner = Assignment(range: RangeID(5), replaces: 0, node: NodeID(1), incarnation: 9)
        _ = state.apply(.assign([owner]), at: 3)
        let cover = Cover(
            range: RangeID(5), epoch: 3, stamp: AxisTime(ns: 10), horizon: AxisTime(ns: 500),
            bounds: [Bound(id: BucketID(high: 4, low: 5), time: AxisTime(ns: 900))])
        _ = state.apply(.covers([cover], RequestID(incarnation: 9, number: 1)), at: 4)
        _ = state.snapshotAfterSwitch()
        return state
    }

    private func file() throws -> [UInt8] { Array(Backup(of: try state().image()).parts.joined()) }

    @Test func theNewClusterHasRulesAndQuotasAndAnotherNumber() throws {
        let member = ClusterMember(node: NodeID(7), address: Address(host: "new", port: 7100))
        let disk = try Backup(decoding: file()).newCluster(99, of: member, disk: 11).disk
        let snapshot = try #require(disk.snapshot)
        #expect(snapshot.index == 4 && disk.hardState.disk == 11)
        #expect(snapshot.members.voters == [Member(id: NodeID(7), disk: 11)])
        let restored = try ReplicatedState(snapshot: snapshot.data)
        #expect(restored.genesis?.cluster == 99 && restored.genesis?.secretHigh == 1)
        #expect(restored.members.all == [member] && restored.format == .newest)
        #expect(restored.rules.map(\.rule.name) == ["api"])
        #expect(restored.bound(of: BucketID(high: 4, low: 5), in: RangeID(5)) == AxisTime(ns: 900))
        #expect(restored.horizon(of: RangeID(5)) == AxisTime(ns: 500))
    }

    @Test(arguments: [1, 5, 31, 1_000])
    func onlyTheWholeFilePassesAsItArrives(step: Int) throws {
        let bytes = try file()
        var check = Backup.Check()
        for start in stride(from: 0, to: bytes.count, by: step) {
            #expect(throws: DecodingFailure.self) { try check.finish() }
            check.add(Array(bytes[start...].prefix(step)))
        }
        try check.finish()
    }

    @Test func aDamagedFileIsRefused() throws {
        let bytes = try file()
        for at in stride(from: 0, to: bytes.count, by: 7) {
            var damaged = bytes
            damaged[at] ^= 1
            #expect(throws: DecodingFailure.self) { try Backup(decoding: damaged) }
        }
        for count in [0, 5, 27, 30, bytes.count - 1] {
            #expect(throws: DecodingFailure.self) { try Backup(decoding: Array(bytes.prefix(count))) }
        }
    }
}
