import HTTPTypes
import MillraceAccessTokens
import MillraceConnections
import MillraceLimiterCore
import NIOCore
import NIOHTTP1

/// Answers plain requests for tokens on the event loop of their connection, between NIO's HTTP decoder and Hummingbird.
///
/// Everything else goes on to Hummingbird unchanged, including requests that wait for their turn or are invalid. So a
/// connection may mix all of them. Answers keep the order of the requests, because there is never a request here and
/// one at Hummingbird at the same time.
///
/// It also closes idle connections, since only it sees all requests. Everything runs on the connection's event loop.
final class AcquireHandler: ChannelDuplexHandler, PacedReader {
    typealias InboundIn = HTTPServerRequestPart
    typealias InboundOut = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    /// Input that is held back until the request before it has been answered.
    private enum Held {
        case part(HTTPServerRequestPart)
        case event(Any)
        case error(any Error)
    }

    let hangUp = HangUp()
    private let router: Router
    private let mailbox: AcquireMailbox
    private let date: HTTPDate
    private let idleTime: TimeAmount
    private let isReady: @Sendable () -> Bool
    private let leader: @Sendable () -> KnownLeader?

    /// Nil after the connection has been closed.
    private var context: ChannelHandlerContext?
    /// NIO's encoder. Answers from here are bytes already, so they begin behind it.
    private var encoder: ChannelHandlerContext?
    /// The request that is being read, if it may be answered here.
    private var request: PlainRequest?
    /// Its token, unless that may ask under all rules.
    private var limitedToken: AccessToken?
    /// The request that the runtime decides.
    private var asked: (answer: DecisionAnswer, form: ResponseText.Form)?
    /// Its permits, if it has a list.
    private var permits: ResolvedCall?
    /// Its chain, if further rules follow the one that the runtime decides.
    private var unfinished: (chain: Chain, request: PlainRequest)?
    /// That request, if it has an idempotency key.
    private var repeatable: PlainRequest?
    /// The number of requests that Hummingbird has not answered yet.
    private var passed = 0
    /// Whether Hummingbird gets all further requests, because it may close the connection.
    private var passesAll = false
    /// It holds at most what one portion contains, because nothing is read meanwhile.
    private var held = CircularBuffer<Held>(initialCapacity: 1)
    private var isReadWanted = false
    private var isWritable = true
    private var isResuming = false
    /// What has happened since the end of the last read: parts arrived, or parts were passed on.
    private var (hasHeard, hasPassed) = (false, false)
    /// Whether answers have been written, but not flushed.
    private var hasWritten = false
    private var isReading = false
    private var lastActive = NIODeadline.now()
    private var idleCheck: Scheduled<Void>?
    /// The place of the connection, until the client is known.
    private var strangerPlace: BufferBudget.Place?
    /// The number of bytes that the decoder has got since it last found a part of a request.
    private var undecodedBytes = 0
    private var longestHead = 0
    /// The bytes of a batch's body that the decoder has yet to get. Unlike requests, they do not grow when decoded.
    private var missingBatchBytes: Int = 0
    private var encoding: EncodingCheck = EncodingCheck()
    /// Whether the decoder may ignore all further input. Then it never frees its buffer.
    private var mayHaveStopped = false
    /// Whether an answer has announced the end of the connection. Further requests would count without an answer.
    private var isClosing: Bool = false
    /// Whether the last answer has been sent.
    private var isFinished = false

    /// The number of bytes that are decoded at a time.
    static let portionBytes = 1 << 10
    /// The same within the body of a batch.
    private static let batchPortionBytes: Int = 8 << 10
    /// The maximum for ``undecodedBytes``. The decoder keeps white space, but does not count it against its limits.
    static let maximumUndecodedBytes = HTTPServer.maximumHeadBytes + 16 << 10
    /// The number of unanswered requests at Hummingbird at which no further portion is decoded.
    static let maximumPassed = 4
    /// The memory that a short decoded request needs, in bytes.
    static let requestBytes = 1_536

    init(
        router: Router, mailbox: AcquireMailbox, date: HTTPDate, idleTime: TimeAmount, place: BufferBudget.Place,
        isReady: @escaping @Sendable () -> Bool, leader: @escaping @Sendable () -> KnownLeader?
    ) {
        strangerPlace = place
        self.isReady = isReady
        self.leader = leader
        self.router = router
        self.mailbox = mailbox
        self.date = date
        self.idleTime = idleTime
    }

    // MARK: Lifecycle

    /// Adds this handler to the pipeline of a connection, behind NIO's HTTP decoder, and a pacer before the decoder.
    func join(_ channel: any Channel, budget: BufferBudget) throws {
        let pipeline = channel.pipeline.syncOperations
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        encoder = try pipeline.context(handlerType: HTTPResponseEncoder.self)
        // Before the encoder as well, so that it sees every flush.
        let first = try pipeline.handler(type: HTTPResponseEncoder.self)
        try pipeline.addHandler(InputPacer(for: self, budget: budget), position: .before(first))
        try pipeline.addHandler(self, position: .after(decoder))
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        checkIdleness(in: idleTime, context)
    }

    func handlerRemoved(context: ChannelHandlerContext) { leave() }

    func channelInactive(context: ChannelHandlerContext) {
        leave()
        context.fireChannelInactive()
    }

    private func leave() {
        hangUp.note()
        (context, encoder, asked) = (nil, nil, nil)
        held.removeAll()
        idleCheck?.cancel()
    }

    private func checkIdleness(in time: TimeAmount, _ context: ChannelHandlerContext) {
        idleCheck = context.eventLoop.assumeIsolated().scheduleTask(in: time) { [self] in
            guard let context = self.context else { return }
            // Answers that nobody reads do not keep a connection open.
            let isAnswering = isWritable && !isFinished && (asked != nil || passed > 0 && !isReading)
            let left = isAnswering ? idleTime : lastActive + idleTime - .now()
            if left > .zero { checkIdleness(in: left, context) } else { context.close(promise: nil) }
        }
    }

    // MARK: Memory

    func takePortion(of input: ByteBuffer) throws(Dismissal) -> Int {
        guard undecodedBytes < Self.maximumUndecodedBytes else { throw .excess }
        // Behind another request, a body would wait in a queue whose memory nobody counts.
        let ofBatch: Int = passed == 1 ? min(missingBatchBytes, Self.batchPortionBytes) : 0
        var length = min(input.readableBytes, max(Self.portionBytes, ofBatch))
        // The decoder frees its buffer only when it is empty. So a long head must end together with a portion.
        if undecodedBytes >= Self.portionBytes { length = input.endOfLastEmptyLine(within: length) ?? length }
        undecodedBytes += length
        input.withUnsafeReadableBytes { encoding.read(UnsafeRawBufferPointer(rebasing: $0[..<length])) }
        return length
    }

    var decodedBytes: Int {
        let requests = passed + held.count / 2 + (request == nil ? 0 : 1)
        // Half a head is in the decoder's buffer, which doubles, and in a string for each field.
        return 3 * undecodedBytes + requests * (Self.requestBytes + longestHead)
            + (mayHaveStopped ? 2 * longestHead : 0)
    }

    /// Tells the client why its connection is about to be closed, unless it waits for another answer.
    private func explain(_ reason: Dismissal) {
        guard passed == 0, asked == nil, !passesAll, !isClosing else { return }
        // Closing the connection flushes it.
        write(ByteBuffer(string: Problem.dismissed(reason).finalAnswer))
    }

    // MARK: Reading

    /// Whether the next request has to wait.
    private var isBlocked: Bool { asked != nil || passed == 0 && !isWritable }

    private var wantsInput: Bool { held.isEmpty && passed < Self.maximumPassed }

    func read(context: ChannelHandlerContext) { if wantsInput { context.read() } else { isReadWanted = true } }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        hasHeard = true
        var part = unwrapInboundIn(data)
        encoding.clearDamagedIDs(of: &part)
        if case .head(var head) = part, head.headers.contains(where: { $0.value.hasTooManyMarks }) {
            // The rest of the value stays: a proxy may have appended its visitor's address to the visitor's own text.
            head.headers = HTTPHeaders(head.headers.map { ($0.name, $0.value.withoutTooManyMarks) })
            part = .head(head)
        }
        if missingBatchBytes == 0 { longestHead = max(longestHead, undecodedBytes) }
        undecodedBytes = 0
        switch part {
        case .head(let head) where head.uri == Route.batch.rawValue:
            missingBatchBytes = head.headers.first(name: "content-length").flatMap { Int($0) } ?? 0
        case .body(let bytes): missingBatchBytes = max(0, missingBatchBytes - bytes.readableBytes)
        case .head, .end: missingBatchBytes = 0
        }
        if strangerPlace != nil, case .head(let head) = part, router.knows(head.headers) {
            strangerPlace.take()?.recognize()
        }
        take(.part(part), context)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        mayHaveStopped = true
        take(.error(error), context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { hangUp.note() }
        if let reason = event as? Dismissal { explain(reason) } else { take(.event(event), context) }
    }

    private func take(_ next: Held, _ context: ChannelHandlerContext) {
        if isBlocked || !held.isEmpty { held.append(next) } else { handle(next, context) }
    }

    private func handle(_ next: Held, _ context: ChannelHandlerContext) {
        switch next {
        case .part(let part): if !isClosing { handle(part, context) }
        case .event(let event):
            passUnfinished(context)
            pass(event, context)
        case .error(let error):
            passUnfinished(context)
            passesAll = true
            context.fireErrorCaught(error)
        }
    }

    private func handle(_ part: HTTPServerRequestPart, _ context: ChannelHandlerContext) {
        switch part {
        case .head(let head):
            isReading = true
            if passed == 0, !passesAll, let plain = PlainRequest(head),
                router.allowsDecision(plain, limitedToken: &limitedToken)
            {
                request = plain
                return
            }
            passed += 1
            if head.isLast { passesAll = true }
            if passesAll { mayHaveStopped = true }
        case .body(var part):
            if request != nil { return request!.add(&part) }
        case .end:
            isReading = false
            if let plain = request.take() { return decide(plain, context) }
        }
        hasPassed = true
        context.fireChannelRead(wrapInboundOut(part))
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        // An incomplete head does not count as activity. Otherwise a client could take hours to send one.
        if hasHeard { lastActive = .now() }
        hasHeard = false
        if hasWritten { mailbox.flushSoon(self) }
        completePassing(context)
    }

    /// Sends the answers that have been written.
    func flushAnswers() {
        guard hasWritten else { return }
        hasWritten = false
        context?.flush()
    }

    /// Tells Hummingbird that no more parts follow for now.
    private func completePassing(_ context: ChannelHandlerContext) {
        guard hasPassed else { return }
        hasPassed = false
        context.fireChannelReadComplete()
    }

    // MARK: Passing on

    /// Passes on what has been read of an unfinished request. Hummingbird knows what to do about it.
    private func passUnfinished(_ context: ChannelHandlerContext) {
        if let plain = request.take() { pass(plain, context) }
    }

    private func pass(_ request: PlainRequest, _ context: ChannelHandlerContext) {
        passed += 1
        hasPassed = true
        context.fireChannelRead(wrapInboundOut(.head(request.head)))
        if request.body.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(.body(request.body))) }
    }

    private func pass(_ event: Any, _ context: ChannelHandlerContext) {
        let mayClose = event is ChannelShouldQuiesceEvent || event as? ChannelEvent == .inputClosed
        guard mayClose, passed == 0 else { return context.fireUserInboundEventTriggered(event) }
        // Hummingbird may close the connection at once.
        whenSent(context) { context.fireUserInboundEventTriggered(event) }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        // NIO drops unflushed answers on close, and their tokens are already spent.
        flushAnswers()
        guard case .output = mode else { return context.close(mode: mode, promise: promise) }
        isFinished = true
        // If the client has closed its side, NIO would drop the answers that the client has not read.
        whenSent(context) { context.close(mode: mode, promise: promise) }
    }

    /// Calls `action` when all answers have been sent.
    private func whenSent(_ context: ChannelHandlerContext, _ action: @escaping () -> Void) {
        let isSent = context.eventLoop.makePromise(of: Void.self)
        isSent.futureResult.assumeIsolated().whenComplete { _ in action() }
        context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(ByteBuffer()))), promise: isSent)
    }

    // MARK: Answering

    private func decide(_ request: PlainRequest, _ context: ChannelHandlerContext) {
        guard let check = request.check else {
            if let limitedToken { return decide(request, for: limitedToken, context) }
            let step = try? router.acquirer.step(request.body, by: request.invocation, patience: request.patience)
            return follow(step, of: request, context)
        }
        guard let chain = try? router.checker.chain(of: check, from: context.channel.remoteAddress),
            !chain.needsPatience
        else { return passWhole(request, context) }
        follow(chain, of: request, context)
    }

    @inline(never)
    private func decide(_ request: PlainRequest, for token: AccessToken, _ context: ChannelHandlerContext) {
        let step = try? router.acquirer.serving(Caller(token: token))
            .step(request.body, by: request.invocation, patience: request.patience)
        follow(step, of: request, context)
    }

    private func follow(_ chain: consuming Chain, of request: PlainRequest, _ context: ChannelHandlerContext) {
        let step: Acquirer.Step = chain.step(by: router.acquirer)
        if case .undecided = step, chain.hasLaterRules { unfinished = (chain, request) }
        follow(step, of: request, context)
    }

    @inline(__always)
    private func follow(_ step: Acquirer.Step?, of request: PlainRequest, _ context: ChannelHandlerContext) {
        switch step {
        case .decided(let decision, let answer):
            write(answer.text(decision, form: form(of: request), date: date.now))
        case .undecided(let pending, let answer) where pending.maximumWait == 0:
            submit(pending, of: request, for: answer)
        case .permits(let resolved): decide(resolved, of: request, context)
        case .undecided, nil:
            // Nothing has been spent, so it may be decided again.
            passWhole(request, context)
        }
    }

    private func decide(_ resolved: ResolvedCall, of request: PlainRequest, _ context: ChannelHandlerContext) {
        switch try? router.acquirer.begin(resolved) {
        case .answered(let answer) where answer.decision.outcome != .unavailable:
            write(resolved.reply(to: answer).text(form: form(of: request), date: date.now))
        case .pending(let pending):
            permits = resolved
            submit(pending, of: request, for: resolved.parts[0].answer)
        case .answered, nil: passWhole(request, context)
        }
    }

    private func submit(_ pending: PendingRequest, of request: PlainRequest, for answer: DecisionAnswer) {
        let hasID: Bool = pending.idempotencyKey != nil
        // A visitor may see the answer to a proxy.
        asked = (answer, form(of: request, leader: hasID && request.check == nil ? leader() : nil))
        repeatable = hasID ? request : nil
        router.acquirer.path.noteCaller(router.name(ofSenderOf: request), of: pending)
        mailbox.submit(pending, for: self)
    }

    private func form(of request: PlainRequest, leader: KnownLeader? = nil) -> ResponseText.Form {
        ResponseText.Form(
            accept: request.accept, hasBody: request.head.method != .HEAD, leader: leader, isCheck: request.check != nil
        )
    }

    private func passWhole(_ request: PlainRequest, _ context: ChannelHandlerContext) {
        pass(request, context)
        context.fireChannelRead(wrapInboundOut(.end(nil)))
    }

    /// Answers the request that the runtime has decided.
    func decided(_ decision: Decision, joint: JointAnswer?) {
        // Only the repeat of a call can have a turn here. Another handler asks again, and waits.
        router.acquirer.path.abandon(turn: decision.turnNumber)
        // The client may have disconnected meanwhile.
        guard let context, let (answer, form) = asked.take() else { return }
        let resolved: ResolvedCall? = permits.take()
        let repeated: PlainRequest? = repeatable.take()
        if var rest = unfinished.take(), rest.chain.goesOn(after: decision) {
            follow(rest.chain, of: rest.request, context)
        } else if let request = repeated, decision.dueIn > 0 {
            passWhole(request, context)
        } else if let cause = decision.cause {
            var problem: Problem = answer.problem(cause)
            isClosing = problem.status == .serviceUnavailable && !isReady()
            if isClosing { problem.headers.append(HTTPField(name: .connection, value: "close")) }
            write(problem.text(form: form, date: date.now))
            if isClosing { close(context: context, mode: .output, promise: nil) }
        } else if let resolved {
            write(resolved.reply(to: Call.Answer(decision, joint: joint)).text(form: form, date: date.now))
        } else {
            write(answer.text(decision, form: form, date: date.now))
        }
        lastActive = .now()
        resume(context)
    }

    private func write(_ answer: ByteBuffer) {
        hasWritten = true
        encoder?.write(NIOAny(answer), promise: nil)
    }

    /// Handles what had to wait.
    private func resume(_ context: ChannelHandlerContext) {
        // Flushing may call it again.
        guard !isResuming else { return }
        isResuming = true
        repeat {
            while !isBlocked, let next = held.popFirst() { handle(next, context) }
            flushAnswers()
            completePassing(context)
        } while !isBlocked && !held.isEmpty
        isResuming = false
        // A burst needs much memory. Thousands of idle connections must not keep it.
        if held.isEmpty, held.capacity > 16 { held = CircularBuffer(initialCapacity: 1) }
        readIfWanted(context)
    }

    private func readIfWanted(_ context: ChannelHandlerContext) {
        if isReadWanted, wantsInput {
            isReadWanted = false
            context.read()
        }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        lastActive = .now()
        if isWritable { resume(context) }
        context.fireChannelWritabilityChanged()
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        switch unwrapOutboundIn(data) {
        case .head(let head): if head.headers.first(name: "connection") == "close" { isClosing = true }
        case .body: break
        case .end:
            passed = max(0, passed - 1)
            lastActive = .now()
        }
        context.write(data, promise: promise)
        readIfWanted(context)
    }
}

extension String {
    /// The same text, or one with question marks in place of its combining marks if it has too many.
    fileprivate var withoutTooManyMarks: String {
        guard hasTooManyMarks else { return self }
        let marks: [Unicode.GeneralCategory] = [.nonspacingMark, .spacingMark]
        return String(
            UnicodeScalarView(unicodeScalars.map { marks.contains($0.properties.generalCategory) ? "?" : $0 }))
    }
}

extension ByteBuffer {
    /// The offset just past the last empty line in the first `count` readable bytes; nil if there is none. A line break
    /// at the very start counts too, because the bytes before it are unknown.
    fileprivate func endOfLastEmptyLine(within count: Int) -> Int? {
        let (newline, carriageReturn) = (UInt8(ascii: "\n"), UInt8(ascii: "\r"))
        return withUnsafeReadableBytes { bytes in
            let last = (0..<count).last { i in
                let start = i > 0 && bytes[i - 1] == carriageReturn ? i - 1 : i
                return bytes[i] == newline && (start == 0 || bytes[start - 1] == newline)
            }
            return last.map { $0 + 1 }
        }
    }
}
