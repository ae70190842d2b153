import MillraceBasics
@testable import MillraceClusterState
import MillraceLimiterCore
import Raft
import TestSupport
import Testing

/// A node that starts from a snapshot behaves like all others from then on.
struct SnapshotTests {
    /// The state after a random log, and the writer, which can continue that log.
    private func play(_ writer: inout CommandWriter, entries: LogIndex) -> ReplicatedState {
        var state = ReplicatedState()
        _ = state.apply(CommandWriter.genesis, at: 1)
        for index in 2...entries { _ = state.apply(writer.command(at: index), at: index) }
        return state
    }

    private func snapshot(seed: UInt64, entries: LogIndex) -> [UInt8] {
        var writer = CommandWriter(seed: seed)
        var state = play(&writer, entries: entries)
        return state.snapshotAfterSwitch()
    }

    @Test(
        "A restored state has the same bytes, and behaves the same from then on",
        arguments: Tier.sample(0..<8))
    func restored(block: Int) throws {
        for seed in (block * 10)..<(block * 10 + 10) {
            let length = LogIndex(20 + 30 * (seed % 10))
            var writer = CommandWriter(seed: UInt64(seed))
            var original = play(&writer, entries: length)
            let bytes = original.snapshotAfterSwitch()
            var copy = try ReplicatedState(snapshot: bytes)
            #expect(copy.snapshot() == bytes, "seed \(seed)")
            for index in (length + 1)...(length + 150) {
                let command = writer.command(at: index)
                let (a, b) = (original.apply(command, at: index), copy.apply(command, at: index))
                #expect(a == b, "seed \(seed), entry \(index)")
                for range in CommandWriter.ranges {
                    let isSame = original[range].queues.all == copy[range].queues.all
                    #expect(isSame && original[range].followed == copy[range].followed, "seed \(seed)")
                    // Every bucket has the same bound on both nodes.
                    for id in CommandWriter.ids where original.bound(of: id, in: range) != copy.bound(of: id, in: range)
                    {
                        Issue.record("seed \(seed), entry \(index): replicas disagree about \(id) in range \(range)")
                        return
                    }
                }
            }
            #expect(original.snapshot() == copy.snapshot(), "seed \(seed)")
        }
    }

    @Test("The random logs reach the cases that they are meant to test")
    func coverage() {
        var (forgotten, released, unowned, ruled) = (0, 0, 0, 0)
        for seed in 0..<40 {
            var writer = CommandWriter(seed: UInt64(seed))
            var state = ReplicatedState()
            _ = state.apply(CommandWriter.genesis, at: 1)
            for index in LogIndex(2)...300 {
                for effect in state.apply(writer.command(at: index), at: index) {
                    if case .released = effect { released += 1 }
                }
            }
            for range in CommandWriter.ranges {
                if state.boundFloors(of: range).contains(where: { $0 != .never }) { forgotten += 1 }
                if state.owner(of: range) == nil { unowned += 1 }
            }
            if !state.rules.isEmpty { ruled += 1 }
        }
        #expect(forgotten > 30 && released > 30 && unowned > 3 && ruled > 10)
    }

    @Test("A snapshot that is too short, too long or of another format is refused")
    func hostile() throws {
        let bytes = snapshot(seed: 4, entries: 120)
        for count in stride(from: 0, to: bytes.count, by: 23) {
            #expect(throws: DecodingFailure.self) { try unreadable(Array(bytes.prefix(count))) }
        }
        #expect(throws: DecodingFailure.self) { try unreadable(bytes + [0]) }
        #expect(
            throws: DecodingFailure("snapshots of format 19 are not known to this version of Millrace: upgrade it")
        ) { try unreadable([19] + bytes.dropFirst()) }
    }

    @Test("Mutated snapshots cause an error at worst")
    func mutated() {
        let (short, long) = ((1...8).map { snapshot(seed: $0, entries: 25) }, snapshot(seed: 5, entries: 200))
        var generator = SplitMix64(seed: 1)
        var taken = 0
        for _ in FuzzRun("snapshots", usually: 600) {
            var bytes = generator.chance(oneIn: 10) ? long : generator.pick(short)
            generator.change(&bytes)
            if (try? unreadable(bytes)) != nil { taken += 1 }
        }
        #expect(taken > FuzzRun.share(of: 10))
    }

    @Test("A state that is newer than its snapshot claims is refused")
    func newerThanClaimed() throws {
        let bytes = snapshot(seed: 5, entries: 200)
        let last = try ReplicatedState(snapshot: bytes).applied
        _ = try ReplicatedState(snapshot: bytes, upTo: last)
        #expect(throws: DecodingFailure("it says that it ends with entry \(last)")) {
            _ = try ReplicatedState(snapshot: bytes, upTo: last - 1)
        }
    }

    private func unreadable(_ bytes: [UInt8]) throws {
        _ = try ReplicatedState(snapshot: bytes)
    }
}
