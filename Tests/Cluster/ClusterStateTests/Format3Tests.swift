import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import TestSupport
import Testing

/// The layout of the entries and snapshots of release d699631, written out. `OldFolderTests` opens its real files.
struct Format3Tests {
    private static let hour: Int64 = 3_600_000_000_000
    private let request = RequestID(incarnation: 7, number: 8)
    private let bucket = BucketID(high: 0x1122_3344_5566_7788, low: 0x99AA_BBCC_DDEE_FF1E)

    // MARK: Bytes

    private func bytes(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        write(&writer)
        return writer.bytes
    }

    private func limit(burst: Int64) -> [UInt8] { bytes { for number in [1, Self.hour, burst] { $0.write(number) } } }

    private func rule(_ name: String, burst: Int64) -> [UInt8] {
        bytes { writer in
            writer.write(name)
            writer.write(raw: limit(burst: burst))
            writer.write(Int64(0))  // It does not wait.
            writer.write(raw: [1, 1, 1, 20])  // share, exact, shadow, 20 % reserved
            writer.write(UInt32(1))  // overrides
            writer.write("key")
            writer.write(raw: limit(burst: 9))
        }
    }

    private func put(_ name: String, burst: Int64 = 5) -> [UInt8] { [0] + rule(name, burst: burst) }

    private func delete(_ name: String) -> [UInt8] { [1] + bytes { $0.write(name) } }

    private func rules(_ changes: [UInt8]...) -> [UInt8] {
        bytes { writer in
            writer.write(raw: [3, 2])
            writer.write(request.incarnation)
            writer.write(request.number)
            writer.write(each: changes) { $0.write(raw: $1) }
        }
    }

    private var genesis: [UInt8] {
        bytes { writer in
            for number in [1, 2, 3] as [UInt64] { writer.write(number) }  // secret and cluster
            for number in [500_000, 750_000_000, 10_000_000_000, 250_000_000, 10] as [Int64] { writer.write(number) }
            for number in [65_536, 65_536] as [UInt32] { writer.write(number) }
        }
    }

    /// Node 2 gets range 5 and covers a bucket. `again` is deleted and added again, and `changed` gets a new burst.
    private var log: [[UInt8]] {
        let assign = bytes { writer in
            writer.write(raw: [3, 3, 1, 0, 0, 0, 5])
            writer.write(UInt64(0))
            writer.write(UInt32(2))
            writer.write(UInt64(77))
        }
        let cover = bytes { writer in
            writer.write(raw: [3, 4])
            for number in [77, 1] as [UInt64] { writer.write(number) }
            writer.write(raw: [1, 0, 0, 0, 5])
            // The epoch, the stamp and the horizon.
            for number in [2, 5_000_000_000, 5_750_000_000] as [Int64] { writer.write(number) }
            writer.write(UInt32(1))
            for number in [bucket.high, bucket.low, 45_000_000_000] { writer.write(number) }
        }
        return [
            [3, 1] + genesis, assign, cover, rules(put("changed"), put("again"), put("deleted")),
            rules(delete("again")), rules(put("again")), rules(put("changed", burst: 6)), rules(delete("deleted")),
        ]
    }

    /// The state after ``log``.
    private var snapshot: [UInt8] {
        bytes { writer in
            writer.write(UInt8(4))
            writer.write(UInt64(8))  // the last entry that was applied
            writer.write(raw: [1] + genesis)
            writer.write(UInt32(2))  // rules
            writer.write(UInt64(6))
            writer.write(raw: rule("again", burst: 5))
            writer.write(UInt32(0))  // earlier versions
            writer.write(UInt64(7))
            writer.write(raw: rule("changed", burst: 6))
            writer.write(UInt32(1))
            writer.write(UInt64(4))
            writer.write(raw: limit(burst: 5))
            writer.write(UInt32(1))
            writer.write("key")
            writer.write(raw: limit(burst: 9))
            for range in 0..<64 { write(rangeIsOwned: range == 5, to: &writer) }
        }
    }

    private func write(rangeIsOwned isOwned: Bool, to writer: inout ByteWriter) {
        let never: Int64 = -(1 << 62)
        writer.write(UInt64(isOwned ? 2 : 0))  // epoch
        writer.write(UInt32(isOwned ? 2 : 0))  // owner
        writer.write(UInt64(isOwned ? 77 : 0))
        writer.write(never)  // floor
        writer.write(Int64(isOwned ? 5_000_000_000 : 0))  // stamp
        writer.write(isOwned ? 5_750_000_000 : never)  // horizon
        writer.write(UInt64(0))  // floors of forgotten bounds
        writer.write(UInt32(isOwned ? 1 : 0))  // bounds
        if isOwned { for number in [bucket.high, bucket.low, 45_000_000_000] { writer.write(number) } }
        for _ in 0..<3 { writer.write(UInt32(0)) }  // no release
        writer.write(UInt64(0))
    }

    private func replayed() throws -> ReplicatedState {
        var state = ReplicatedState()
        for entry in log { _ = state.apply(try Command(decoding: entry), at: state.applied + 1) }
        return state
    }

    // MARK: Tests

    @Test("A snapshot keeps its rules, owners and bounds, and continues in the first format")
    func restored() throws {
        let state = try ReplicatedState(snapshot: snapshot)
        let expected = try Rule(
            name: "again", limit: Limit(tokens: 1, per: Self.hour, burst: 5), onIsolation: .share, exact: true,
            shadow: true
        ).reserving(percentForCritical: 20).overriding([
            Rule.Override(key: "key", limit: Limit(tokens: 1, per: Self.hour, burst: 9))
        ])
        let (rules, range) = (state.rules, RangeID(5))
        #expect(rules.map(\.rule.name) == ["again", "changed"] && rules.first?.rule == expected)
        #expect(state.format == .fixedMembers && state.applied == 8 && state.genesis?.cluster == 3)
        #expect(state.owner(of: range) == NodeProcessID(node: NodeID(2), incarnation: 77))
        #expect(state.bound(of: bucket, in: range) == AxisTime(ns: 45_000_000_000))
    }

    @Test("A rule that was deleted and added again keeps the new version, to which its bounds belong")
    func versions() throws {
        let rules = try replayed().rules
        #expect(rules.map(\.version) == [6, 7])
        #expect(rules.map { $0.previous.map(\.version) } == [[], [4]])
    }

    @Test("A node that replays the entries has the same state as one that starts from the snapshot")
    func agreement() throws {
        var fromLog = try replayed()
        var fromSnapshot = try ReplicatedState(snapshot: snapshot)
        let bytes = [fromLog.snapshotAfterSwitch(), fromSnapshot.snapshotAfterSwitch()]
        #expect(bytes[0] == bytes[1])
    }

    @Test("The rules can be rolled back to the upgrade, but no further")
    func rollBack() throws {
        var state = try replayed()
        _ = state.apply(.rules([.delete("again")], request), at: 9)
        let tooFar = state.apply(.rules([.rollBack(to: 6, prefix: "")], request), at: 10)
        let refusal = "the rules of version 6 are forgotten: the oldest version that can come back is 7"
        #expect(tooFar == [.done(request, refusal: refusal)])
        _ = state.apply(.rules([.rollBack(to: 7, prefix: "")], request), at: 11)
        #expect(state.rules.map(\.version) == [6, 7])
    }

    @Test("An entry changes nothing if one of its changes is refused, or if the log has a later format")
    func refused() throws {
        var state = try replayed()
        let unknown = state.apply(try Command(decoding: rules(put("new"), delete("none"))), at: 9)
        #expect(unknown == [.done(request, refusal: "there is no rule 'none'")])
        _ = state.apply(.upgrade(to: .newest), at: 10)
        let late = state.apply(try Command(decoding: rules(put("new"))), at: 11)
        #expect(late == [.done(request, refusal: "the log has left format 3")])
        #expect(state.rules.map(\.rule.name) == ["again", "changed"])
    }

    @Test("Rule changes of later formats are refused")
    func later() {
        let rollBack = [2] + [UInt8](repeating: 0, count: 12)
        #expect(throws: DecodingFailure("a rule change that format 3 does not have")) {
            try Command(decoding: rules(rollBack))
        }
    }

    @Test("Entries and snapshots that are too short or too long are refused")
    func truncation() {
        for entry in log {
            for bad in entry.indices.map({ Array(entry.prefix($0)) }) + [entry + [0]] {
                #expect(throws: DecodingFailure.self, "\(bad)") { try Command(decoding: bad) }
            }
        }
        let whole = snapshot
        for bad in stride(from: 1, to: whole.count, by: 37).map({ Array(whole.prefix($0)) }) + [whole + [0]] {
            #expect(throws: DecodingFailure.self, "\(bad.count) bytes") { _ = try ReplicatedState(snapshot: bad) }
        }
    }

    @Test("Mutated entries and snapshots cause an error at worst; what is read can be written and read again")
    func mutated() throws {
        let (entries, whole) = (log, snapshot)
        var taken = 0
        for seed in FuzzRun("format 3", usually: 1_000) {
            var generator = SplitMix64(seed: UInt64(seed))
            var (entry, bytes) = (generator.pick(entries), whole)
            generator.change(&entry)
            generator.change(&bytes)
            if (try? Command(decoding: entry)) != nil { taken += 1 }
            guard var state = try? ReplicatedState(snapshot: bytes), state.applied < .max else { continue }
            let written = state.snapshotAfterSwitch()
            let again = try ReplicatedState(snapshot: written).snapshot()
            #expect(again == written, "seed \(seed)")
        }
        #expect(taken > 3)
    }
}
