import FrontendTestSupport
import MillraceLimiterCore

/// A node with a few rules. The rule `render` has two slots.
struct TestNode {
    let clock = ManualClock()
    let path: SharedAllowances
    let limiter: TestRuntime
    let slots: TestSlots

    init(isFormed: Bool = true) throws {
        path = SharedAllowances(capacity: 1000, shards: 4) { [clock] in clock.now }
        limiter = TestRuntime(clock: clock, path: path)
        slots = TestSlots(of: limiter)
        if isFormed { try form() }
    }

    var directory: RuleDirectory { path.directory! }

    /// Forms the cluster, and applies the rules.
    func form() throws {
        let second: Int64 = 1_000_000_000
        let rules = [
            try Rule(name: "api", limit: Limit(tokens: 10, per: second, burst: 20)),
            try Rule(name: "slow", limit: Limit(tokens: 20, per: second, burst: 1), onLimit: .delay(second)),
            try Rule(name: "vip", limit: Limit(tokens: 1, per: second, burst: 1)).overriding([
                .init(key: "boss", limit: Limit(tokens: 100, per: second, burst: 100))
            ]),
            try Rule(name: "render", limit: .unlimited).limiting(to: Concurrency(slots: 2)),
        ]
        try limiter.put(rules)
    }

    /// Adds an allowance to the table.
    func lend(key: String, limit: Limit, tokens: Int64) {
        let key = Array(key.utf8)
        let bucket = directory.bucket(limit: limit, key: key.span.bytes)
        let scaled = directory.drift.longest(clock.now.ns)
        let start = AxisTime(ns: scaled)
        let end = start + limit.emissionInterval * tokens
        let isInstalled = path.withTable(for: bucket.id) {
            $0.install(bucket.id, span: (start, end), tat: end, base: 0, tag: 1, scaled: scaled)
        }
        precondition(isInstalled)
    }
}
