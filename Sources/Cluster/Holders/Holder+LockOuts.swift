package import LimiterCore

// A refusal by a rate locks a key out only if its caller was over the rate. So such rules get no allowances, and a
// refusal that a crash may have caused does not count (design, section 10).

extension Holder {
    /// How long a crash may keep a quiet key short, in nanoseconds.
    private static let crashCost: Int64 = 6_000_000_000

    /// Notes that a range's new owner may have started its buckets beyond what their keys have used.
    package mutating func doubtRefusals(in range: RangeID, now: ClockTime) {
        doubtUntil[range.index] = now + Holder.crashCost
    }

    /// Whether a crash may have caused the refusal of a request that was made at this time.
    package func doubtsRefusal(in range: RangeID, askedAt time: ClockTime) -> Bool { time <= doubtUntil[range.index] }
}
