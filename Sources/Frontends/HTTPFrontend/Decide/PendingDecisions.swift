import MillraceLimiterCore
import Synchronization

/// The HTTP requests that wait for a decision of the runtime.
///
/// Their number is limited by the number of connections: each has one request, which makes one call, or one
/// for each descriptor.
final class PendingDecisions: DecisionSink {
    private struct State {
        var nextNumber: UInt64 = 1
        var waiting: [UInt64: CheckedContinuation<Call.Answer, Never>] = [:]
        /// The answers to joint calls. They arrive just before the decisions.
        var joint: [UInt64: JointAnswer] = [:]
    }

    private let state = Mutex(State())

    /// The number of waiting requests.
    var count: Int { state.withLock { $0.waiting.count } }

    /// Submits a request, with a number of its own, and waits for the answer. It
    /// ignores cancellation, because the handler always decides in the end.
    func decide(_ request: PendingRequest, by handler: any PendingRequestHandler) async -> Call.Answer {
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
                    ($0, Call.Answer(decision, joint: state.joint.removeValue(forKey: number)))
                }
            }
        }
        // Outside the lock, because resuming may run other code.
        for (continuation, answer) in ready { continuation.resume(returning: answer) }
    }

    func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) {
        state.withLock { state in
            for (number, answer) in answers where state.waiting[number] != nil { state.joint[number] = answer }
        }
    }
}
