import MillraceLimiterCore

/// What a holder has decided about a key in the last second or two.
struct KeyTraffic {
    /// How long a key counts as refused if nothing updates its figures, in nanoseconds.
    private static let refusalLasts: Int64 = 3_000_000_000

    /// The beginning of the current second.
    private var since: ClockTime
    private var refused = Amount.zero
    private(set) var refusedPerSecond: Double = 0
    private var admitted = Amount.zero
    private(set) var admittedPerSecond: Double = 0
    /// When the bucket will be full according to the last verdict.
    private var fullAt: ClockTime

    init(now: ClockTime) { (since, fullAt) = (now, now) }

    /// The tokens that were admitted in this second or in the last one, whichever are more.
    var spending: Double { max(Double(admitted.value), admittedPerSecond) }

    /// The tokens and the refused requests of the last second, together.
    var perSecond: Double { admittedPerSecond + refusedPerSecond }

    func wasRefused(now: ClockTime) -> Bool {
        now - since < KeyTraffic.refusalLasts && (refused > .zero || refusedPerSecond > 0)
    }

    /// The tokens that are left if nobody has taken any since the last verdict.
    func tokens(of bucket: RequestedBucket, now: ClockTime) -> Int64 {
        fullAt > now ? bucket.terms.tokens(in: bucket.terms.tolerance - (fullAt - now)) : bucket.with(.critical).burst
    }

    /// Counts admitted tokens and refused requests.
    mutating func count(admitted: Int64, refused: Int64) {
        self.admitted += admitted
        self.refused += refused
    }

    /// Counts an owner's decision about a request that would take `cost` tokens.
    mutating func count(_ decision: Decision, cost: Int64, now: ClockTime) {
        count(admitted: decision.isAllowed ? cost : 0, refused: decision.isAllowed ? 0 : 1)
        fullAt = ClockTime(ns: (Amount(now.ns) + max(0, decision.resetAfter)).value)
    }

    mutating func refresh(now: ClockTime) {
        let elapsed = now - since
        guard elapsed >= 1_000_000_000 else { return }
        admittedPerSecond = Double(admitted.value) * 1e9 / Double(elapsed)
        refusedPerSecond = Double(refused.value) * 1e9 / Double(elapsed)
        (admitted, refused, since) = (.zero, .zero, now)
    }
}
