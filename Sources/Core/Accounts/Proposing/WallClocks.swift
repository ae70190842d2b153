package import MillraceBasics
package import MillraceLimiterCore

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

    /// The wall clocks as they are, and as they would be without their leaps.
    private var shown: [NodeID: Offset] = [:]
    private var believed: [NodeID: Offset] = [:]
    /// No batch in this node's log was stamped after this.
    private var stampedBefore: ClockTime
    /// From when on steady time stands still, unless this node finds a leader; nil while it has one.
    private var haltsAt: ClockTime?

    /// A reading counts for one or two such periods, in nanoseconds.
    private static let period: Int64 = 1_000_000_000
    /// For so long, time without a leader counts as steady time, in nanoseconds. That outlasts an election, all loans
    /// and the deadlines of all batches.
    private static let longestElection: Int64 = 10_000_000_000

    package init(now: ClockTime) { stampedBefore = now }

    /// Takes a node's wall clock as it was at `now`, or before.
    package mutating func heard(_ wall: Int64, leap: Int64 = 0, from node: NodeID, now: ClockTime) {
        WallClocks.note(wall, of: node, in: &shown, now: now)
        WallClocks.note((Amount(wall) - leap).value, of: node, in: &believed, now: now)
    }

    private static func note(_ wall: Int64, of node: NodeID, in offsets: inout [NodeID: Offset], now: ClockTime) {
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

    /// Leaves an outage out of the next stamp, as a node that has restarted does. Otherwise a node that lives through
    /// an outage would let the ids of its calls expire before it can withdraw them. Call it with each tick.
    package mutating func tick(hasLeader: Bool, now: ClockTime) {
        let halt: ClockTime = haltsAt ?? now + WallClocks.longestElection
        haltsAt = hasLeader ? nil : max(halt, now)
        if !hasLeader, now > halt { stampedBefore = min(now, stampedBefore + (now - halt)) }
    }

    /// This process's clock may have stopped or jumped since `trusted`. The time until then still counts: if the wall
    /// clocks have gone back, nothing else says how long the cluster was idle.
    package mutating func distrustClock(since trusted: ClockTime?, now: ClockTime) {
        let passed: Int64 = max(0, (trusted ?? stampedBefore) - stampedBefore)
        (shown, believed, stampedBefore) = ([:], [:], ClockTime(ns: now.ns - passed))
    }

    /// The reading for the next entry of the log; nil if a majority of the voters has not been heard lately.
    package mutating func stamp(voters: [NodeID], drift: DriftBound, now: ClockTime) -> ClockReading? {
        guard let reading = reading(voters: voters, drift: drift, now: now) else { return nil }
        stampedBefore = now
        return reading
    }

    /// What a stamp would say now.
    package func reading(voters: [NodeID], drift: DriftBound, now: ClockTime) -> ClockReading? {
        var known: [Int64] = []
        known.reserveCapacity(voters.count)
        func majority(of offsets: [NodeID: Offset]) -> Int64? {
            known.removeAll(keepingCapacity: true)
            for voter in voters {
                guard let offset = offsets[voter], now - offset.since < 2 * WallClocks.period else { continue }
                known.append(max(offset.current, offset.previous))
            }
            known.sort(by: >)
            return known.dropFirst(voters.count / 2).first
        }
        guard let agreed = majority(of: shown) else { return nil }
        var reading = ClockReading(wall: agreed + now.ns, passed: max(0, drift.shortest(max(0, now - stampedBefore))))
        let leap: Int64 = agreed - (majority(of: believed) ?? agreed)
        reading.leap = leap > ClusterClock.longestLeap ? leap : 0
        return reading
    }
}
