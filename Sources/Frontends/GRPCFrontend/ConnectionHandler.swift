import Logging
import MillraceAccessTokens
import MillraceConnections
import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import MillraceGubernator
import MillraceLimiterCore
import MillraceWire
import NIOCore
import NIOHPACK
import NIOHTTP2
import SwiftProtobuf

/// Answers the calls of one connection, from HTTP/2 frames to HTTP/2 frames.
///
/// It works without a channel for each stream, which would cost more than most decisions. All calls of one read are
/// decided before the answers are flushed together. Everything runs on the channel's event loop.
///
/// It does not use grpc-swift-2, whose streams are asynchronous sequences. That library serves a constant response at a
/// quarter of the rate of swift-nio-http2 alone.
final class ConnectionHandler: ChannelDuplexHandler, PacedReader {
    typealias InboundIn = HTTP2Frame
    typealias OutboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    /// The event that closes the connection if it has been idle for too long.
    struct IdleCheck {
        /// The time between two checks. A connection whose buffers have grown may be idle for this long.
        let pause: TimeAmount
        /// How long other connections may be idle.
        let idleTime: TimeAmount
    }

    /// A call that is not answered completely.
    private struct Call {
        var method: Method
        /// Nil if the method needs no token.
        var caller: Caller?
        var timeout: TimeAmount?
        /// Whether it reports tokens that were used already.
        var isCharge = false
        var messages: MessageReader
        /// The bytes of messages that the client may not have read yet. The last one of an answer does not count.
        var sentBytes = 0
        /// The part of ``ConnectionHandler/heldBytes`` that belongs to it.
        var heldBytes = 0
        /// Whether the client has sent everything.
        var isInputEnded = false
        /// Whether the head of the answer was sent. Several messages may follow it.
        var hasHead = false
        /// Whether its message has arrived, and it waits for ``ConnectionHandler/decided(_:_:)``.
        var isWaiting: Bool = false
        /// Set while a call of Envoy waits for decisions.
        var ticket: WaitingCalls.Ticket?
        var deadline: Scheduled<Void>?
        /// The service whose health it watches, and what it was told last.
        var watched: (service: String, status: HealthCheckResponse.ServingStatus)?
        /// A data plane's stream to the quota service.
        var quotas: Quotas?

        init(_ method: Method, timeout: TimeAmount?) {
            self.method = method
            self.timeout = timeout
            messages = method.reader
        }

        /// The memory that this call currently uses, in bytes.
        var currentBytes: Int {
            func length(_ text: String?) -> Int { text?.utf8.count ?? 0 }
            let texts = length(watched?.service) + length(quotas?.domain) + length(quotas?.authorization)
            return messages.storageBytes + sentBytes + texts + (quotas?.subscribedBytes ?? 0)
        }
    }

    private struct Quotas {
        let stream: QuotaStreamID
        let authorization: String?
        /// Only the first message must have it.
        var domain = ""
        /// The memory of its subscriptions.
        var subscribedBytes = 0
    }

    private let waiting: WaitingCalls
    private let quotas: QuotaService
    private let gubernator: GubernatorService
    private let health: HealthService
    private let logger: Logger
    private var limiter: RateLimitService
    private var callers: CallerCheck
    private var allotment: BufferBudget.Allotment
    private var calls: [HTTP2StreamID: Call] = [:]
    /// The newest stream. Clients number their streams upwards.
    private var lastStream = HTTP2StreamID.rootStream
    /// The bytes that the node holds for all calls.
    private var heldBytes = 0
    /// The number of open streams, including those whose answer the client has not read.
    private var openStreams = 0
    private var needsFlush = false
    private var isFlushing = false
    private var isWritable = true
    private var isReadWanted = false
    private var healthWatch: Scheduled<Void>?
    private var frames = FrameCutter()
    private var entry: (gate: Gate, place: BufferBudget.Place)?
    private var isStranger = true
    private var growth = BufferGrowth()
    /// The minimum time for which the connection will have been idle at the next ``IdleCheck``.
    private var idleTime = TimeAmount.zero
    private var hasSaidFarewell = false
    /// Whether the connection closes with its last call.
    private var isClosing = false
    /// Nil after the connection has been closed.
    private var context: ChannelHandlerContext?

    /// The number of bytes that a client may send on all streams together before the node has read them.
    private static let connectionWindow = 1 << 20
    /// The maximum number of bytes that wait until a data plane reads its assignments. These repeat the names in its
    /// report.
    static let maximumUnreadBytes = 4 * MessageReader.maximumReportBytes
    /// While a connection holds more bytes than this, long rate limit requests are refused. Otherwise visitors could
    /// make the node close their proxy's connection for lack of memory.
    static let crowdedBytes = 8 << 20
    /// The memory that an open stream needs here and in the HTTP/2 handler, in bytes.
    static let streamBytes = 1 << 10
    /// How often watchers of the node's health are served.
    private static let healthPause = TimeAmount.seconds(1)
    /// What the ping of a graceful shutdown says. Clients send it back.
    private static let farewell = HTTP2PingData(withInteger: 0x6661_7265_7765_6c6c)

    init(
        path: SharedAllowances, waiting: WaitingCalls, quotas: QuotaService,
        gubernator: GubernatorService, options: GRPCServer.Options, logger: Logger
    ) {
        self.waiting = waiting
        self.quotas = quotas
        self.gubernator = gubernator
        self.logger = logger
        health = HealthService(isReady: options.isReady, memberCount: options.memberCount)
        limiter = RateLimitService(path: path)
        callers = CallerCheck(options.access, rejected: options.rejectedCalls)
        allotment = BufferBudget.Allotment(of: options.budget)
    }

    // MARK: Lifecycle

    /// Puts the connection under the budget, with a pacer before the HTTP/2 handler.
    func join(_ budget: BufferBudget, at place: BufferBudget.Place, of gate: Gate) throws {
        guard let pipeline = context?.pipeline.syncOperations else { throw ChannelError.ioOnClosedChannel }
        entry = (gate, place)
        let http2 = try pipeline.handler(type: NIOHTTP2Handler.self)
        try pipeline.addHandler(InputPacer(for: self, budget: budget), position: .before(http2))
        try pipeline.addHandler(HeaderTableRemover(), position: .before(http2))
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        leave()
        if let (gate, place) = entry.take() { gate.remove(context.channel, from: place) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        leave()
        context.fireChannelInactive()
    }

    private func leave() {
        context = nil
        healthWatch?.cancel()
        for call in calls.values { close(call) }
        calls = [:]
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // The HTTP/2 handler has reset the stream already. The connection can be used further.
        if error is NIOHTTP2Errors.StreamError { return }
        // Clients may disappear at any time, so this is not worth more than a debug message.
        logger.debug("connection closed", metadata: ["error": "\(error)"])
        context.close(promise: nil)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch event {
        case let event as NIOHTTP2WindowUpdatedEvent: openWindow(event)
        case is ChannelShouldQuiesceEvent: beginClosing()
        case is NIOHTTP2StreamCreatedEvent:
            openStreams += 1
            growth.peakStreams = max(growth.peakStreams, openStreams)
            idleTime = .zero
        case let event as StreamClosedEvent:
            openStreams -= 1
            // If the call is still unanswered, the client has given up on it.
            if let call = calls.removeValue(forKey: event.streamID) { close(call) }
            closeIfDone()
        case let check as IdleCheck: closeIfIdle(check)
        case let reason as Dismissal: explain(reason, context)
        default: break
        }
        context.fireUserInboundEventTriggered(event)
    }

    /// Lets the client send more, once it has used half of what it may send.
    private func openWindow(_ event: NIOHTTP2WindowUpdatedEvent) {
        guard let left = event.inboundWindowSize else { return }
        let isConnection = event.streamID == .rootStream
        let size = isConnection ? ConnectionHandler.connectionWindow : GRPCServer.streamWindow
        guard left < size / 2, isConnection || calls[event.streamID]?.isInputEnded == false else { return }
        write(event.streamID, .windowUpdate(windowSizeIncrement: size - left))
    }

    private func closeIfIdle(_ check: IdleCheck) {
        guard calls.isEmpty else { return }
        defer { idleTime += check.pause }
        guard idleTime >= (growth.isNoticeable(after: frames) ? check.pause : check.idleTime) else { return }
        // A client that does not answer the ping must not keep its connection.
        if hasSaidFarewell { finishClosing() } else { beginClosing() }
    }

    /// Tells the client to send further calls elsewhere.
    ///
    /// It may have sent some before it reads this. So the connection takes calls until the client has answered the
    /// ping: RFC 9113, section 6.8.
    private func beginClosing() {
        hasSaidFarewell = true
        write(.rootStream, .goAway(lastStreamID: .maxID, errorCode: .noError, opaqueData: nil))
        write(.rootStream, .ping(ConnectionHandler.farewell, ack: false))
        flush()
    }

    private func finishClosing() {
        write(.rootStream, .goAway(lastStreamID: lastStream, errorCode: .noError, opaqueData: nil))
        isClosing = true
        // These never end by themselves.
        for (stream, call) in calls where call.quotas != nil {
            end(stream, CallFailure(.unavailable, "this node is about to stop: use another one"))
        }
        flush()
    }

    // MARK: Reading

    func takePortion(of input: ByteBuffer) throws(Dismissal) -> Int { try frames.takePortion(of: input, now: .now()) }

    var decodedBytes: Int { frames.longestPortion + 2 * frames.openBlockBytes }

    /// Stops reading while the client does not read its answers.
    func read(context: ChannelHandlerContext) { if isWritable { context.read() } else { isReadWanted = true } }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        if !isWritable { growth.hasStalled = true }
        if isWritable, isReadWanted {
            isReadWanted = false
            context.read()
        }
        context.fireChannelWritabilityChanged()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        switch frame.payload {
        case .headers(let headers):
            // A second head on a stream has trailers, which mean nothing here.
            if frame.streamID > lastStream {
                lastStream = frame.streamID
                begin(frame.streamID, headers.headers)
            }
            if headers.endStream { receive(ByteBuffer(), isLast: true, on: frame.streamID) }
        case .data(let data):
            guard case .byteBuffer(let bytes) = data.data else { return }
            receive(bytes, isLast: data.endStream, on: frame.streamID)
        case .ping(ConnectionHandler.farewell, ack: true): finishClosing()
        default: return
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        flush()
        // An idle connection must not keep the storage.
        if calls.isEmpty { calls = [:] }
        context.fireChannelReadComplete()
    }

    /// Tells the budget what the connection holds, and closes it if that is too much.
    private func claimMemory() {
        guard let context else { return }
        let buffers = max(openStreams * ConnectionHandler.streamBytes, growth.keptBytes(after: frames))
        let isGranted = allotment.hold(heldBytes + buffers) {
            { [channel = context.channel] in Dismissal.memory.close(channel) }
        }
        if !isGranted { Dismissal.memory.close(context.channel) }
    }

    /// Tells the client why its connection is about to be closed.
    private func explain(_ reason: Dismissal, _ context: ChannelHandlerContext) {
        let text =
            switch reason {
            case .connections: "too many connections at this node"
            case .memory: "this node is short of memory, and this connection uses the most"
            case .excess: "too many cancelled calls or settings"
            }
        write(
            .rootStream,
            .goAway(lastStreamID: .maxID, errorCode: .enhanceYourCalm, opaqueData: ByteBuffer(string: text)))
        context.flush()
    }

    private func begin(_ stream: HTTP2StreamID, _ headers: HPACKHeaders) {
        do throws(CallHead.NoCall) {
            let head = try CallHead(headers)
            var caller: Caller?
            do throws(CallFailure) {
                guard let method = Method.byPath[head.path] else {
                    throw CallFailure(.unimplemented, "there is no method '\(head.path.prefix(200))'")
                }
                if method.needsToken {
                    caller = try callers.caller(of: method, with: head.authorization, at: context?.remoteAddress)
                    if isStranger { entry?.place.recognize() }
                    isStranger = false
                }
                let timeout = try head.timeout.map { text throws(CallFailure) in try CallTimeout.parse(text) }
                var call = Call(method, timeout: timeout)
                (call.caller, call.isCharge) = (caller, head.isCharge)
                if method == .streamQuotas { openQuotas(&call, on: stream, head.authorization) }
                keep(call, on: stream)
            } catch {
                caller?.note(error)
                write(stream, .end(error, hasHead: false))
            }
        } catch {
            write(stream, .headers(.init(headers: [":status": error.status], endStream: true)))
        }
    }

    /// Serves the messages in the data of a call.
    private func receive(_ data: ByteBuffer, isLast: Bool, on stream: HTTP2StreamID) {
        // The client may still be sending what was answered already.
        guard var call = calls.removeValue(forKey: stream) else { return }
        call.messages.append(data)
        call.isInputEnded = isLast
        if call.method == .shouldRateLimit, heldBytes > ConnectionHandler.crowdedBytes {
            call.messages.maximumBytes = MessageReader.maximumMessageBytes
        }
        do throws(CallFailure) {
            while let message = try call.messages.next() {
                // Most calls end here.
                if try serve(Array(message.readableBytesView), of: &call, on: stream) { return close(call) }
            }
            if isLast { try checkEnd(of: call) }
        } catch {
            fail(call, error, on: stream)
            return close(call)
        }
        keep(call, on: stream)
        // The call stays until the client has read the answer: then the stream is closed.
        if isLast, call.method.takesManyMessages { write(stream, .end) }
    }

    /// Puts a call back into ``calls``, and counts what it holds now.
    private func keep(_ call: Call, on stream: HTTP2StreamID) {
        var call = call
        call.messages.shrink()
        heldBytes += call.currentBytes - call.heldBytes
        call.heldBytes = call.currentBytes
        calls[stream] = call
    }

    private func end(_ stream: HTTP2StreamID, _ failure: CallFailure) {
        guard let call = calls.removeValue(forKey: stream) else { return }
        fail(call, failure, on: stream)
        close(call)
    }

    /// Releases what a call held. The call must no longer be in ``calls``.
    private func close(_ call: Call) {
        heldBytes -= call.heldBytes
        call.ticket?.cancel()
        call.deadline?.cancel()
        if let stream = call.quotas?.stream { quotas.close(stream) }
    }

    // MARK: Serving

    /// Serves one message. Returns true if the call is answered.
    private func serve(_ message: [UInt8], of call: inout Call, on stream: HTTP2StreamID) throws(CallFailure) -> Bool {
        guard !call.isWaiting else { throw .tooManyMessages }
        switch call.method {
        case .shouldRateLimit, .reserve, .commit:
            let step: RateLimitService.Step =
                switch call.method {
                case .reserve:
                    try limiter.reserve(message, from: context?.remoteAddress?.countedAddress ?? "", by: call.caller)
                case .commit: try limiter.commit(message)
                default: try limiter.start(message, isCharge: call.isCharge, by: call.caller)
                }
            switch step {
            case .answered(let response):
                respond(response, on: stream)
                return true
            case .undecided(let exchange, let requests):
                call.ticket = waiting.submit(
                    requests, of: exchange, from: self, stream: stream, by: call.caller?.name ?? "")
                wait(&call, on: stream)
            }
        case .getRateLimits: return try getRateLimits(message, of: &call, on: stream)
        case .healthCheck:
            guard health.isReady() else { throw CallFailure(.unavailable, "unhealthy: this node cannot decide") }
            let (reply, memberCount) = (replier(on: stream), health.memberCount)
            Task { reply(GubernatorHealthCheckResp(healthyAmong: await memberCount())) }
            wait(&call, on: stream)
        case .liveCheck:
            respond(GubernatorLiveCheckResp().encoded, on: stream)
            return true
        case .streamQuotas: try report(message, of: &call)
        case .checkHealth:
            let service = try HealthCheckRequest(message: message).service
            guard let status = health.status(of: service) else {
                throw CallFailure(.notFound, "there is no service '\(String(service.unicodeScalars.prefix(200)))'")
            }
            respond(HealthCheckResponse(status).encoded, on: stream)
            return true
        case .watchHealth:
            guard call.watched == nil else { throw .tooManyMessages }
            let service = try HealthCheckRequest(message: message).service
            let status = health.status(of: service) ?? .serviceUnknown
            call.watched = (service, status)
            send(HealthCheckResponse(status).encoded, of: &call, on: stream)
            if healthWatch == nil { watchHealth() }
        case .reflect, .reflectAlpha:
            send(Reflection.answer(try ServerReflectionRequest(message: message)).encoded, of: &call, on: stream)
        }
        return false
    }

    private func getRateLimits(
        _ message: [UInt8], of call: inout Call, on stream: HTTP2StreamID
    ) throws(CallFailure) -> Bool {
        let (reply, caller) = (replier(on: stream), call.caller)
        let start: GubernatorService.Start = gubernator.decide(try .init(message: message)) { answers in
            caller?.note(answers)
            reply(GubernatorGetRateLimitsResp(answers))
        }
        switch start {
        case .notReady: throw CallFailure(.starting)
        case .answered(let answers):
            caller?.note(answers)
            respond(GubernatorGetRateLimitsResp(answers).encoded, on: stream)
        case .waiting: wait(&call, on: stream)
        }
        return !call.isWaiting
    }

    private func wait(_ call: inout Call, on stream: HTTP2StreamID) {
        call.isWaiting = true
        call.deadline = call.timeout.map { expire(stream, after: $0) }
    }

    /// A function that answers a waiting call from any thread.
    private func replier(on stream: HTTP2StreamID) -> @Sendable (any Message) -> Void {
        let connection: NIOLoopBound<ConnectionHandler> = NIOLoopBound(self, eventLoop: waiting.eventLoop)
        return { response in
            connection.eventLoop.execute {
                connection.value.decided(stream, .success(response.encoded))
                connection.value.flush()
            }
        }
    }

    // MARK: Quotas

    private func openQuotas(_ call: inout Call, on stream: HTTP2StreamID, _ authorization: String?) {
        write(stream, .head)
        call.hasHead = true
        call.quotas = Quotas(
            stream: quotas.open(stream, of: self, on: waiting.eventLoop), authorization: authorization)
    }

    private func report(_ message: [UInt8], of call: inout Call) throws(CallFailure) {
        let report = try RateLimitQuotaUsageReports(readablePartOf: message)
        guard !report.domain.hasTooManyMarks else {
            throw CallFailure(.invalidArgument, "the domain has too many combining marks")
        }
        if call.quotas?.domain.isEmpty == true { call.quotas?.domain = report.domain }
        guard let quotas = call.quotas, !quotas.domain.isEmpty else {
            throw CallFailure(.invalidArgument, "the domain is empty: set it in Envoy's quota filter")
        }
        // The stream may live longer than its token. If so, the check counts the call as rejected.
        call.caller = nil
        let caller: Caller = try callers.caller(of: call.method, with: quotas.authorization, at: context?.remoteAddress)
        call.caller = caller
        try caller.authorize(domain: quotas.domain)
        let isCrowded = call.messages.lastLength > QuotaReport.crowdedBytes
        try self.quotas.report(report, domain: quotas.domain, isCrowded: isCrowded, from: quotas.stream, by: caller)
    }

    /// Counts the memory of a data plane's subscriptions as that of this connection.
    func holdSubscriptions(bytes: Int, on stream: HTTP2StreamID) {
        guard var call = calls[stream] else { return }
        call.quotas?.subscribedBytes = bytes
        keep(call, on: stream)
        claimMemory()
    }

    /// Sends assignments to a data plane.
    func push(_ message: [UInt8], on stream: HTTP2StreamID) {
        guard var call = calls[stream], let context else { return }
        call.sentBytes += message.count
        keep(call, on: stream)
        guard call.sentBytes <= ConnectionHandler.maximumUnreadBytes else {
            // An error would have to wait behind them.
            if let call = calls.removeValue(forKey: stream) { close(call) }
            write(stream, .rstStream(.enhanceYourCalm))
            return flush()
        }
        let isSent = context.eventLoop.makePromise(of: Void.self)
        isSent.futureResult.assumeIsolated().whenComplete { [self] _ in
            guard var call = calls[stream] else { return }
            call.sentBytes -= message.count
            keep(call, on: stream)
        }
        let frame = HTTP2Frame(streamID: stream, payload: .message(message))
        context.write(wrapOutboundOut(frame), promise: isSent)
        needsFlush = true
        flush()
    }

    // MARK: Answers

    /// Throws if the input of an unanswered call ends too early.
    private func checkEnd(of call: Call) throws(CallFailure) {
        let hasMessage = call.isWaiting || call.hasHead
        guard hasMessage, !call.messages.isInMessage else {
            throw CallFailure(.invalidArgument, "the call ends before its message")
        }
    }

    /// Answers a call that has waited for decisions. Call ``flush()`` afterwards.
    func decided(_ stream: HTTP2StreamID, _ result: Result<[UInt8], CallFailure>) {
        guard let call = calls.removeValue(forKey: stream) else { return }
        close(call)
        switch result {
        case .success(let response): respond(response, on: stream)
        case .failure(let failure): fail(call, failure, on: stream)
        }
    }

    /// Ends a call that waits for decisions when its time is over.
    private func expire(_ stream: HTTP2StreamID, after timeout: TimeAmount) -> Scheduled<Void> {
        waiting.eventLoop.assumeIsolated().scheduleTask(in: timeout) { [self] in
            decided(stream, .failure(CallFailure(.deadlineExceeded, "no decision within the call's own timeout")))
            flush()
        }
    }

    /// Tells watchers when the node's health has changed, as long as there are any.
    private func watchHealth() {
        healthWatch = waiting.eventLoop.assumeIsolated().scheduleTask(in: ConnectionHandler.healthPause) { [self] in
            healthWatch = nil
            for (stream, call) in calls {
                guard let watched = call.watched else { continue }
                let status = health.status(of: watched.service) ?? .serviceUnknown
                if status != watched.status {
                    calls[stream]?.watched?.status = status
                    write(stream, .message(HealthCheckResponse(status).encoded))
                }
                if healthWatch == nil { watchHealth() }
            }
            flush()
        }
    }

    // MARK: Writing

    /// Sends the only message of an answer.
    private func respond(_ message: [UInt8], on stream: HTTP2StreamID) {
        write(stream, .head)
        write(stream, .message(message))
        write(stream, .end)
    }

    private func fail(_ call: Call, _ failure: CallFailure, on stream: HTTP2StreamID) {
        guard call.method == .shouldRateLimit, failure.isCausedByVisitor else {
            call.caller?.note(failure)
            return write(stream, .end(failure, hasHead: call.hasHead))
        }
        logger.debug("refused without a decision", metadata: ["reason": "\(failure.message)"])
        respond(CallFailure.refusal.encoded, on: stream)
    }

    /// Sends one of several messages.
    private func send(_ message: [UInt8], of call: inout Call, on stream: HTTP2StreamID) {
        if !call.hasHead { write(stream, .head) }
        call.hasHead = true
        call.sentBytes += message.count
        write(stream, .message(message))
    }

    private func write(_ stream: HTTP2StreamID, _ payload: HTTP2Frame.FramePayload) {
        guard let context else { return }
        needsFlush = true
        context.write(wrapOutboundOut(HTTP2Frame(streamID: stream, payload: payload)), promise: nil)
    }

    func flush() {
        // Calls that are answered at once need no allotment.
        defer { claimMemory() }
        guard needsFlush, let context else { return }
        needsFlush = false
        isFlushing = true
        context.flush()
        isFlushing = false
        closeIfDone()
    }

    /// A stream counts as closed while the end of its answer is being written. Closing the connection then would lose
    /// the answer.
    private func closeIfDone() {
        if isClosing, calls.isEmpty, !needsFlush, !isFlushing { context?.close(promise: nil) }
    }
}

extension CallFailure {
    fileprivate static let tooManyMessages = CallFailure(.invalidArgument, "the method takes one message")
}

extension HealthCheckResponse {
    fileprivate init(_ status: ServingStatus) {
        self.init()
        self.status = status
    }
}
