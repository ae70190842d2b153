import LimiterCore
import Synchronization

/// The HTTP requests that wait for a decision of the runtime.
///
/// Their number is limited by the number of connections: each has one request with at most
/// ``AcquireBody/maximumPermits`` permits.
final class PendingDecisions: DecisionSink {
    private struct State {
        var nextNumber: UInt64 = 1
        var waiting: [UInt64: CheckedContinuation<(Decision, HeldSpan?), Never>] = [:]
        /// The spans of requests that gather. They arrive just before the decisions.
        var spans: [UInt64: HeldSpan] = [:]
    }

    private let state = Mutex(State())

    /// The number of waiting requests.
    var count: Int { state.withLock { $0.waiting.count } }

    /// Submits a request, with a number of its own, and waits for the decision; what it gathered comes with it. It
    /// ignores cancellation, because the handler always decides in the end.
    func decide(_ request: PendingRequest, by handler: any PendingRequestHandler) async -> (Decision, HeldSpan?) {
        var request = request
        return await withCheckedContinuation { continuation in
            request.number = state.withLock { state in
                defer { state.nextNumber += 1 }
                state.waiting[state.nextNumber] = continuation
                return state.nextNumber
            }
            handler.submit([request], to: self)
        }
    }

    /// Resumes the requests that wait for these decisions. Other decisions are ignored.
    func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        let ready = state.withLock { state in
            decisions.compactMap { number, decision in
                state.waiting.removeValue(forKey: number).map {
                    ($0, decision, state.spans.removeValue(forKey: number))
                }
            }
        }
        // Outside the lock, because resuming may run other code.
        for (continuation, decision, span) in ready { continuation.resume(returning: (decision, span)) }
    }

    func deliver(spans: [(number: UInt64, span: HeldSpan)]) {
        state.withLock { state in
            for (number, span) in spans where state.waiting[number] != nil { state.spans[number] = span }
        }
    }
}
