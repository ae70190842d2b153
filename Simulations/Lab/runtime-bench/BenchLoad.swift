import MillraceLimiterCore

/// The calls of a run. They are those of `millrace bench increx`.
enum BenchLoad: String, CaseIterable {
    /// A rule with a rate and a quota.
    case both
    /// The same, each call with an idempotency key.
    case ids
    /// Redis's `INCREX`.
    case increx
    /// A rule with rates by plan.
    case plans

    private static let second: Int64 = 1_000_000_000
    private static let name: [UInt8] = Array("bench".utf8)
    private static let window: CallerWindow = try! CallerWindow(
        tokens: 1_000_000, end: .after(900 * second), options: .isBounded)

    func rule() throws -> Rule {
        let rule = try Rule(name: "bench", limit: Limit(tokens: 10, per: BenchLoad.second, burst: 1_000))
        guard self == .plans else { return try rule.with(quotas: [Quota(tokens: 10_000, per: .calendar(.month))]) }
        return try rule.with(plans: [
            Plan(name: "pro", limit: Limit(tokens: 100, per: 60 * BenchLoad.second, burst: 100))
        ])
    }

    /// The call with this number.
    func call(_ number: UInt64, key: [UInt8], in directory: RuleDirectory) -> Call {
        var bucket: RequestedBucket =
            self == .increx
            ? directory.bucket(window: BenchLoad.window, key: key.span.bytes)
            : directory.bucket(rule: BenchLoad.name.span.bytes, key: key.span.bytes)!
        if self == .plans { bucket = directory.bucket(bucket, plan: "pro")! }
        let call = Call(taking: 1, from: bucket, key: key)
        guard self == .ids else { return call }
        return call.idempotent(by: withUnsafeBytes(of: number) { IdempotencyKey($0.bytes) })
    }
}
