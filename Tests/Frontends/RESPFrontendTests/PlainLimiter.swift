import FrontendTestSupport
import LimiterCore
import Slots
import Synchronization

/// A clock that tests set.
final class TestClock: Sendable {
    private let now = Atomic<Int64>(1_000_000_000_000)

    var read: @Sendable () -> ClockTime { { ClockTime(ns: self.now.load(ordering: .relaxed)) } }

    func advance(seconds: Double) { now.add(Int64((seconds * 1e9).rounded()), ordering: .relaxed) }
}

/// Replaces the runtime: plain GCRA with one `tat` per bucket, and ``PlainWindows``. It decides requests at once, or
/// holds them until the test releases them. The rule `render` has two slots.
final class PlainLimiter: PendingRequestHandler, SlotHandler {
    private struct State {
        var tats: [BucketID: Int64] = [:]
        /// The buckets of each key that brings its own limit. A reset forgets all of them.
        var bucketsOfKey: [[UInt8]: Set<BucketID>] = [:]
        var windows: PlainWindows = PlainWindows()
        var isHolding = false
        var held: [(request: PendingRequest, sink: any DecisionSink)] = []
        var batches: [Int] = []
    }

    private let state = Mutex(State())
    private let clock: TestClock
    let slots = PlainSlots()

    init(clock: TestClock) { self.clock = clock }

    func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void) {
        let render = try! Rule(name: "render", limit: .unlimited).limiting(to: Concurrency(slots: 2))
        slots.submit(request, rules: [VersionedRule(rule: render, version: 1)], reply: reply)
    }

    func withdraw(_ slot: SlotID) { slots.withdraw(slot) }

    /// Whether requests are held.
    var isHolding: Bool {
        get { state.withLock { $0.isHolding } }
        set { state.withLock { $0.isHolding = newValue } }
    }

    var heldCount: Int { state.withLock { $0.held.count } }

    /// The sizes of the batches that were submitted.
    var batches: [Int] { state.withLock { $0.batches } }

    func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
        let decisions: [(number: UInt64, decision: Decision)] = state.withLock { state in
            state.batches.append(requests.count)
            if state.isHolding {
                state.held += requests.map { ($0, sink) }
                return []
            }
            return requests.map { ($0.number, decide($0, &state)) }
        }
        if !decisions.isEmpty { sink.deliver(decisions) }
    }

    /// Decides a request by the definition of GCRA.
    func decide(_ request: PendingRequest) -> Decision { state.withLock { decide(request, &$0) } }

    private func decide(_ request: PendingRequest, _ state: inout State) -> Decision {
        let now = clock.read().ns
        let bucket = request.bucket
        if case .window(let window) = bucket.accountLimits { return state.windows.decide(request, window, now: now) }
        guard request.purpose != .reset else {
            let ids: Set<BucketID> = state.bucketsOfKey.removeValue(forKey: request.key) ?? []
            let last: Int64 = ids.compactMap { state.tats.removeValue(forKey: $0) }.reduce(now, max)
            return Decision(outcome: .allowed, limit: bucket.burst, resetAfter: last - now)
        }
        if bucket.ruleIndex < 0 { state.bucketsOfKey[request.key, default: []].insert(bucket.id) }
        let tat = max(now, state.tats[request.bucket.id] ?? now)
        let time = request.time ?? 0
        let after = request.purpose == .giveBack ? max(now, tat - time) : tat + time
        // A request for 0 tokens is never refused.
        let isAllowed = request.cost == 0 || after <= now + bucket.room + request.maximumWait
        if isAllowed { state.tats[request.bucket.id] = after }
        var decision = bucket.decision(
            allowed: isAllowed, cost: request.cost, tat: AxisTime(ns: isAllowed ? after : tat), at: AxisTime(ns: now))
        if isAllowed { decision.dueIn = max(0, after - bucket.room - now) }
        return decision
    }

    /// Removes and returns the requests that are held, in their order.
    func takeHeld() -> [(request: PendingRequest, sink: any DecisionSink)] {
        state.withLock { state in
            defer { state.held = [] }
            return state.held
        }
    }

    /// Decides the requests that are held, and delivers each decision on its own. `order` can change the order.
    func release(_ order: (Int) -> [Int] = { Array(0..<$0) }) {
        let held = takeHeld()
        for i in order(held.count) { held[i].sink.deliver([(held[i].request.number, decide(held[i].request))]) }
    }
}

/// A path with a few rules, for tests.
struct TestNode {
    let clock = TestClock()
    let path: DecisionPath
    let limiter: PlainLimiter
    let directory: RuleDirectory

    static let drift = DriftBound(partsPerBillion: 500_000)

    init(isFormed: Bool = true) throws {
        path = DecisionPath(capacity: 1000, shards: 4, clock: clock.read)
        limiter = PlainLimiter(clock: clock)
        let second: Int64 = 1_000_000_000
        let rules = [
            try Rule(name: "api", limit: Limit(tokens: 10, per: second, burst: 20)),
            try Rule(name: "slow", limit: Limit(tokens: 20, per: second, burst: 1), onLimit: .delay(second)),
            try Rule(name: "vip", limit: Limit(tokens: 1, per: second, burst: 1)).overriding([
                .init(key: "boss", limit: Limit(tokens: 100, per: second, burst: 100))
            ]),
        ]
        directory = RuleDirectory(
            rules: rules.map { VersionedRule(rule: $0, version: 1) }, hash: KeyedHash(secret: (1, 2)), drift: Self.drift
        )
        if isFormed { path.setDirectory(directory) }
    }

    /// Adds an allowance to the table.
    func lend(key: String, limit: Limit, tokens: Int64) {
        let key = Array(key.utf8)
        let bucket = directory.bucket(limit: limit, key: key.span.bytes)
        let scaled = Self.drift.longest(clock.read().ns)
        let start = AxisTime(ns: scaled)
        let end = start + limit.emissionInterval * tokens
        let isInstalled = path.withTable(for: bucket.id) {
            $0.install(bucket.id, span: (start, end), tat: end, base: 0, tag: 1, scaled: scaled)
        }
        precondition(isInstalled)
    }
}
