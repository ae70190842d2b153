import Synchronization

/// The requests for trial rules, which run alongside active ones.
///
/// Whatever the active rule decides, the request also goes to the trial rule's bucket, which counts it but never
/// refuses it. No caller waits for that, so the owners' answers are discarded here.
public final class Trials: DecisionSink {
    /// The maximum number of requests that wait for owners. Further ones are not counted, so that trials never crowd
    /// out real requests.
    public static let maximumWaiting = 4_096

    private let waiting = Atomic<Int>(0)
    private let handler = Callback<PendingRequest>()

    /// From now on, `handler` gets what only owners can decide, and passes the decisions to ``deliver(_:)``.
    public func ask(_ handler: @escaping @Sendable (PendingRequest) -> Void) {
        self.handler.set(handler)
    }

    /// The number of requests that wait for owners.
    var waitingCount: Int { waiting.load(ordering: .relaxed) }

    fileprivate func submit(_ request: PendingRequest) {
        guard handler.isSet else { return }
        guard waiting.add(1, ordering: .relaxed).newValue <= Trials.maximumWaiting else {
            waiting.subtract(1, ordering: .relaxed)
            return
        }
        handler.call(request)
    }

    public func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        waiting.subtract(decisions.count, ordering: .relaxed)
    }
}

extension SharedAllowances {
    /// Passes a request to the recorder and to its trial rule.
    public func tell(_ request: WatchedRequest) {
        guard let directory else { return }
        record(request, directory)
        tryRule(beside: request, by: directory)
    }

    private func tryRule(beside request: WatchedRequest, by directory: RuleDirectory) {
        // If a request could not be decided, its caller will probably retry.
        guard request.cost > 0, request.purpose != .giveBack, request.decision.outcome != .unavailable,
            let bucket = directory.trial(of: request)
        else { return }
        let now = clock()
        if request.purpose == .charge {
            let call = Call(charging: request.cost, to: bucket, key: request.key)
            if case .pending(let owed) = submit(call, drift: directory.drift, now: now) { trials.submit(owed) }
        } else if decide(bucket, cost: request.cost, drift: directory.drift, now: now) == nil {
            trials.submit(
                PendingRequest(
                    bucket: bucket, key: request.key, cost: request.cost, maximumWait: bucket.maximumWait, number: 0))
        }
    }
}
