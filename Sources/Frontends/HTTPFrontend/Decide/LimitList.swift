import MillraceLimiterCore

/// The limits of a key with an account, as the items of `RateLimit-Policy` and `RateLimit`.
///
/// A rate, and a key's only limit, have the rule's name. Other quotas add their period: `api/month` or `api/900s`.
/// A quota with unlimited overage limits nothing, so it has no item.
struct LimitList {
    private let rule: String
    private let decision: Decision
    /// Empty if the node was cut off and `onIsolation` has decided.
    private let limits: [LimitStanding]

    /// The largest integer of a structured field (RFC 9651).
    private static let largestNumber: Int64 = 999_999_999_999_999
    private static let second: Int64 = 1_000_000_000

    init(rule: String, _ decision: Decision) {
        (self.rule, self.decision, limits) = (rule, decision, decision.account?.limits ?? [])
    }

    /// The name of the limit that has refused the request.
    var violated: String { decision.describedLimit.map { name(of: limits[$0]) } ?? limits.first.map(name) ?? rule }

    func writePolicies(into value: inout TextBytes) {
        let first: Int? = firstItem
        for (i, limit) in limits.enumerated() where !limit.neverRefuses {
            if i != first { value.add(", ") }
            value.add("", quoted: name(of: limit))
            value.add(";q=", min(limit.limitWithCredits, LimitList.largestNumber))
            value.add(";w=", max(1, LimitList.seconds(limit.window)))
        }
    }

    /// `retrySeconds` is the value of `Retry-After`, if the request was refused.
    func writeStates(retrySeconds: Int64, into value: inout TextBytes) {
        if limits.isEmpty {
            let seconds: Int64 = decision.isAllowed ? LimitList.seconds(decision.resetAfter) : retrySeconds
            LimitList.writeState(of: rule, remaining: decision.remaining, seconds: seconds, into: &value)
        }
        let isClosed: Bool = decision.hasNoRoom || decision.account?.blockedUntil != nil
        let (refusing, isRefused): (Int?, Bool) = (decision.describedLimit, !decision.isAllowed)
        let first: Int? = firstItem
        for (i, limit) in limits.enumerated() where !limit.neverRefuses {
            if i != first { value.add(", ") }
            let seconds: Int64 =
                isClosed && isRefused || i == refusing ? retrySeconds : LimitList.seconds(timeUntilMore(of: limit))
            LimitList.writeState(
                of: name(of: limit), remaining: isClosed ? 0 : limit.remaining, seconds: seconds, into: &value)
        }
    }

    /// Writes one item of `RateLimit`. Draft -12 has renamed `r` and `t` to `a` and `w`, so it has both pairs.
    static func writeState(of name: String, remaining: Int64, seconds: Int64, into value: inout TextBytes) {
        let remaining: Int64 = min(remaining, largestNumber)
        value.add("", quoted: name)
        value.add(";r=", remaining)
        value.add(";t=", seconds)
        value.add(";a=", remaining)
        value.add(";w=", seconds)
    }

    private var firstItem: Int? { limits.firstIndex { !$0.neverRefuses } }

    private func name(of limit: LimitStanding) -> String {
        guard limits.count > 1, limit.kind == .quota else { return rule }
        if let unit = limit.unit { return "\(rule)/\(unit.name)" }
        let isWhole: Bool = limit.window % LimitList.second == 0
        return isWhole ? "\(rule)/\(limit.window / LimitList.second)s" : "\(rule)/\(limit.window / 1_000_000)ms"
    }

    /// The nanoseconds until a window ends, or until a bucket has one more token.
    private func timeUntilMore(of limit: LimitStanding) -> Int64 {
        guard limit.kind == .rate else { return limit.resetAfter }
        guard limit.remaining < limit.limit else { return 0 }
        let others = Int128(limit.window) * Int128(limit.limit - limit.remaining - 1) / Int128(limit.limit)
        return Int64(clamping: Int128(limit.usage) - others)
    }

    private static func seconds(_ ns: Int64) -> Int64 { DecisionAnswer.ceiling(ns, second) }
}
