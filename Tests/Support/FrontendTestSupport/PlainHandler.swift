package import LimiterCore
import Synchronization

/// Replaces the runtime: plain GCRA and plain windows, with the test's clock.
package final class PlainHandler: PendingRequestHandler {
    private struct State {
        var tats: [BucketID: Int64] = [:]
        var answer: Decision.Cause?
        var hasRoom = true
        var windows: PlainWindows = PlainWindows()
        var isUpgraded: Bool = true
        var isHolding = false
        var held: [@Sendable () -> Void] = []
        var submitted: [PendingRequest] = []
        var sinks: [any DecisionSink] = []
    }

    private let clock: ManualClock
    private let state = Mutex(State())

    private let path: DecisionPath?

    /// Only with a path does it know the quotas of rules.
    package init(clock: ManualClock, path: DecisionPath? = nil) { (self.clock, self.path) = (clock, path) }

    /// From now on, it knows no windows and no resets, like a cluster with nodes of an earlier release.
    package func downgrade() { state.withLock { $0.isUpgraded = false } }

    /// From now on, requests get no decision, for this reason. Nil ends this.
    package func fail(_ cause: Decision.Cause?) { state.withLock { $0.answer = cause } }

    /// From now on, all keys count as new ones that find no room.
    package func runOutOfRoom() { state.withLock { $0.hasRoom = false } }

    /// From now on, decisions are held until ``release()``.
    package func hold() { state.withLock { $0.isHolding = true } }

    /// Delivers the decisions that are held.
    package func release() {
        let held = state.withLock { state in
            state.isHolding = false
            defer { state.held = [] }
            return state.held
        }
        for deliver in held { deliver() }
    }

    /// All requests so far.
    package var submitted: [PendingRequest] { state.withLock { $0.submitted } }

    /// Whether each request so far has the very key that was hashed for its bucket. Owners find a key's record by it.
    package func keysMatchBuckets(in directory: RuleDirectory, adHocLimit: Limit? = nil) -> Bool {
        submitted.allSatisfy { request in
            guard request.bucket.ruleIndex < 0 else {
                return directory.current(request.bucket, key: request.keyBytes) != nil
            }
            let key = request.key
            // For a key of no rule, this is the bucket that any caller gets.
            return adHocLimit.map { directory.bucket(limit: $0, replacing: request.bucket, key: key.span.bytes).id }
                == request.bucket.id
        }
    }

    /// Where the decisions of each batch so far go.
    package var sinks: [any DecisionSink] { state.withLock { $0.sinks } }

    package func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
        let isHolding = state.withLock { state in
            state.submitted += requests
            state.sinks.append(sink)
            let decisions = requests.map { (number: $0.number, decision: decide($0, &state)) }
            let spans = zip(requests, decisions).compactMap { request, decided in span(request, decided.decision) }
            let deliver: @Sendable () -> Void = {
                if !spans.isEmpty { sink.deliver(spans: spans) }
                sink.deliver(decisions)
            }
            if state.isHolding { state.held.append(deliver) }
            return (state.isHolding, deliver)
        }
        if !isHolding.0 { isHolding.1() }
    }

    /// The span of an admitted request. The axis is the clock itself.
    private func span(_ request: PendingRequest, _ decision: Decision) -> (number: UInt64, span: HeldSpan)? {
        guard request.gathers, decision.isAllowed, request.cost > 0, !request.bucket.isAccount else { return nil }
        let (now, drift) = (clock.now, DriftBound(partsPerBillion: 500_000))
        let end = AxisTime(ns: now.ns + decision.resetAfter)
        return (
            request.number,
            HeldSpan(
                start: end - request.bucket.time(of: request.cost)!, end: end,
                base: now.ns - drift.longest(now.ns),
                tag: 0, generation: 0)
        )
    }

    private func decide(_ request: PendingRequest, _ state: inout State) -> Decision {
        let bucket = request.bucket
        if let cause = state.answer { return .unavailable(cause, limit: bucket.burst) }
        guard state.hasRoom else {
            var refusal = Decision(outcome: .limited, limit: bucket.burst, retryAfter: 10_000_000_000)
            refusal.hasNoRoom = true
            return refusal
        }
        guard state.isUpgraded || !bucket.isAccount && request.purpose != .reset else {
            return .unavailable(.notUpgraded, limit: bucket.burst)
        }
        if bucket.isAccount { return state.windows.decide(request, in: path?.directory, now: clock.now) }
        let now = clock.now.ns
        let tat = max(state.tats[request.bucket.id] ?? now, now)
        if request.purpose == .reset {
            state.tats[bucket.id] = nil
            return bucket.decision(allowed: true, cost: 0, tat: AxisTime(ns: tat), at: AxisTime(ns: now))
        }
        let time = request.purpose == .giveBack ? max(now - tat, -request.time!) : request.time!
        let wait = max(0, tat + time - bucket.room - now)
        let isAllowed = wait <= request.maximumWait
        if isAllowed { state.tats[request.bucket.id] = tat + time }
        var decision = bucket.decision(
            allowed: isAllowed, cost: request.cost, tat: AxisTime(ns: isAllowed ? tat + time : tat),
            at: AxisTime(ns: now))
        if isAllowed { decision.dueIn = wait }
        if !isAllowed, request.bucket.isShadow {
            decision.outcome = .allowed
            decision.isShadowed = true
        }
        return decision
    }
}
