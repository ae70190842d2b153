import MillraceBasics

/// Keyed randomness: each draw is a hash of (seed, stream, entity, counter).
///
/// So an event in one place does not change the draws in other places. If you remove a fault from a schedule, the run
/// stays the same up to that fault, and similar after it.
package struct Draws: Sendable {
    /// Each kind of random choice has a stream of its own. The entity says where the choice is made: a node, a link, a
    /// load.
    package enum Stream: UInt64, CaseIterable, Sendable {
        case secrets, clock, tick, loss, duplication, delay, lateness, sync, snapshot, crash, process, load, cost, key,
            schedule, tests, disk, priority, forgery, gathering, replacing, members, succession,
            slots, endings, reads, outages, probes, alterations, quotas, wallClocks, moves, journal, callers
    }

    package let seed: UInt64
    /// By stream, then by entity.
    private var counters: [[UInt64]]

    package init(seed: UInt64) {
        self.seed = SplitMix64.mix(seed ^ 0x4D69_6C6C_7261_6365)
        counters = Array(repeating: [], count: Stream.allCases.count)
    }

    package mutating func next(_ stream: Stream, _ entity: Int = 0) -> UInt64 {
        let place = Int(stream.rawValue)
        while counters[place].count <= entity { counters[place].append(0) }
        counters[place][entity] += 1
        let home = SplitMix64.mix(seed &+ (stream.rawValue << 32 | UInt64(entity)) &* 0x9E37_79B9_7F4A_7C15)
        return SplitMix64.mix(home &+ counters[place][entity] &* 0xD1B5_4A32_D192_ED03)
    }

    /// A number in `0..<bound`.
    package mutating func below(_ bound: Int, _ stream: Stream, _ entity: Int = 0) -> Int {
        Int(next(stream, entity).multipliedFullWidth(by: UInt64(bound)).high)
    }

    /// A number in `range`, ends included.
    package mutating func within(_ range: ClosedRange<Int64>, _ stream: Stream, _ entity: Int = 0) -> Int64 {
        let width = UInt64(range.upperBound - range.lowerBound) + 1
        return range.lowerBound + Int64(next(stream, entity).multipliedFullWidth(by: width).high)
    }

    /// True `permille` times in a thousand; a chance of 0 draws nothing.
    package mutating func chance(permille: Int, _ stream: Stream, _ entity: Int = 0) -> Bool {
        permille > 0 && below(1_000, stream, entity) < permille
    }
}
