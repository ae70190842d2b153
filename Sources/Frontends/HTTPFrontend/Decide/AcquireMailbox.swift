import MillraceConnections
import MillraceLimiterCore
import NIOCore
import Synchronization

/// The requests of one event loop that wait for a decision of the runtime: at most one for each connection. It also
/// knows the connections whose answers have not been flushed yet.
final class AcquireMailbox: LoopMailbox, @unchecked Sendable {
    private var waiting: [UInt64: AcquireHandler] = [:]
    private var lastNumber: UInt64 = 0
    /// The answers about several permits. They arrive just before their decisions, on the runtime's thread.
    private let arrived = Mutex<[(number: UInt64, answer: JointAnswer)]>([])
    private var joint: [UInt64: JointAnswer] = [:]
    private var unflushed: [AcquireHandler] = []

    /// Flushes a connection at the end of this turn of the event loop. A client with several connections then gets its
    /// answers together, and wakes up only once.
    func flushSoon(_ connection: AcquireHandler) {
        eventLoop.preconditionInEventLoop()
        if unflushed.isEmpty { eventLoop.execute { for next in self.unflushed.takeAll() { next.flushAnswers() } } }
        unflushed.append(connection)
    }

    /// Submits the request of a connection, with a number of its own.
    func submit(_ request: PendingRequest, for connection: AcquireHandler) {
        eventLoop.preconditionInEventLoop()
        lastNumber += 1
        var request = request
        (request.number, request.hangUp) = (lastNumber, connection.hangUp)
        waiting[lastNumber] = connection
        submit([request])
    }

    override func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) { arrived.withLock { $0 += answers } }

    override func receive(_ decisions: [(number: UInt64, decision: Decision)]) {
        for (number, answer) in arrived.withLock({ $0.takeAll() }) { joint[number] = answer }
        for (number, decision) in decisions {
            let permits: JointAnswer? = joint.isEmpty ? nil : joint.removeValue(forKey: number)
            waiting.removeValue(forKey: number)?.decided(decision, joint: permits)
        }
    }
}
