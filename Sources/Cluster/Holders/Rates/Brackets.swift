import MillraceLimiterCore

/// A holder's upper limit of each range's axis. It spends allowances by this limit, so it never spends a span that the
/// axis has passed (design, section 4).
///
/// If a report left 30 ms ago and its answer read 100.0, the axis is now at most 100.03, plus the drift.
struct Brackets {
    private var all: [Holder.Bracket] = Array(repeating: Holder.Bracket(), count: RangeID.count)
    /// How many times the tables have been emptied, as in ``HeldSpan/generation``.
    private(set) var generation: UInt32 = 0

    /// How far an axis may be ahead of its bracket before the bracket is replaced, in nanoseconds.
    private static let maximumClockError: Int64 = 10_000_000

    /// A range's bracket. Its epoch is 0 if nothing is known.
    subscript(range: RangeID) -> Holder.Bracket { all[range.index] }

    /// Narrows a range's bracket. When the report was first `sent`, the axis was at most the answer's reading.
    mutating func narrow(
        by reading: AxisReading, sent: ClockTime, isClient: Bool, drift: DriftBound, store: some AllowanceStore,
        now: ClockTime
    ) {
        var bracket: Holder.Bracket = self[reading.range]
        let base: Int64 = reading.axis.ns - drift.longest(sent.ns) + 1
        // If the axis is ahead of the bracket, one of the clocks has stopped or run at the wrong rate. The old bracket
        // would stay wrong until the owner changes, so a new one begins.
        let known = AxisTime(ns: bracket.base + drift.longest(now.ns))
        // A client hears only its node's bracket. That gains on the client's bracket if the node's clock is faster.
        let age: Int64 = isClient ? drift.longest(max(0, now - bracket.since)) : 0
        let isContradicted: Bool = reading.axis - known > Brackets.maximumClockError + (drift.longest(age) - age)
        if reading.epoch == bracket.epoch, !isContradicted {
            if base < bracket.base { (bracket.base, bracket.since) = (base, sent) }
            bracket.isFromEarlierNode = false
        } else if reading.epoch >= bracket.epoch || bracket.isFromEarlierNode {
            // A client cannot check epochs, so it believes only the node that it is connected to. Otherwise one wrong
            // epoch from one node would shut out what all other nodes say.
            // The tags wrap around, so nothing may stay that is stored under an old one.
            if bracket.tag == .max { discardAllowances(in: store) }
            bracket = Holder.Bracket(epoch: reading.epoch, base: base, tag: bracket.tag &+ 1, since: sent)
        }
        (bracket.width, bracket.readAt) = (AxisTime(ns: bracket.base &+ drift.longest(now.ns)) - reading.axis, now)
        all[reading.range.index] = bracket
    }

    /// Notes that a client has connected to a node, which may know other epochs.
    mutating func changeNode() { for i in all.indices { all[i].isFromEarlierNode = true } }

    /// Drops all brackets, and the allowances that depend on them.
    mutating func distrustClock(store: some AllowanceStore) {
        discardAllowances(in: store)
        for i in all.indices { all[i] = Holder.Bracket(epoch: 0, base: 0, tag: all[i].tag &+ 1) }
    }

    private mutating func discardAllowances(in store: some AllowanceStore) {
        store.withEachTable { $0.discardAll() }
        generation &+= 1
    }
}
