public import MillraceLimiterCore
public import NIOCore
import Synchronization

/// Carries requests and decisions between the connections of one event loop and the runtime.
///
/// The requests of one turn of the event loop are submitted in batches. Decisions arrive on any thread, and wake the
/// event loop once for a batch. A front end overrides ``receive(_:)``.
///
/// `@unchecked Sendable`: a lock protects ``inbox``. The other mutable properties, including those of subclasses, are
/// only used on the event loop, which the functions check.
open class LoopMailbox: DecisionSink, @unchecked Sendable {
    public final let eventLoop: any EventLoop
    private final let handler: any PendingRequestHandler
    private final let inbox = Mutex<[(number: UInt64, decision: Decision)]>([])
    /// It takes turns with the inbox, so that neither grows anew for each batch.
    private final var spareInbox: [(number: UInt64, decision: Decision)] = []
    private final var outbox: [PendingRequest] = []
    /// The size of the largest recent batch. The next one may be as large.
    private final var recentBatch: Int = 0

    /// A batch of this size is submitted at once, so the runtime can work while the front end is still reading.
    package static let fullBatch = 128
    /// An inbox that has grown beyond this is freed.
    private static let largestSpare: Int = 4_096

    public init(eventLoop: any EventLoop, handler: any PendingRequestHandler) {
        self.eventLoop = eventLoop
        self.handler = handler
    }

    /// Takes the requests of a connection. They are submitted with those of others, at the latest at the end of this
    /// turn of the event loop.
    public final func submit(_ requests: [PendingRequest]) {
        eventLoop.preconditionInEventLoop()
        guard !requests.isEmpty else { return }
        if outbox.isEmpty {
            eventLoop.execute { self.flush() }
            outbox.reserveCapacity(recentBatch)
        }
        outbox.append(contentsOf: requests)
        if outbox.count >= LoopMailbox.fullBatch { flush() }
    }

    private final func flush() {
        guard !outbox.isEmpty else { return }
        recentBatch = min(max(outbox.count, recentBatch * 7 / 8), 2 * LoopMailbox.fullBatch)
        handler.submit(outbox.takeAll(), to: self)
    }

    public final func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        guard !decisions.isEmpty else { return }
        let isFirst = inbox.withLock { inbox in
            defer { inbox += decisions }
            return inbox.isEmpty
        }
        if isFirst { eventLoop.execute { self.drain() } }
    }

    /// Receives the answers to joint calls, on any thread. Their decisions follow.
    open func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) {}

    private final func drain() {
        var decisions: [(number: UInt64, decision: Decision)] = spareInbox.takeAll()
        inbox.withLock { swap(&$0, &decisions) }
        receive(decisions)
        decisions.removeAll(keepingCapacity: decisions.capacity <= LoopMailbox.largestSpare)
        spareInbox = decisions
    }

    /// Passes decisions on to the connections. Called on the event loop.
    open func receive(_ decisions: [(number: UInt64, decision: Decision)]) {}
}
