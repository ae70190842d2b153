import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Testing

/// The layout of a snapshot in version 0.1, written out. Nodes of that version are upgraded with such files on their
/// disks.
struct OldSnapshotTests {
    private let bucket = BucketID(high: 0x1122_3344_5566_7788, low: 0x99AA_BBCC_DDEE_FF1E)

    private var bytes: [UInt8] {
        var writer = ByteWriter()
        func rule(_ name: String, tokens: Int64, per period: Int64, burst: Int64) {
            writer.write(name)
            for number in [tokens, period, burst, 0] { writer.write(number) }  // The last one: it does not wait.
            writer.write(raw: [0, 0, 0, 0])  // deny, not exact, no shadow, nothing reserved
            writer.write(UInt32(0))  // overrides
        }
        writer.write(UInt8(6))
        writer.write(UInt64(5))  // the last entry that was applied
        writer.write(true)
        for number in [1, 2, 3] as [UInt64] { writer.write(number) }  // secret and cluster
        for number in [500_000, 750_000_000, 10_000_000_000, 250_000_000, 10] as [Int64] { writer.write(number) }
        for number in [65_536, 65_536] as [UInt32] { writer.write(number) }
        writer.write(UInt32(1))  // rules
        writer.write(UInt64(2))
        rule("kept", tokens: 100, per: 1_000_000_000, burst: 50)
        writer.write(UInt32(0))  // earlier versions
        writer.write(UInt32(0))  // deleted rules
        writer.write(UInt64(0))  // forgotten history
        writer.write(UInt32(1))
        writer.write(UInt64(2))
        writer.write("kept")
        writer.write("ann")
        writer.write(Int64(1_760_000_000_000))
        writer.write(true)
        rule("kept", tokens: 10, per: 1_000_000_000, burst: 5)
        let never: Int64 = -(1 << 62)
        for range in 0..<64 {
            let isOwned = range == 5
            writer.write(UInt64(isOwned ? 3 : 0))  // epoch
            writer.write(UInt32(isOwned ? 2 : 0))  // owner
            writer.write(UInt64(isOwned ? 77 : 0))
            writer.write(never)  // floor
            writer.write(Int64(isOwned ? 5_000_000_000 : 0))  // stamp
            writer.write(isOwned ? 5_750_000_000 : never)  // horizon
            writer.write(UInt64(0))  // floors of forgotten bounds
            writer.write(UInt32(isOwned ? 1 : 0))  // bounds
            if isOwned {
                writer.write(bucket.high)
                writer.write(bucket.low)
                writer.write(Int64(45_000_000_000))
            }
            for _ in 0..<3 { writer.write(UInt32(0)) }  // no release
            writer.write(UInt64(0))
        }
        return writer.bytes
    }

    @Test("A snapshot of version 0.1 keeps its rules, owners and bounds")
    func restored() throws {
        let state = try ReplicatedState(snapshot: bytes)
        #expect(state.format == .fixedMembers && state.members.all.isEmpty && state.applied == 5)
        #expect(state.genesis?.cluster == 3 && state.genesis?.parameters == ClusterParameters())
        #expect(state.rules.map(\.rule.name) == ["kept"] && state.rules.first?.rule.limit.burst == 50)
        #expect(state.ruleChanges.count == 1)
        let range = RangeID(5)
        #expect(
            state.owner(of: range) == NodeProcessID(node: NodeID(2), incarnation: 77) && state.epoch(of: range) == 3)
        #expect(state.bound(of: bucket, in: range) == AxisTime(ns: 45_000_000_000))
    }
}
