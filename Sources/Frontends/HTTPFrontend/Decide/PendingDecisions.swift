import MillraceLimiterCore
import Synchronization

/// The HTTP requests that wait for a decision of the runtime.
///
/// Their number is limited by the number of connections, each of which has one request, and by the ``BatchDoor``.
final class PendingDecisions: DecisionSink {
    /// Requests that were submitted together, and are answered together.
    private struct Group {
        var answers: [Call.Answer?]
        var missing: Int
        let continuation: CheckedContinuation<[Call.Answer?], Never>
    }

    private struct State {
        var nextGroup: UInt64 = 1
        var groups: [UInt64: Group] = [:]
        /// The answers to joint calls. They arrive just before the decisions.
        var joint: [UInt64: JointAnswer] = [:]
    }

    private let state = Mutex(State())

    /// A request's number is its group's times this, plus its place in the group.
    private static let places = UInt64(BatchScanner.maximumCalls)

    /// The number of waiting requests.
    var count: Int { state.withLock { $0.groups.values.reduce(0) { $0 + $1.missing } } }

    /// Submits requests, with numbers of its own, and waits for their answers, which have the same order. It ignores
    /// cancellation, because the handler always decides in the end.
    func decide(all requests: consuming [PendingRequest], by handler: any PendingRequestHandler) async -> [Call.Answer]
    {
        precondition(requests.count <= Self.places, "\(requests.count) requests in one group")
        guard !requests.isEmpty else { return [] }
        var numbered: [PendingRequest] = requests
        let answers: [Call.Answer?] = await withCheckedContinuation { continuation in
            let group = Group(
                answers: Array(repeating: nil, count: numbered.count), missing: numbered.count,
                continuation: continuation)
            let first: UInt64 = state.withLock { state in
                defer { state.nextGroup += 1 }
                state.groups[state.nextGroup] = group
                return state.nextGroup * Self.places
            }
            let hangUp: HangUp? = RequestLoop.hangUp
            for place in numbered.indices {
                (numbered[place].number, numbered[place].hangUp) = (first + UInt64(place), hangUp)
            }
            handler.submit(numbered, to: self)
        }
        return answers.compactMap(\.self)
    }

    /// Resumes the groups whose last decisions these are. Decisions that nobody waits for are ignored.
    func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        let ready: [Group] = state.withLock { state in
            decisions.compactMap { number, decision in
                let joint: JointAnswer? = state.joint.isEmpty ? nil : state.joint.removeValue(forKey: number)
                let place = Int(number % Self.places)
                guard let at = state.groups.index(forKey: number / Self.places),
                    case .some(nil) = state.groups.values[at].answers.dropFirst(place).first
                else { return nil }
                state.groups.values[at].answers[place] = Call.Answer(decision, joint: joint)
                state.groups.values[at].missing -= 1
                return state.groups.values[at].missing == 0 ? state.groups.remove(at: at).value : nil
            }
        }
        // Outside the lock, because resuming may run other code.
        for group in ready { group.continuation.resume(returning: group.answers) }
    }

    func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) {
        state.withLock { state in
            for (number, answer) in answers where state.groups[number / Self.places] != nil {
                state.joint[number] = answer
            }
        }
    }
}
