import Logging
import MillraceAccounts
import MillraceConnections
import MillraceLimiterCore
import MillraceSlots
import NIOCore

/// Connects a ``Session`` to its socket. All commands of one read are decided together, and their replies are flushed
/// once.
///
/// It stops reading while the session is blocked, and while the client does not read its replies. Everything runs on
/// the channel's event loop.
///
/// This is the way of a `CL.THROTTLE`, from its bytes to its reply. `ConnectionHandler.channelRead` passes the bytes to
/// `Session.consume`, which executes one command after the other. `Session.throttle` reads the arguments and finds the
/// bucket. `Session.ask` passes it to `SharedAllowances.decide`, which looks it up in the allowance table. There
/// `AllowanceTable.decide` admits or refuses. When all commands of this read are executed, `ConnectionHandler.proceed`
/// sends their replies.
///
/// If the table cannot decide, the request goes to the key's owner and back:
///
/// 1. `Session.ask` reserves the reply's place in the `ReplyQueue`, and makes a `Call`.
/// 2. `ConnectionHandler.proceed` gives the session's requests to `LoopMailbox.submit`. The mailbox hands them to a
///    `PendingRequestHandler`, and names itself as the `DecisionSink` to which their decisions must return. In a server
///    the handler is the `NodeDriver`, which works on an event loop of its own: `NodeDriver.readInbox` passes the
///    request to `NodeRuntime.submit`, and `Holder.submit` puts it into the queue for its owner. A request for a quiet
///    key of this node goes straight to `Owner.admit` instead. If it passes, only the delivery in step 5 remains.
/// 3. After every event, `NodeDriver.finish` calls `NodeRuntime.finish`. There, `NodeRuntime.exchangeReports` takes the
///    reports that are due (`Holder.reportsDue`) and sends each to the node that owns the range. If that is this node
///    itself, the report goes straight to `Owner.receive`.
/// 4. On the owner's node, `NodeDriver.received` decodes the message and `NodeRuntime.receive` passes the report on.
///    `Owner.receive` takes it apart, `Owner.serve` handles one bucket, `Tenure.open` finds its record, and
///    `Owner.decide` a group of equal requests. `Owner.admit` asks `Tenure.admit` how many of them pass. Those that the
///    log does not cover yet wait (`Owner.wait`).
/// 5. The answer with the verdicts comes back in the same way, to `Holder.receive`. `NodeDriver.deliver` finds each
///    decision's sink, and `LoopMailbox.deliver` carries it to the front end's event loop. `ConnectionMailbox.receive`
///    finds the connection by the request's number, and `ConnectionHandler.take` calls `Session.decided`. There the
///    reply takes its place.
///
/// A request that waits has a different record at each step, because each step needs different data: a `PendingRequest`
/// is what a front end asks, `WaitingRequest` adds the deadline, a `WaitingGroup` counts equal requests in a report,
/// and `Tenure.Waiter` remembers whom the owner must answer once the log covers them. Embedded clients report to a
/// node, whose `Lender` keeps a `Lender.Asked` for each request that it passes on.
///
/// A plain `POST /v1/acquire` takes the same path from `AcquireHandler`. Other HTTP requests go through the `Router`.
///
/// RESP and the embedded client try the table before they make a `Call`, so that a busy key copies nothing.
final class ConnectionHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private struct TurnGivenUp {}

    private var session: Session
    let number: UInt32
    private let mailbox: ConnectionMailbox
    private let slots: any SlotHandler
    private let totals: SharedCounts
    private var allotment: BufferBudget.Allotment
    private let hangUp = HangUp()
    /// The place of the connection, until the client is known.
    var strangerPlace: BufferBudget.Place?
    private let idleTimeout: TimeAmount?
    private let logger: Logger
    /// Nil after the connection has been closed.
    private var context: ChannelHandlerContext?
    /// Completes when the connection is closed. Nil until the handler is in a pipeline.
    private(set) var closeFuture: EventLoopFuture<Void>?

    /// Input that has not been consumed: half a command, or whole commands while the session is blocked.
    private var input = ByteBuffer()
    /// The replies that were sent last. The memory is reused once the socket has taken them.
    private var outgoing = ByteBuffer()
    /// Whether ``input`` may contain whole commands.
    private var isStalled = false
    private var isWritable = true
    private var isReadWanted = false
    private var isInputClosed = false
    private var isClosing = false
    /// Whether the server is stopping. Then clients get no time to close their side.
    private var isStopping = false
    /// Whether ``proceed()`` is running. Flushing may call it again.
    private var isProceeding = false
    /// Whether the mailbox is going to call ``proceedIfComplete()``.
    private var isTouched = false
    /// Whether all undecided requests came with the last read.
    private var hasOnePipeline: Bool = false
    private var hasHeard = false
    /// When each admitted request that waits for its turn is due.
    private var due: [UInt32: (deadline: NIODeadline, turn: ClockTime, number: UInt64)] = [:]
    /// Replies leave in order, so only the first one needs a timer. Cancelling a timer scans all timers of the loop.
    private var turn: Scheduled<Void>?
    /// Whether the first byte of the next reply was sent before its turn.
    private var hasBegunReply: Bool = false
    private var idleCheck: Scheduled<Void>?

    /// The maximum capacity that a nearly empty ``input`` keeps, in bytes.
    private static let keptInput = 4 << 10
    /// How long a client may take to close its side after the last reply.
    private static let farewellTime = TimeAmount.seconds(1)

    init(
        session: consuming Session, mailbox: ConnectionMailbox, slots: any SlotHandler, totals: SharedCounts,
        options: RESPServer.Options, logger: Logger
    ) {
        number = session.number
        self.session = session
        self.mailbox = mailbox
        self.slots = slots
        self.totals = totals
        allotment = BufferBudget.Allotment(of: options.budget)
        idleTimeout = options.idleTimeout
        self.logger = logger
    }

    // MARK: Lifecycle

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        closeFuture = context.channel.closeFuture
        mailbox.join(self, number: number)
        // Leave only after the socket is closed, because `RESPServer.stop` waits for all connections in the mailbox.
        context.channel.closeFuture.assumeIsolated().whenComplete { [self] _ in
            mailbox.leave(number: number)
            totals.take(&session.counts)
        }
        scheduleIdleCheck(context)
    }

    func handlerRemoved(context: ChannelHandlerContext) { leave() }

    func channelInactive(context: ChannelHandlerContext) {
        leave()
        context.fireChannelInactive()
    }

    private func leave() {
        hangUp.note()
        if context != nil {
            withdrawSlots()
            for slot in session.unknownSlots { slots.submit(.giveBack(slot)) { _ in } }
        }
        context = nil
        turn?.cancel()
        for waiting in due.values {
            session.path.watch(waiting.turn, number: waiting.number, wake: nil)
            session.path.abandon(turn: waiting.number)
        }
        due = [:]
        idleCheck?.cancel()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Clients may disappear at any time, so this is not worth more than a debug message.
        logger.debug("connection closed", metadata: ["error": "\(error)"])
        context.close(promise: nil)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event {
            isInputClosed = true
            hangUp.note()
            turn.take()?.cancel()
            withdrawSlots()
            if isClosing { context.close(promise: nil) } else { proceed() }
        } else if event is TurnGivenUp {
            turn.take()?.cancel()
            proceed()
        } else if event is Dismissal, session.isSettled, !isClosing {
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: Gate.refusal)), promise: nil)
        }
        context.fireUserInboundEventTriggered(event)
    }

    private func scheduleIdleCheck(_ context: ChannelHandlerContext) {
        guard let idleTimeout else { return }
        idleCheck = context.eventLoop.assumeIsolated().scheduleTask(in: idleTimeout) { [self] in
            guard let context = self.context else { return }
            if !hasHeard, session.isSettled, session.subscriptions.isEmpty {
                session.counts.add(.idleConnections)
                context.close(promise: nil)
            } else {
                hasHeard = false
                scheduleIdleCheck(context)
            }
        }
    }

    // MARK: Reading

    func read(context: ChannelHandlerContext) {
        if !isClosing, isStalled || !isWritable { isReadWanted = true } else { context.read() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isClosing { return }
        var buffer = unwrapInboundIn(data)
        hasHeard = true
        session.maximumUndecided = mailbox.maximumUndecided
        if isStalled || !isWritable {
            isStalled = true
            input.writeBuffer(&buffer)
        } else if input.readableBytes > 0 {
            input.writeBuffer(&buffer)
            consumeInput()
        } else {
            let taken = buffer.withUnsafeReadableBytes { session.consume($0) }
            isStalled = session.isBlocked
            if taken < buffer.readableBytes {
                buffer.moveReaderIndex(forwardBy: taken)
                input.clear()
                input.writeBuffer(&buffer)
            }
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { proceed() }

    private func consumeInput() {
        let taken = input.withUnsafeReadableBytes { session.consume($0) }
        isStalled = session.isBlocked
        input.moveReaderIndex(forwardBy: taken)
        guard taken > 0 else { return }
        // One byte of the next command must not keep the memory of a long one.
        if input.capacity > max(ConnectionHandler.keptInput, 2 * input.readableBytes) {
            input = input.readableBytes == 0 ? ByteBuffer() : ByteBuffer(bytes: input.readableBytesView)
        } else {
            input.discardReadBytes()
        }
    }

    // MARK: Answering

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        if isWritable { proceed() }
        context.fireChannelWritabilityChanged()
    }

    /// Sends the replies that are ready, consumes commands that had to wait, and submits the requests that only the
    /// runtime can decide.
    func proceed() {
        isTouched = false
        guard !isProceeding, !isClosing, let context else { return }
        isProceeding = true
        defer { isProceeding = false }
        session.maximumUndecided = mailbox.maximumUndecided
        while true {
            writeReplies(on: context.eventLoop)
            send(context)
            if let commands = session.takePlainCommands() { mailbox.submit(commands, of: number) }
            guard isStalled, isWritable, !session.isBlocked else { break }
            consumeInput()
        }
        totals.take(&session.counts)
        if !session.requests.isEmpty {
            hasOnePipeline = session.undecided.count == session.requests.count
            for i in session.requests.indices { session.requests[i].hangUp = hangUp }
            mailbox.ask(session.requests)
            // A burst needs a large array. Thousands of idle connections must not keep it.
            session.requests.removeAll(keepingCapacity: session.requests.count <= 16)
        }
        if !session.slotRequests.isEmpty {
            submitSlotRequests()
            // Sending may have found the connection closed.
            if isInputClosed || self.context == nil { withdrawSlots() }
        }
        if !holdAllotment(context) { return evict() }
        if isInputClosed, !isStalled { session.end() }
        if session.isEnding, session.isSettled { close(context) }
        if isReadWanted, !isStalled, isWritable {
            isReadWanted = false
            context.read()
        }
    }

    /// Moves the replies that are ready or due to the output, and sets the timer for the next one.
    private func writeReplies(on loop: any EventLoop) {
        session.writeReplies()
        while turn == nil, !due.isEmpty, let first = session.replies.first, let (deadline, time, number) = due[first] {
            // In this order, so that no turn is both answered and given up.
            let (isDue, isGivenUp): (Bool, Bool) = (deadline <= loop.now, session.path.hasGivenUp(time))
            guard isDue || isGivenUp else {
                turn = loop.assumeIsolated().scheduleTask(deadline: deadline) { [self] in
                    turn = nil
                    proceed()
                }
                session.path.watch(time, number: number) { [pipeline = context?.pipeline] in
                    pipeline?.fireUserInboundEventTriggered(TurnGivenUp())
                }
                if isInputClosed, number != 0, !hasBegunReply { beginReply() }
                return
            }
            session.path.watch(time, number: number, wake: nil)
            due[first] = nil
            if due.isEmpty { due = [:] }  // frees its memory
            if isGivenUp { session.giveUp(first) } else { session.due(first) }
            session.writeReplies()
            if hasBegunReply { completeReply(isError: isGivenUp) }
        }
    }

    /// A client that has ended its input may still read. If it has gone instead, its system answers this byte with a
    /// reset, and its turns are given up.
    private func beginReply() {
        [UInt8(ascii: "*")].withUnsafeBytes { session.output.append($0) }
        hasBegunReply = true
    }

    /// Makes the output follow that byte. It has begun an array, so an error becomes its only element.
    private func completeReply(isError: Bool) {
        let replies: [UInt8] = session.output.cut(from: 0)
        (isError ? "1\r\n".utf8 + replies : Array(replies.dropFirst())).withUnsafeBytes { session.output.append($0) }
        hasBegunReply = false
    }

    private func send(_ context: ChannelHandlerContext) {
        guard !session.output.isEmpty else { return }
        if strangerPlace != nil, session.isAuthenticated { strangerPlace.take()?.recognize() }
        outgoing.clear()
        _ = session.output.withBytes { outgoing.writeBytes($0) }
        session.output.removeAll()
        context.writeAndFlush(wrapOutboundOut(outgoing), promise: nil)
        if outgoing.capacity > ReplyBuffer.keptCapacity { outgoing = ByteBuffer() }
    }

    // MARK: Memory

    /// Reports to the budget how many bytes the node holds for this client. False if it is too much.
    private func holdAllotment(_ context: ChannelHandlerContext) -> Bool {
        var held = input.readableBytes + session.heldBytes
        // A writable channel holds less than its watermark. Asking it each time would slow down every command.
        if !isWritable { held += (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }
        return allotment.hold(held) {
            let (mailbox, number) = (mailbox, number)
            return { mailbox.eventLoop.execute { mailbox.connection(number)?.evict() } }
        }
    }

    /// Closes the connection because other clients need the memory that it uses.
    func evict() {
        guard let context, !isClosing else { return }
        input = ByteBuffer()
        isStalled = false
        session.evict()
        // The error answers the unfinished command. A client that does not read, or waits for other replies, gets none.
        if isWritable, session.isSettled {
            session.writeReplies()
            send(context)
            close(context)
        } else {
            context.close(promise: nil)
        }
    }

    /// Closes the connection after everything that was written has been sent.
    ///
    /// If we closed both directions while the client is still sending, its system would discard the last replies. So
    /// the client gets some time to close its side. What it sends until then is ignored.
    private func close(_ context: ChannelHandlerContext) {
        guard !isClosing else { return }
        isClosing = true
        let isWritten = context.eventLoop.makePromise(of: Void.self)
        isWritten.futureResult.assumeIsolated().whenComplete { [self] _ in
            guard let context = self.context else { return }
            if isInputClosed || isStopping { return context.close(promise: nil) }
            context.close(mode: .output, promise: nil)
            idleCheck?.cancel()
            idleCheck = context.eventLoop.assumeIsolated().scheduleTask(in: ConnectionHandler.farewellTime) { [self] in
                abandon()
            }
        }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: isWritten)
    }

    // MARK: Decisions

    /// A client whose connection has ended, or is half closed, no longer waits for slots.
    private func withdrawSlots() { for slot in session.awaitedSlots { slots.withdraw(slot) } }

    private func submitSlotRequests() {
        let requests = session.slotRequests
        session.slotRequests = []
        for (reply, request) in requests {
            slots.submit(request) { [mailbox, number, slots] answer in
                mailbox.eventLoop.execute {
                    let isWanted = mailbox.connection(number)?.take(answer, for: reply) ?? false
                    // The client has disconnected.
                    if !isWanted, case .take(let id, _, _, _, _) = request, case .granted(_, _, _, let kept) = answer {
                        slots.submit(.giveBack(kept ?? id)) { _ in }
                    }
                }
            }
        }
    }

    private func take(_ answer: SlotAnswer, for reply: UInt32) -> Bool {
        guard context != nil else { return false }
        defer { proceed() }
        return session.answered(reply, answer)
    }

    func take(_ answer: PlainAnswer) {
        session.answered(answer)
        proceed()
    }

    /// Handles a decision of the runtime. True if the caller must call ``proceedIfComplete()`` afterwards.
    func take(_ decision: Decision, for place: UInt32) -> Bool {
        let wait = session.decided(place, decision)
        if wait > 0, let context {
            due[place] = (context.eventLoop.now + .nanoseconds(wait), decision.turn, decision.turnNumber)
        } else if decision.turnNumber != 0 {
            session.path.abandon(turn: decision.turnNumber)
        }
        defer { isTouched = true }
        return !isTouched
    }

    /// Sends the replies to new decisions, and returns true. It returns false instead if they should wait for the rest
    /// of their pipeline, whose keys may have other owners: one write costs as much as several decisions.
    func proceedIfComplete() -> Bool {
        isTouched = false
        if hasOnePipeline, !session.undecided.isEmpty, !isStalled, due.isEmpty { return false }
        proceed()
        return true
    }

    /// Tells a client that has subscribed to it that the primary has moved.
    func announce(_ move: SentinelView.Move) {
        guard !isClosing, !session.subscriptions.isEmpty else { return }
        // Messages must not pile up for a client that does not read. It asks for the primary when it connects again.
        if isWritable, session.announce(move) { proceed() } else { abandon() }
    }

    /// Accepts no more commands, and closes the connection when all earlier ones are answered.
    func finish() {
        isStopping = true
        session.path.endTurns()
        turn.take()?.cancel()
        session.end()
        proceed()
    }

    /// Closes the connection at once.
    func abandon() { context?.close(promise: nil) }
}
