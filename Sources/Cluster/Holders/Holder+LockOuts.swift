package import MillraceLimiterCore

// A refusal by a rate locks a key out only if its caller was over the rate. So such rules get no allowances, and a
// refusal that a crash may have caused does not count (design, section 10).

extension Holder {
    /// How long a crash may keep a quiet key short, in nanoseconds.
    private static let quietCost: Int64 = 6_000_000_000

    /// The virtual time that a crash may cost a key of a rule that blocks. Such a rule lends nothing, so a busy key
    /// loses only what its bound had covered ahead.
    package static func crashCost(to terms: BucketTerms) -> Int64 {
        quietCost + (terms.isExact ? 0 : terms.longestLookAhead)
    }

    /// Whether a crash may have caused a refusal by a rate.
    func doubts(_ refusal: Decision, by bucket: RequestedBucket, of step: OpenCalls.Step) -> Bool {
        doubts(refusal, step.doubt, by: bucket.terms, in: bucket.range, askedAt: step.since, axis: step.axis)
    }

    /// The same for a request that was made at this time. A verdict may come before the first bracket: then its `axis`
    /// counts, and without one the crash may have just happened.
    package func doubts(
        _ refusal: Decision, _ doubt: Verdict.Doubt, by terms: BucketTerms, in range: RangeID, askedAt time: ClockTime,
        axis: AxisTime = .never
    ) -> Bool {
        guard doubt == .refill else { return doubt == .all }
        guard !role.isClient else { return time <= doubtUntil[range.index] }
        guard case let floor = floors[range.index], floor != .never else { return false }
        let asked: AxisTime? = bracket(of: range).map { AxisTime(ns: $0.base + drift.longest(time.ns)) }
        let age: Int64 = (asked ?? max(axis, floor)) - floor
        // The cost stays until the bucket is full. A flood prevents that, so it counts for as long as that would take.
        // Afterwards, the owner says whether it can explain all refusals.
        return age <= Holder.quietCost
            || age <= max(terms.tolerance, refusal.resetAfter) && refusal.retryAfter <= Holder.crashCost(to: terms)
    }
}
