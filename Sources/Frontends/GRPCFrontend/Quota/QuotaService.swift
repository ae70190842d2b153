import MillraceBasics
import MillraceDataPlaneShares
import MillraceDescriptors
import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOCore
import NIOHTTP2
import Synchronization

/// `RateLimitQuotaService` for all connections of the server: takes the data planes' reports, and sends them
/// assignments.
///
/// `@unchecked Sendable`: the mutable properties are only used on the event loop, which their functions check.
final class QuotaService: DecisionSink, @unchecked Sendable {
    private struct Stream {
        let connection: NIOLoopBound<ConnectionHandler>
        let number: HTTP2StreamID
        /// The memory used by its subscriptions, as last reported to its connection.
        var bytes = 0
    }

    private let eventLoop: any EventLoop
    private let path: SharedAllowances
    private let handler: any PendingRequestHandler
    private let network: (any QuotaNetwork)?
    private let lastStream = Atomic<UInt64>(0)
    /// The reports that wait for the event loop.
    private let waitingReports = Atomic(0)

    private var table: SubscriptionTable
    private var streams: [QuotaStreamID: Stream] = [:]
    private var isTicking = false

    /// The maximum number of buckets in a message.
    private static let maximumBuckets = 1_000
    /// The maximum number of bucket reports queued for the event loop, across all data planes.
    static let maximumWaitingReports = 65_536

    init(
        eventLoop: any EventLoop, path: SharedAllowances, handler: any PendingRequestHandler,
        network: (any QuotaNetwork)?, maximumBytes: Int
    ) {
        table = SubscriptionTable(maximumBytes: maximumBytes)
        self.eventLoop = eventLoop
        self.path = path
        self.handler = handler
        self.network = network
        network?.listen { [weak self] notice, node in self?.hear(notice, from: node) }
    }

    // MARK: Streams

    /// Begins a stream. Called on the event loop of its connection.
    func open(_ number: HTTP2StreamID, of connection: ConnectionHandler, on loop: any EventLoop) -> QuotaStreamID {
        let id = QuotaStreamID(rawValue: lastStream.add(1, ordering: .relaxed).newValue)
        let stream = Stream(connection: NIOLoopBound(connection, eventLoop: loop), number: number)
        eventLoop.execute { [self] in
            streams[id] = stream
            if !isTicking { scheduleTick() }
        }
        return id
    }

    func close(_ id: QuotaStreamID) {
        eventLoop.execute { [self] in
            streams[id] = nil
            table.end(id)
            noteFigures()
        }
    }

    /// Takes the message of a data plane, on any event loop.
    func report(
        _ message: RateLimitQuotaUsageReports, domain: String, isCrowded: Bool, from id: QuotaStreamID,
        by caller: Caller
    )
        throws(CallFailure)
    {
        guard let directory = path.directory else { throw CallFailure(.starting) }
        if directory.domain(named: domain) == nil { caller.noteUnknown(domain: domain) }
        let count = message.bucketQuotaUsages.count
        guard enter(count) else {
            throw CallFailure(
                .resourceExhausted,
                "more than \(QuotaService.maximumWaitingReports) bucket reports are queued here: try again later")
        }
        let reports = message.bucketQuotaUsages.map {
            QuotaReport($0, domain: domain, isCrowded: isCrowded, in: directory)
        }
        eventLoop.execute { [self] in
            defer { waitingReports.subtract(count, ordering: .relaxed) }
            guard streams[id] != nil else { return }
            let now = path.clock()
            for report in reports { table.report(report, from: id, at: now) }
            proceed()
        }
    }

    /// Whether `count` more reports may wait for the event loop.
    private func enter(_ count: Int) -> Bool {
        guard waitingReports.add(count, ordering: .relaxed).newValue > QuotaService.maximumWaitingReports else {
            return true
        }
        waitingReports.subtract(count, ordering: .relaxed)
        return false
    }

    // MARK: Other nodes

    /// Receives another node's demand. If the queue is full, the notice is dropped, since it will be repeated.
    private func hear(_ notice: DemandNotice, from node: NodeID) {
        let count = notice.items.count
        guard enter(count) else { return }
        eventLoop.execute { [self] in
            waitingReports.subtract(count, ordering: .relaxed)
            table.hear(notice, from: node, at: path.clock())
        }
    }

    private func noteFigures() {
        guard let network else { return }
        var figures = table.figures
        figures.streams = streams.count
        network.note(figures)
    }

    // MARK: Decisions and time

    func deliver(_ decisions: [(number: UInt64, decision: Decision)]) {
        eventLoop.execute { [self] in
            let now = path.clock()
            for (number, decision) in decisions { table.decided(number, decision, at: now) }
            proceed()
        }
    }

    /// Wakes up from time to time, as long as there are streams.
    private func scheduleTick() {
        isTicking = true
        // If all nodes bought at the same time, the same one would always come first.
        let time = SubscriptionTable.tickTime * Int64.random(in: 80...120) / 100
        eventLoop.assumeIsolated().scheduleTask(in: .nanoseconds(time)) { [self] in
            isTicking = false
            table.proceed(at: path.clock())
            proceed()
            claimMemory()
            if let notice = table.takeNotice() { network?.send(notice) }
            noteFigures()
            if !streams.isEmpty { scheduleTick() }
        }
    }

    /// Tells each connection how much memory its subscriptions use, if that has changed.
    private func claimMemory() {
        for (id, stream) in streams where stream.bytes != table.bytes(of: id) {
            let bytes = table.bytes(of: id)
            streams[id]?.bytes = bytes
            stream.connection.eventLoop.execute {
                stream.connection.value.holdSubscriptions(bytes: bytes, on: stream.number)
            }
        }
    }

    /// Buys and sends what has become due.
    private func proceed() {
        eventLoop.preconditionInEventLoop()
        guard let drift = path.directory?.drift else { return }
        var undecided: [PendingRequest] = []
        var messages: [SubscriptionTable.Message] = []
        while true {
            let steps = table.takeSteps()
            messages += steps.messages
            if steps.calls.isEmpty { break }
            let now = path.clock()
            for call in steps.calls {
                switch path.submit(call, drift: drift, now: now) {
                case .answered(let answer): table.decided(call.request.number, answer.decision, at: now)
                case .pending(let request): undecided.append(request)
                }
            }
        }
        if !undecided.isEmpty { handler.submit(undecided, to: self) }
        send(messages)
    }

    private func send(_ messages: [SubscriptionTable.Message]) {
        for (id, messages) in Dictionary(grouping: messages, by: \.stream) {
            guard let stream = streams[id] else { continue }
            for start in Swift.stride(from: 0, to: messages.count, by: QuotaService.maximumBuckets) {
                let part = messages[start..<min(start + QuotaService.maximumBuckets, messages.count)]
                let response = RateLimitQuotaResponse(part).encoded
                stream.connection.eventLoop.execute { stream.connection.value.push(response, on: stream.number) }
            }
        }
    }
}
