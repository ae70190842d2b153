package import MillraceLimiterCore
import MillraceSystemTime
import Synchronization

/// Answers gubernator's `GetRateLimits` for a front end. Safe to use from any thread.
package final class GubernatorService: Sendable {
    /// What has become of a call.
    package enum Start {
        case answered([GubernatorAnswer])
        /// The answers go to the call's `reply`.
        case waiting
        /// The node does not know its cluster yet.
        case notReady
    }

    /// The maximum number of requests in one call.
    package static let maximumRequests: Int = 1_000
    /// What gubernator says about a call with more.
    package static let tooManyRequests: String = "Requests.RateLimits list too large; max size is '\(maximumRequests)'"
    /// The maximum length of a call, in bytes.
    package static let maximumBytes: Int = 1 << 20
    /// So many requests of each call may always wait for the runtime. The front end limits the number of calls.
    package static let freePlaces: Int = 16

    private let path: SharedAllowances
    private let handler: any PendingRequestHandler
    /// The places that are left for further requests.
    private let places: Mutex<Int>

    /// `places` is the maximum number of requests that wait for the runtime, beyond the first few of each call.
    package init(path: SharedAllowances, handler: any PendingRequestHandler, places: Int = 16_384) {
        (self.path, self.handler) = (path, handler)
        self.places = Mutex(places)
    }

    /// Decides the requests of a call. If they have to wait, `reply` is called once on any thread, perhaps before this
    /// returns. It must return at once.
    package func decide(
        _ requests: [GubernatorRequest], reply: @escaping @Sendable ([GubernatorAnswer]) -> Void
    ) -> Start {
        guard let directory = path.directory else { return .notReady }
        var call = GubernatorCall(
            requests, in: directory, on: path, now: path.clock(), wallTime: GubernatorService.wallTime)
        if let answers = call.answers { return .answered(answers) }
        let granted: Int = places.withLock { [wanted = call.waitingCount - GubernatorService.freePlaces] left in
            let granted: Int = min(max(0, wanted), left)
            left -= granted
            return granted
        }
        let first: [PendingRequest] = call.start(maximum: GubernatorService.freePlaces + granted)
        let sink = WaitingCall(call, handler: handler) { [self] answers in
            places.withLock { $0 += granted }
            reply(answers)
        }
        handler.submit(first, to: sink)
        return .waiting
    }

    /// The same for a task; nil if the node is not ready. It ignores cancellation, because the runtime always answers.
    package func answers(to requests: [GubernatorRequest]) async -> [GubernatorAnswer]? {
        await withCheckedContinuation { continuation in
            switch decide(requests, reply: { continuation.resume(returning: $0) }) {
            case .answered(let answers): continuation.resume(returning: answers)
            case .notReady: continuation.resume(returning: nil)
            case .waiting: break
            }
        }
    }

    /// Milliseconds since 1970. No decision depends on it.
    fileprivate static var wallTime: Int64 { SystemClock.wall() / GubernatorRequest.millisecond }
}

/// A call that waits for the runtime, which keeps it alive.
private final class WaitingCall: DecisionSink {
    private let call: Mutex<GubernatorCall>
    private let handler: any PendingRequestHandler
    private let reply: @Sendable ([GubernatorAnswer]) -> Void

    init(
        _ call: GubernatorCall, handler: any PendingRequestHandler,
        reply: @escaping @Sendable ([GubernatorAnswer]) -> Void
    ) {
        self.call = Mutex(call)
        (self.handler, self.reply) = (handler, reply)
    }

    func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        guard !decisions.isEmpty else { return }
        let time: Int64 = GubernatorService.wallTime
        let (next, answers) = call.withLock { call in
            (decisions.flatMap { call.decided($0.number, $0.decision, wallTime: time) }, call.answers)
        }
        if !next.isEmpty { handler.submit(next, to: self) }
        if let answers { reply(answers) }
    }
}
