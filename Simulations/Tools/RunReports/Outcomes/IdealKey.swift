import MillraceLimiterCore
import MillraceSimulator

/// One key in a limiter without faults, which sees the same requests as the cluster. It finds wrong refusals.
///
/// It counts what the cluster has admitted, and also each wrong refusal. Otherwise one lost token would make all later
/// refusals wrong. Tokens refill as late and as slowly as messages and clocks allow.
struct IdealKey {
    /// How much clocks may differ in rate, as a fraction.
    private let rho: Double
    /// The tokens that its bucket lacks, and when.
    private var used: Double = 0
    private var usedAt: Int64 = 0
    /// The rate of the last request, which may have named another plan.
    private var lastRate: BucketTerms?
    private var windows: WindowCounts
    private var blockedUntil: Int64
    /// Those that it has not counted yet.
    private var charges: ArraySlice<OtherUsage.Tokens>
    /// When the callers that have slots will finish.
    private var workEnds: [Int64] = []

    init(_ conditions: Schedule.Conditions, beside other: OtherUsage) {
        if let start = other.ofRate { (used, usedAt) = (Double(start.tokens), start.time + OtherUsage.delay) }
        (blockedUntil, charges) = (other.blockedUntil, other.charges[...])
        rho = Double(conditions.rho) / 1e9
        windows = WindowCounts(wallStart: conditions.wallStart, doubt: .countAsUsed, beside: other)
    }

    /// Takes the next request that was admitted or refused. Returns whether it was refused although it fits.
    mutating func isWronglyRefused(_ request: SeenRequest, rule: Rule, quotas: [Quota]) -> Bool {
        let isRefused: Bool = request.outcome == .refused
        if let end = request.workEnd {
            workEnds.removeAll { $0 <= request.asked }
            if isRefused, workEnds.count >= rule.concurrency?.slots ?? 0 { return false }
            workEnds.append(end)
            return isRefused
        }
        while let next = charges.first, next.time <= request.heard {
            var charge: SeenRequest = request
            (charge.cost, charge.asked, charge.heard) = (next.tokens, next.time, next.time + OtherUsage.delay)
            charge.outcome = .admitted
            _ = bucketHasTokens(for: charge)
            count(charge, in: quotas)
            charges.removeFirst()
        }
        let hasRate: Bool = bucketHasTokens(for: request)
        guard !isRefused || request.asked >= blockedUntil else { return false }
        let hasQuotas: Bool = windows.haveRoom(for: request, in: quotas)
        if isRefused, !(hasRate && hasQuotas) {
            if !hasQuotas { windows.add(request, to: quotas, where: \.countsRefused) }
            if let time = rule.blockFor { blockedUntil = request.heard + time }
            return false
        }
        count(request, in: quotas)
        return isRefused
    }

    private mutating func count(_ request: SeenRequest, in quotas: [Quota]) {
        if request.rate != nil { used += Double(request.cost) }
        windows.add(request, to: quotas) { _ in true }
    }

    private mutating func bucketHasTokens(for request: SeenRequest) -> Bool {
        guard let rate = request.rate else { return true }
        let time: Int64 = request.outcome == .refused ? request.asked : request.heard
        let passed: Int64 = max(0, time - usedAt)
        used = max(0, used - min(rate.terms.worth(of: passed), lastRate?.worth(of: passed) ?? .infinity) / (1 + rho))
        (usedAt, lastRate) = (max(usedAt, time), rate.terms)
        let notRefilled: Double = rate.terms.worth(of: usedAt - time)
        return request.cost <= rate.burst && used + notRefilled + Double(request.cost) <= capacity(of: rate)
    }

    /// The tokens that a request may leave used, with those that it would wait for.
    private func capacity(of rate: RequestedBucket) -> Double { rate.terms.worth(of: rate.room + rate.maximumWait) }
}
