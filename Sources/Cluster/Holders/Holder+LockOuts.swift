package import LimiterCore

// A refusal by a rate locks a key out only if its caller was over the rate. So such rules get no allowances, and a
// refusal that a crash may have caused does not count (design, section 10).

extension Holder {
    /// How long a crash may keep a quiet key short, in nanoseconds.
    private static let crashCost: Int64 = 6_000_000_000

    /// Whether a crash may have caused a refusal by a rate.
    func doubts(_ refusal: Decision, in range: RangeID, of step: OpenCalls.Step) -> Bool {
        step.crashCost == .tokens || step.crashCost == .time && doubts(refusal, in: range, askedAt: step.since)
    }

    /// The same without a word from the owner, for a request that was made at this time.
    package func doubts(_ refusal: Decision, in range: RangeID, askedAt time: ClockTime) -> Bool {
        guard !role.isClient else { return time <= doubtUntil[range.index] }
        guard floors[range.index] != .never, let bracket = bracket(of: range) else { return false }
        let age: Int64 = AxisTime(ns: bracket.base + drift.longest(time.ns)) - floors[range.index]
        // The cost stays in a bucket until all that was in it has drained.
        return age <= Holder.crashCost || age <= refusal.resetAfter && refusal.retryAfter <= Holder.crashCost
    }
}
