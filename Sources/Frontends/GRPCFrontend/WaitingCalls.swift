import MillraceConnections
import MillraceEnvoyRateLimit
import MillraceLimiterCore
import NIOCore
import NIOHTTP2
import Synchronization

/// The calls of one event loop that wait for decisions of the runtime.
final class WaitingCalls: LoopMailbox, @unchecked Sendable {
    fileprivate final class Call {
        var exchange: any Exchange
        /// The number of decisions that are missing.
        var missing: Int = 0
        /// Where the answer goes; nil once nobody waits for it.
        var caller: (connection: ConnectionHandler, stream: HTTP2StreamID)?
        /// For the history, if the call moves a rule to the log.
        let author: String
        let hangUp = HangUp()

        init(_ exchange: any Exchange, caller: (ConnectionHandler, HTTP2StreamID), author: String) {
            self.author = author
            self.exchange = exchange
            self.caller = caller
        }
    }

    /// A handle for cancelling a waiting call.
    struct Ticket {
        fileprivate let call: Call

        /// Call it on the event loop. The call takes no further tokens, and its reservation is cancelled.
        func cancel() {
            call.caller = nil
            call.hangUp.note()
        }
    }

    private let path: SharedAllowances
    /// The answers to joint calls, which come before their decisions.
    private let joint = Mutex<[UInt64: JointAnswer]>([:])
    private var waiting: [UInt64: (call: Call, number: UInt64)] = [:]
    private var lastNumber: UInt64 = 0

    init(eventLoop: any EventLoop, path: SharedAllowances, handler: any PendingRequestHandler) {
        self.path = path
        super.init(eventLoop: eventLoop, handler: handler)
    }

    /// Submits what an exchange could not decide at once. The answer goes to the connection.
    func submit(
        _ requests: [PendingRequest], of exchange: any Exchange, from connection: ConnectionHandler,
        stream: HTTP2StreamID, by author: String
    ) -> Ticket {
        eventLoop.preconditionInEventLoop()
        let call = Call(exchange, caller: (connection, stream), author: author)
        submit(requests, for: call)
        return Ticket(call: call)
    }

    private func submit(_ requests: [PendingRequest], for call: Call) {
        call.missing = requests.count
        submit(
            requests.map { request in
                path.noteCaller(call.author, of: request)
                var request = request
                lastNumber += 1
                waiting[lastNumber] = (call, request.number)
                (request.number, request.hangUp) = (lastNumber, call.hangUp)
                return request
            })
    }

    override func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) {
        joint.withLock { known in for (number, answer) in answers { known[number] = answer } }
    }

    override func receive(_ decisions: [(number: UInt64, decision: Decision)]) {
        let answers: [JointAnswer?] = joint.withLock { known in decisions.map { known.removeValue(forKey: $0.number) } }
        var touched: [ObjectIdentifier: ConnectionHandler] = [:]
        for ((number, decision), joint) in zip(decisions, answers) {
            guard let (call, own) = waiting.removeValue(forKey: number) else { continue }
            call.exchange.take(MillraceLimiterCore.Call.Answer(decision, joint: joint), to: own)
            call.missing -= 1
            guard call.missing == 0 else { continue }
            if call.caller == nil { call.exchange.abandon() }
            submit(call.exchange.proceed(on: path), for: call)
            guard call.missing == 0, let (connection, stream) = call.caller else { continue }
            connection.decided(stream, Result { () throws(CallFailure) in try call.exchange.reply() })
            touched[ObjectIdentifier(connection)] = connection
        }
        for connection in touched.values { connection.flush() }
    }
}
