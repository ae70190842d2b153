import EnvoyRateLimit
import FrontendBudget
import LimiterCore
import NIOCore
import NIOHTTP2
import Synchronization

/// The calls of one event loop that wait for decisions of the runtime.
final class WaitingCalls: LoopMailbox, @unchecked Sendable {
    fileprivate final class Call {
        var check: RateLimitCheck
        /// The number of decisions that are missing.
        var missing: Int
        /// Where the answer goes; nil once nobody waits for it.
        var caller: (connection: ConnectionHandler, stream: HTTP2StreamID)?

        init(_ check: RateLimitCheck, missing: Int, caller: (ConnectionHandler, HTTP2StreamID)) {
            self.check = check
            self.missing = missing
            self.caller = caller
        }
    }

    /// A handle for cancelling a waiting call.
    struct Ticket {
        fileprivate let call: Call

        /// Call it on the event loop. What the call has taken is put back where that is possible.
        func cancel() { call.caller = nil }
    }

    private let path: DecisionPath
    /// The spans that came before their decisions.
    private let spans = Mutex<[UInt64: HeldSpan]>([:])
    private var waiting: [UInt64: (call: Call, index: Int)] = [:]
    private var lastNumber: UInt64 = 0

    init(eventLoop: any EventLoop, path: DecisionPath, handler: any PendingRequestHandler) {
        self.path = path
        super.init(eventLoop: eventLoop, handler: handler)
    }

    /// Submits what a check could not decide at once. The answer goes to the connection.
    func submit(
        _ requests: [PendingRequest], of check: RateLimitCheck, from connection: ConnectionHandler,
        stream: HTTP2StreamID
    ) -> Ticket {
        eventLoop.preconditionInEventLoop()
        let call = Call(check, missing: requests.count, caller: (connection, stream))
        submit(requests, for: call)
        return Ticket(call: call)
    }

    private func submit(_ requests: [PendingRequest], for call: Call) {
        submit(
            requests.map { request in
                var request = request
                lastNumber += 1
                waiting[lastNumber] = (call, Int(request.number))
                request.number = lastNumber
                return request
            })
    }

    override func deliver(spans: [(number: UInt64, span: HeldSpan)]) {
        self.spans.withLock { known in for (number, span) in spans { known[number] = span } }
    }

    override func receive(_ decisions: [(number: UInt64, decision: Decision)]) {
        let spans = spans.withLock { known in decisions.map { known.removeValue(forKey: $0.number) } }
        var touched: [ObjectIdentifier: ConnectionHandler] = [:]
        for ((number, decision), span) in zip(decisions, spans) {
            guard let (call, index) = waiting.removeValue(forKey: number) else { continue }
            if let request = call.check.smallerCharge(index, after: decision) {
                submit([request], for: call)
                continue
            }
            call.check.answer(index, decision, span)
            call.missing -= 1
            guard call.missing == 0 else { continue }
            guard let (connection, stream) = call.caller else {
                call.check.giveUp(on: path, now: path.clock())
                continue
            }
            let looks = call.check.returnIfRefused(on: path, now: path.clock())
            guard looks.isEmpty else {
                call.missing = looks.count
                submit(looks, for: call)
                continue
            }
            connection.decided(
                stream, Result { () throws(CallFailure) in try call.check.reply(on: path, now: path.clock()) })
            touched[ObjectIdentifier(connection)] = connection
        }
        for connection in touched.values { connection.flush() }
    }
}
