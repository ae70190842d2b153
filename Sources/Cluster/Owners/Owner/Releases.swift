import MillraceClusterState
import MillraceLimiterCore

/// The ranges that an owner is releasing, with the chunks to repeat until the log has them.
struct Releases {
    private var inFlight: [RangeID: (chunks: [ReleaseChunk], proposedAt: ClockTime)] = [:]
    /// Until this time, ranges with turns are not released.
    private var keepsTurnsUntil: ClockTime = .distantPast

    /// No further release begins while those in flight have this many buckets. Releasing all full ranges at once would
    /// stall the node for seconds, and none of them would serve meanwhile.
    static let maximumBuckets: Int = 65_536
    /// How long a stopping node waits for the repeats of calls whose turns it has given up, in nanoseconds.
    private static let repeatTime: Int64 = 500_000_000

    /// The ranges, one bit each.
    var ranges: UInt64 { inFlight.isEmpty ? 0 : inFlight.keys.reduce(0) { $0 | $1.bit } }

    /// Whether another release may begin.
    func mayBegin(hasTurns: Bool, now: ClockTime) -> Bool {
        inFlight.values.flatMap(\.chunks).reduce(0) { $0 + $1.tats.count } < Releases.maximumBuckets
            && (now >= keepsTurnsUntil || !hasTurns)
    }

    mutating func expectRepeats(now: ClockTime) {
        if keepsTurnsUntil == .distantPast { keepsTurnsUntil = now + Releases.repeatTime }
    }

    mutating func begin(_ chunks: [ReleaseChunk], of range: RangeID, now: ClockTime) {
        precondition(inFlight[range] == nil, "range \(range) is released twice")
        inFlight[range] = (chunks, now)
    }

    mutating func end(_ range: RangeID) { inFlight[range] = nil }

    /// Makes all releases due for a repeat with the next tick, since they may have been lost.
    mutating func repeatSoon() {
        for range in inFlight.keys { inFlight[range]!.proposedAt = CoverBatches.longAgo }
    }

    /// The parts that the log still lacks after `timeout` nanoseconds. They must be proposed again.
    mutating func takeOverdue(after timeout: Int64, state: borrowing ReplicatedState, now: ClockTime) -> [ReleaseChunk]
    {
        guard !inFlight.isEmpty else { return [] }
        var overdue: [ReleaseChunk] = []
        for range in inFlight.keys.sorted() where now - inFlight[range]!.proposedAt >= timeout {
            inFlight[range]!.proposedAt = now
            let known: [UInt32] = state.releasedParts(of: range)
            overdue += inFlight[range]!.chunks.filter { !known.contains($0.chunk) }
        }
        return overdue
    }
}
