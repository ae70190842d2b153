import MillraceLimiterCore

/// What is known about a data plane that has requests for a bucket.
struct Subscriber: Sendable {
    let id: DataPlaneID
    /// Its requests per second according to its last report; nil until the second report.
    private(set) var demand: Double?
    /// The last assignment sent to it.
    private(set) var assignment: (tokens: Int64, time: ClockTime)?
    /// Whether it certainly has no assignment from any node.
    private(set) var isNew: Bool
    /// The fraction of a token that it is still owed; negative after it has got more than its share.
    var rest = 0.0

    /// Requests since ``countedSince``.
    private var count = 0.0
    private var countedSince: ClockTime
    /// When it last reported a request.
    private var lastRequest: ClockTime
    /// The tokens that it may have used and has not reported.
    private var unreported: Int64
    /// Requests that it has let pass without a token. Its next tokens pay for them.
    private var debt: Int64 = 0
    private let burst: Int64

    init(_ id: DataPlaneID, _ usage: QuotaUsage, burst: Int64, at now: ClockTime) {
        self.id = id
        self.burst = burst
        isNew = usage.isFirst
        (countedSince, lastRequest) = (now, now)
        // It may have tokens from another node, or from its last connection.
        unreported = usage.isFirst ? 0 : burst
        if !usage.isFirst, usage.denied == 0 { assignment = (burst / 2, ClockTime(ns: now.ns - 1)) }
        settle(usage.allowed)
    }

    mutating func report(_ usage: QuotaUsage, at now: ClockTime) {
        // Everything that it had before its last report is used up.
        if usage.denied > 0, let assignment, assignment.time < countedSince { self.assignment?.tokens = 0 }
        settle(usage.allowed)
        count += usage.requests
        if usage.requests > 0 { lastRequest = now }
        let time = countedSince.seconds(until: now)
        // Two reports may arrive together.
        guard time >= 1 else { return }
        demand = count / time
        (count, countedSince) = (0, now)
    }

    private mutating func settle(_ allowed: UInt64) {
        let allowed = Int64(clamping: allowed)
        debt = min(burst, (Amount(debt) + max(0, allowed - unreported)).value)
        unreported = max(0, unreported - allowed)
    }

    /// Pays its debt from its new tokens, and returns the remainder.
    mutating func pay(_ tokens: Int64) -> Int64 {
        let paid = min(debt, tokens)
        debt -= paid
        return tokens - paid
    }

    mutating func assigned(_ tokens: Int64, at now: ClockTime) {
        assignment = (tokens, now)
        isNew = false
        unreported = (Amount(unreported) + tokens).value
    }

    func hasAssignment(at now: ClockTime, life: Int64) -> Bool {
        assignment.map { $0.time.seconds(until: now) < Double(life) } ?? false
    }

    /// Whether it has had no request for a long time, or none recently while nothing was left for it.
    func isIdle(at now: ClockTime, life: Int64) -> Bool {
        demand == 0 && !hasAssignment(at: now, life: life)
            || lastRequest.seconds(until: now) >= Double(max(life, QuotaDivision.idleTime))
    }
}
