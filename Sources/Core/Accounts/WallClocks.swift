package import Basics
package import LimiterCore

/// The wall clocks of all nodes, as one node has heard them. A leader stamps batches of account operations with them.
package struct WallClocks: Sendable {
    /// How far a node's wall clock is ahead of this process's own clock at least. A message that was slow gives too
    /// little, so the highest of the last readings counts.
    private struct Offset {
        var current: Int64
        var previous: Int64
        /// When ``current`` began to be collected.
        var since: ClockTime
    }

    private var offsets: [NodeID: Offset] = [:]
    /// No batch in this node's log was stamped after this.
    private var stampedBefore: ClockTime

    /// A reading counts for one or two such periods, in nanoseconds.
    private static let period: Int64 = 1_000_000_000

    package init(now: ClockTime) { stampedBefore = now }

    /// Takes a node's wall clock as it was at `now`, or before.
    package mutating func heard(_ wall: Int64, from node: NodeID, now: ClockTime) {
        let offset: Int64 = min(max(0, wall), Period.latestTime) - now.ns
        guard var known = offsets[node], now - known.since < 2 * WallClocks.period else {
            offsets = offsets.filter { now - $0.value.since < 2 * WallClocks.period }
            offsets[node] = Offset(current: offset, previous: offset, since: now)
            return
        }
        if now - known.since >= WallClocks.period {
            known = Offset(current: offset, previous: known.current, since: now)
        }
        known.current = max(known.current, offset)
        offsets[node] = known
    }

    /// Notes that entries have come from a leader, which may have stamped them just now.
    package mutating func receivedEntries(now: ClockTime) { stampedBefore = now }

    /// The reading for the next entry of the log; nil if a majority of the voters has not been heard lately.
    package mutating func stamp(voters: [NodeID], drift: DriftBound, now: ClockTime) -> ClockReading? {
        let known: [Int64] = voters.compactMap { offsets[$0] }.filter { now - $0.since < 2 * WallClocks.period }
            .map { max($0.current, $0.previous) }
        guard let agreed = known.sorted(by: >).dropFirst(voters.count / 2).first else { return nil }
        defer { stampedBefore = now }
        return ClockReading(wall: agreed + now.ns, passed: max(0, drift.shortest(max(0, now - stampedBefore))))
    }
}
