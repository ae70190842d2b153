import Logging
import MillraceBasics
import MillraceDiscovery
import MillraceHolders
import MillraceLimiterCore
import MillraceSlots
import MillraceSystemTime
import MillraceWire
import NIOCore
import NIOPosix
import Synchronization

/// Drives one ``ClientRuntime`` on one event loop: brings it messages, requests and ticks, carries out its outputs, and
/// keeps a connection to a node. It decides nothing itself.
///
/// `@unchecked Sendable` is safe because other threads use only the inbox, the waiters, the slot cache, the
/// renewals, `connection` and `lastTrouble`, which have locks. The rest is used on the loop.
final class ClientDriver: @unchecked Sendable {
    private struct Inbox {
        var requests: [PendingRequest] = []
        /// Requests for trial rules. Nobody waits for the answers.
        var trials: [PendingRequest] = []
        /// Undos, owed charges, and the progress and the ends of reservations. Nobody waits for these answers either.
        var background: [(request: PendingRequest, ifExpired: PendingRequest?)] = []
        var abandonedTurns: [UInt64] = []
        var slotCommands: [SlotCommand] = []
        var keyRequests: [(request: KeyRequest, number: UInt64)] = []
        var isScheduled = false
        /// Whether the client has stopped, so that nothing more reaches a node.
        var isClosed: Bool = false
    }

    let loop: any EventLoop
    private let configuration: MillraceClient.Configuration
    private let path: SharedAllowances
    private let lookup: RuleLookup
    private var undoableTurns = UndoableTurns()
    let waiters = Waiters<Call.Answer>()
    let slotWaiters = Waiters<SlotAnswer>()
    let keyWaiters: Waiters<KeyAnswer> = Waiters()
    let slotCache = Mutex(SlotCache())
    let renewals: Mutex<RenewalPlan> = Mutex(RenewalPlan())
    /// How many connections to nodes there have been.
    let connections: Mutex<Int> = Mutex(0)
    private let metrics: ClientMetrics
    let logger: Logger
    private let inbox = Mutex(Inbox())
    private let lastTrouble = Mutex<String?>(nil)
    /// How many times the clock may have stopped or jumped.
    let clockJumps = Atomic<Int>(0)

    // Used only on the loop.
    private var runtime: ClientRuntime<SharedAllowances>
    /// The requests that wait for a decision and can be taken back, by their numbers.
    private var reversible: [UInt64: PendingRequest] = [:]
    private let recorder: TrafficRecorder
    private var recordedAt = ClockTime(ns: 0)
    private var figures = ClientFigures()
    private var figuresDue = ClockTime(ns: 0)
    /// The connection to the node that serves this client.
    private var link: NodeLink?
    /// A connection that is being made. It takes the place of ``link`` when its node has welcomed the client, and
    /// the old one has answered.
    private var newLink: NodeLink?
    /// Meanwhile, new requests stay in the inbox.
    private var pendingMove: PendingMove?
    private let finder: NodeFinder
    private(set) var plan = DialPlan()
    private var isLookingUp = false
    private var nextDial: Scheduled<Void>?
    /// Whether the node has asked this client to move to another node.
    private var isToldToGo = false
    /// Whether any node has ever welcomed this client.
    private var hasBeenConnected = false
    /// Whether the node has answered a report since it was connected.
    private var hasAnswered = false
    /// When the client last heard from the node.
    private var lastHeard = ClockTime(ns: 0)
    /// The kernel's random number generator, so that a copy of this process gets different numbers.
    private var generator = SystemRandomNumberGenerator()
    private var ticker: RepeatedTask?
    private var clockJump = ClockJump()
    private var left: EventLoopPromise<Void>?
    private var isStopped = false
    /// Callers that wait for the first rules.
    private var awaitingRules: [EventLoopPromise<Void>] = []

    private static let connectTime = TimeAmount.seconds(1)
    /// How long a node that sends its rules may pause, in nanoseconds.
    private static let rulesTime: Int64 = 5_000_000_000
    /// After about this many seconds with one node, a client picks a node at random again. So clients rebalance within
    /// a few minutes of a node restart, without all moving at once.
    private static let secondsWithOneNode: ClosedRange<Int64> = 300...900
    /// The same after the client had to leave another node. Many others had to leave it, too, and do not know yet
    /// whether that node is back.
    private static let secondsAfterForcedMove: ClosedRange<Int64> = 15...60

    init(_ configuration: MillraceClient.Configuration, path: SharedAllowances, lookup: RuleLookup, logger: Logger) {
        self.configuration = configuration
        self.path = path
        self.lookup = lookup
        metrics = ClientMetrics(name: configuration.name)
        self.logger = logger
        recorder = TrafficRecorder(path: path, isClient: true)
        loop = configuration.eventLoopGroup.next()
        finder = NodeFinder(configuration.nodes.discovered, loop: loop, logger: logger)
        var settings = ClientConfiguration()
        settings.requestTimeout = configuration.requestTimeout.nanoseconds
        settings.isolation = max(settings.isolation, settings.requestTimeout)
        if let silence: Duration = configuration.silence { settings.silence = silence.nanoseconds }
        settings.weight = UInt32(configuration.weight)
        runtime = ClientRuntime(settings, seed: generator.next(), store: path)
        path.trials.ask { [weak self] request in self?.schedule { $0.trials.append(request) } }
    }

    /// The sinks of callers, of ``Trials``, and of calls in the background.
    private static let (callers, trials, background) = (0, 1, 2)

    // MARK: Lifecycle

    func start() {
        loop.preconditionInEventLoop()
        let tick = TimeAmount.nanoseconds(runtime.configuration.tick)
        ticker = loop.scheduleRepeatedTask(initialDelay: tick, delay: tick) { [weak self] _ in self?.tick() }
        dial()
    }

    /// Gives up all turns, and reports the last usage. Completes when the node has answered everything.
    func leave() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        let promise = loop.makePromise(of: Void.self)
        if pendingMove != nil { newLink?.end(why: "the client stops") }
        readInbox()
        left = promise
        let now = SystemClock.now()
        emptySlotCache(now: now)
        runtime.endTurns(after: path.endTurns(after: 0))
        undoGivenUpTurns()
        runtime.release(path.takeReleasedIDs())
        runtime.leave(now: now)
        sendRecorded(now)
        sendFigures(now)
        finish(now)
        return promise.futureResult
    }

    func stop() {
        loop.preconditionInEventLoop()
        isStopped = true
        inbox.withLock { $0.isClosed = true }
        path.endTurns(after: 0)
        path.wakeGivenUpTurns()
        ticker?.cancel()
        left?.succeed()
        left = nil
        nextDial?.cancel()
        let links = [link, newLink]
        (link, newLink, pendingMove) = (nil, nil, nil)
        for link in links { link?.end(why: "the client stops") }
        for promise in awaitingRules { promise.succeed() }
        awaitingRules = []
        waiters.close()
        slotWaiters.close()
        keyWaiters.close()
    }

    // MARK: Requests, from anywhere

    func submit(_ request: PendingRequest) { schedule { $0.requests.append(request) } }

    /// Repeats a call until a node confirms it. Returns false if the client has stopped.
    @discardableResult
    func submit(inBackground call: Call, ifExpired remedy: Call? = nil) -> Bool {
        var isTaken: Bool = false
        schedule {
            isTaken = !$0.isClosed
            if isTaken { $0.background.append((call.request, remedy?.request)) }
        }
        return isTaken
    }

    /// Gives up the turn with this ``Decision/turnNumber``.
    func abandon(turn number: UInt64) { if number != 0 { schedule { $0.abandonedTurns.append(number) } } }

    func submit(_ request: KeyRequest, number: UInt64) { schedule { $0.keyRequests.append((request, number)) } }

    /// A caller's slot operation, queued for the loop.
    enum SlotCommand {
        case ask(SlotRequest, number: UInt64, timeout: Int64, failsOpen: Bool)
        case withdraw(number: UInt64)
        case giveBack(SlotID)
    }

    func submit(_ command: SlotCommand) { schedule { $0.slotCommands.append(command) } }

    /// Puts something into the inbox, and wakes the loop if it is not about to read it.
    private func schedule(_ change: (inout Inbox) -> Void) {
        let mustWake = inbox.withLock { inbox in
            change(&inbox)
            defer { inbox.isScheduled = true }
            return !inbox.isScheduled
        }
        if mustWake { loop.execute { self.readInbox() } }
    }

    private func readInbox() {
        guard pendingMove == nil else { return }
        var taken: Inbox = inbox.withLock { inbox in
            defer { inbox = Inbox(isClosed: inbox.isClosed) }
            return inbox
        }
        guard !isStopped else { return }
        // Their answers might come after the stop, so they must not count.
        if left != nil || taken.isClosed { for request in taken.requests.takeAll() { waiters.dismiss(request.number) } }
        // The clock is read after the requests have been taken from the inbox.
        let now = SystemClock.now()
        runtime.abandon(turns: taken.abandonedTurns)
        for (request, remedy) in taken.background {
            runtime.submit(request, ifExpired: remedy, sink: Self.background, now: now)
        }
        for request in taken.requests where request.attempt != nil || request.joint != nil {
            reversible[request.number] = request
        }
        runtime.submit(taken.requests, sink: Self.callers, now: now)
        runtime.submit(taken.trials, sink: Self.trials, now: now)
        for (request, number) in taken.keyRequests { runtime.submit(request, number: number, now: now) }
        for command in taken.slotCommands {
            switch command {
            case .ask(let request, let number, let timeout, let failsOpen):
                runtime.submit(request, number: number, timeout: timeout, failsOpen: failsOpen, now: now)
            case .withdraw(let number): runtime.withdrawSlotRequest(number, now: now)
            case .giveBack(let id): runtime.giveBack(id, now: now)
            }
        }
        finish(now)
    }

    /// Completes when the rules are known, when the timeout expires, or when the client stops.
    func rules(within time: TimeAmount) -> EventLoopFuture<Void> {
        loop.flatSubmit { [self] in
            let promise = loop.makePromise(of: Void.self)
            guard runtime.directory == nil, !isStopped else {
                promise.succeed()
                return promise.futureResult
            }
            awaitingRules.append(promise)
            let timeout = loop.assumeIsolated().scheduleTask(in: time) { [weak self] in
                guard let self, let at = awaitingRules.firstIndex(where: { $0.futureResult === promise.futureResult })
                else { return }
                awaitingRules.remove(at: at).succeed()
            }
            promise.futureResult.whenComplete { _ in timeout.cancel() }
            return promise.futureResult
        }
    }

    /// Why the last connection attempt failed.
    var trouble: String? { lastTrouble.withLock { $0 } }

    /// Runs `body` on the loop with the runtime.
    func withRuntime<Result: Sendable>(
        _ body: @escaping @Sendable (borrowing ClientRuntime<SharedAllowances>) -> Result
    ) async throws -> Result {
        try await loop.submit { body(self.runtime) }.get()
    }

    // MARK: Events

    private func tick() {
        let now = SystemClock.now()
        if let step = clockJump.step(now: now, wall: SystemClock.wall()) {
            logger.warning(
                "the system clock has jumped: the client gives up its allowances and asks for new ones",
                metadata: ["step_ms": "\(step / 1_000_000)"])
            runtime.distrustClock()
            clockJumps.add(1, ordering: .relaxed)
            emptySlotCache(now: now)
        }
        for slot in slotCache.withLock({ $0.takeOverdue(now: now) }) { runtime.giveBack(slot, now: now) }
        runtime.release(path.takeReleasedIDs())
        for id in renewals.withLock({ $0.takeDue(now: now) }) where left == nil {
            runtime.submit([Call(renewing: id).request], sink: Self.background, now: now)
        }
        runtime.tick(now: now)
        if now - recordedAt >= Self.recordingPause { sendRecorded(now) }
        if now >= figuresDue { sendFigures(now) }
        finish(now)
        guard let link else { return }
        if runtime.isNodeSilent(now: now) {
            link.end(why: "the node has fallen silent")
        } else if runtime.currentNode == nil, now - lastHeard > Self.rulesTime {
            link.end(why: "the node has not sent its rules")
        }
    }

    /// How often the client sends its figures, in nanoseconds.
    private static let figuresPause: Int64 = 100_000_000
    /// Summing the counts takes time for each rule. So with many rules, the interval is this long per rule.
    private static let figuresPausePerRule: Int64 = 200_000

    private func sendFigures(_ now: ClockTime) {
        guard let link, link.isWritable, let rules = runtime.directory?.rules else { return }
        figuresDue = now + max(Self.figuresPause, Self.figuresPausePerRule * Int64(rules.count))
        for (rule, decisions) in path.takeDecisions() { figures.add(decisions, ofRule: rule) }
        guard !figures.isEmpty else { return }
        link.send(ClientCodec.encode(.figures(figures)))
        figures = ClientFigures()
    }

    /// How often the client sends what it has recorded, in nanoseconds.
    private static let recordingPause: Int64 = 100_000_000

    private func sendRecorded(_ now: ClockTime) {
        guard let link, link.isWritable, let batch = recorder.takeBatch(now: now) else { return }
        recordedAt = now
        link.send(ClientCodec.encode(.recorded(batch.bytes)))
    }

    /// Starts or stops recording this client's decisions, as its node requests.
    private func record(_ sampled: UInt32?) {
        if let sampled { recorder.begin(sampled: sampled, process: generator.next()) } else { recorder.end() }
        if let directory = path.directory { lookup.set(directory) }
    }

    private func emptySlotCache(now: ClockTime) {
        for slot in slotCache.withLock({ $0.takeAll() }) { runtime.giveBack(slot, now: now) }
    }

    private func finish(_ now: ClockTime) {
        let outputs = runtime.finish(now: now)
        var unwanted: [SlotID] = []
        if let directory = outputs.directory {
            unwanted = slotCache.withLock { $0.takeAll() }
            path.setDirectory(directory)
            lookup.set(path.directory ?? directory)
            for promise in awaitingRules { promise.succeed() }
            awaitingRules = []
        }
        if let sampled = outputs.recording { record(sampled) }
        for message in outputs.messages { send(message) }
        metrics.messages(outputs.messages.count)
        link?.flush()
        for decided in outputs.decided {
            if decided.sink == Self.callers { answer(decided, now: now) }
            if decided.sink == Self.trials { path.trials.deliver([(decided.number, decided.decision)]) }
        }
        for (number, answer) in outputs.keyAnswers { _ = keyWaiters.answer(number, answer) }
        for (number, request, answer) in outputs.slotAnswers where !slotWaiters.answer(number, answer) {
            // The caller was cancelled a moment ago.
            if case .take(let id, _, _, _, _) = request, case .granted = answer { runtime.giveBack(id, now: now) }
        }
        unwanted += outputs.wantedSlots.filter { slot in slotCache.withLock { $0.want(slot) } }
        if !unwanted.isEmpty {
            for slot in unwanted { runtime.giveBack(slot, now: now) }
            finish(now)
        }
        if outputs.isToldToGo {
            // The node serves this client until it has found another one.
            isToldToGo = true
            dial()
        }
        if outputs.isNodeCutOff { dial() }
        if let left, runtime.hasLeft, closeInbox() {
            self.left = nil
            left.succeed()
        }
        if let pendingMove, pendingMove.isOverdue(now: now) || runtime.canMove(now: now) { completeMove() }
    }

    /// Returns false if it has calls for the background, which must leave first.
    private func closeInbox() -> Bool {
        inbox.withLock {
            $0.isClosed = $0.background.isEmpty
            return $0.isClosed
        }
    }

    private func answer(_ decided: Holder.Decided, now: ClockTime) {
        metrics.count(decided.decision)
        figures.add(delay: now - decided.arrived)
        let request: PendingRequest? = reversible.removeValue(forKey: decided.number)
        var decision: Decision = decided.decision
        if let request { undoableTurns.note(&decision, about: request, now: now) }
        if left != nil { undoGivenUpTurns() }
        guard !waiters.answer(decided.number, Call.Answer(decision, joint: decided.joint)) else { return }
        // A cancelled caller no longer waits. Only turns, reservations and calls with an id can go back.
        abandon(turn: decided.decision.turnNumber)
        if decision.isAllowed, let reversal = request?.reversal { submit(inBackground: reversal) }
    }

    private func undoGivenUpTurns() {
        for undo in undoableTurns.takeUndos(givenUpOn: path) { submit(inBackground: undo) }
    }

    private func send(_ message: ClientMessage) { link?.send(ClientCodec.encode(message)) }

    // MARK: Connecting

    /// Opens a connection, unless one is already being opened. The current connection, if any, stays in use until the
    /// new one is ready.
    private func dial() {
        guard !isStopped, !isLookingUp, newLink == nil else { return }
        isLookingUp = true
        finder.refresh().assumeIsolated().whenComplete { [self] _ in
            isLookingUp = false
            connect()
        }
    }

    private func connect() {
        guard !isStopped else { return }
        guard
            let address = plan.next(
                of: finder.addresses.map { NodeAddress(host: $0.host, port: $0.port) }, using: &generator),
            let target = address.socketAddress
        else { return missed("\(configuration.nodes): no address is known") }
        // This is the only node, or it was picked again.
        guard address != link?.address else { return stay(for: Self.secondsWithOneNode) }
        connect(to: address, target)
    }

    private func connect(to address: NodeAddress, _ target: SocketAddress) {
        let link = NodeLink(
            address: address,
            hello: ClientHello(name: configuration.name, token: configuration.token ?? ""),
            delegate: self)
        newLink = link
        let bound = NIOLoopBound(link, eventLoop: loop)
        let found = Address(host: address.host, port: address.port)
        let host: String = finder.addressesByName.first { $0.addresses.contains(found) }?.name.host ?? address.host
        ClientBootstrap(group: loop)
            .connectTimeout(Self.connectTime)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { [configuration] channel in
                channel.eventLoop.makeCompletedFuture {
                    try configuration.prepareConnection?(channel)
                    try configuration.secureConnection?(channel, host)
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(to: target)
            .assumeIsolated().whenFailure { error in link.end(why: "no answer: \(error)") }
    }

    /// Handles a failed attempt or a lost connection.
    private func missed(_ why: String) {
        let trouble = [why, finder.trouble].compactMap { $0 }.joined(separator: "; ")
        lastTrouble.withLock { $0 = trouble }
        logger.debug("no connection", metadata: ["why": "\(trouble)"])
        if let link, !isToldToGo {
            plan.answered(by: link.address)
            return stay(for: Self.secondsWithOneNode)
        }
        schedule(in: .milliseconds(plan.pause(using: &generator))) { $0.dial() }
    }

    /// Stays with the current node for a random time.
    private func stay(for seconds: ClosedRange<Int64>) {
        schedule(in: .seconds(Int64.random(in: seconds, using: &generator))) { $0.move() }
    }

    /// Picks a random node. The current one stays in use until the new one is ready.
    func move() {
        plan.chooseAmongAll()
        dial()
    }

    /// Schedules the next attempt, replacing any that is already scheduled.
    private func schedule(in pause: TimeAmount, _ body: @escaping (ClientDriver) -> Void) {
        nextDial?.cancel()
        guard !isStopped else { return }
        nextDial = loop.assumeIsolated().scheduleTask(in: pause) { [weak self] in self.map(body) }
    }
}

extension ClientDriver: NodeLink.Delegate {
    func linkIsUp(_ link: NodeLink, _ welcome: ClientWelcome) {
        guard link === newLink else { return }
        let now: ClockTime = SystemClock.now()
        pendingMove = PendingMove(welcome, until: now + runtime.configuration.requestTimeout)
        guard self.link != nil else { return completeMove() }
        runtime.prepareMove(now: now)
        finish(now)
    }

    /// Replaces the old connection, if there is one, with the new one.
    private func completeMove() {
        guard let move = pendingMove.take(), let link = newLink else { return }
        sendRecorded(SystemClock.now())
        let old = self.link
        old?.flush()
        let isForced = hasBeenConnected && (old == nil || isToldToGo)
        (self.link, newLink, isToldToGo, hasAnswered, hasBeenConnected) = (link, nil, false, false, true)
        if let old {
            runtime.disconnected()
            old.end(why: "the client has moved to \(link.address)")
        }
        // The new node will say whether a recording is in progress.
        if recorder.isRecording { record(nil) }
        metrics.connected()
        connections.withLock { $0 += 1 }
        logger.info("connected", metadata: ["node": "\(move.welcome.node)", "address": "\(link.address)"])
        lastHeard = SystemClock.now()
        runtime.connected(entropy: generator.next())
        emptySlotCache(now: lastHeard)
        stay(for: isForced ? Self.secondsAfterForcedMove : Self.secondsWithOneNode)
        for message in move.messages where link === self.link { self.link(link, received: message) }
        readInbox()
    }

    func link(_ link: NodeLink, received message: ArraySlice<UInt8>) {
        guard link !== newLink else {
            pendingMove?.hold(message)
            return
        }
        do {
            // The clock is read after the bytes have arrived, as the proof demands.
            lastHeard = SystemClock.now()
            let message = try ClientCodec.decode(message)
            try runtime.receive(message, now: lastHeard)
            if !hasAnswered, case .answer = message {
                hasAnswered = true
                plan.answered(by: link.address)
            }
        } catch {
            logger.error("closing the connection: the node broke the protocol", metadata: ["what": "\(error)"])
            link.end(why: "\(error)")
        }
    }

    func linkBurstEnded(_ link: NodeLink) { finish(SystemClock.now()) }

    func linkIsDown(_ link: NodeLink, why: String) {
        if link === newLink {
            newLink = nil
            if pendingMove.take() != nil {
                if !isToldToGo { runtime.cancelMove() }
                readInbox()
            }
        } else if link === self.link {
            self.link = nil
            logger.info("connection lost", metadata: ["address": "\(link.address)", "why": "\(why)"])
            runtime.disconnected()
            if pendingMove != nil { return completeMove() }
        } else {
            // It has been replaced.
            return
        }
        missed("\(link.address): \(why)")
    }
}
