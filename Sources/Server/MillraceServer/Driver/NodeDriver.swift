import Logging
import MillraceAccessTokens
import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceDataPlaneShares
import MillraceDiscovery
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceObservations
import MillracePeerTransport
import MillraceRESPFrontend
import MillraceSlots
import MillraceSystemTime
import NIOCore
import NIOPosix
import Raft
import Synchronization
import WriteAheadLog

/// Drives one ``NodeRuntime`` on one event loop.
///
/// It passes on messages, requests, durable writes and ticks, and carries out the runtime's outputs. It decides
/// nothing.
///
/// It is `Sendable` because other threads touch only the inbox and what is behind a lock. All else belongs to the loop.
final class NodeDriver: @unchecked Sendable {
    /// Requests and durable writes that other threads have left for the loop.
    private struct Inbox {
        var batches: [(requests: [PendingRequest], sink: any DecisionSink, since: ClockTime, isForLog: Bool)] = []
        var gate = InboxGate()
        var durable: UInt64 = 0
        var slotRequests: [(request: SlotRequest, reply: @Sendable (SlotAnswer) -> Void)] = []
        var plainLists: [(lists: [(number: UInt64, commands: [PlainCommand])], sink: any PlainAnswerSink)] = []
        var withdrawnSlots: [SlotID] = []
        var keyRequests: [(request: KeyRequest, origin: ChangeOrigin, reply: @Sendable (KeyAnswer) -> Void)] = []
    }

    let loop: any EventLoop
    let path: SharedAllowances
    private let wal: WriteAheadLog
    private let axesFile: AxesFile
    private let logger: Logger
    private let wallClock: WallClock
    private let inbox = Mutex(Inbox())
    private let waker: LoopWaker
    private let decisionLog: DecisionLog?
    /// The result of the last search for other nodes, as text for an operator.
    private var searchResult: String?
    private let readinessBox = Mutex<String?>("the node is starting")
    private let leaderBox = Mutex<NodeID?>(nil)
    /// Receives the demand of other nodes' data planes.
    let demandReceiver = Callback<(DemandNotice, NodeID)>()
    let quotaFigures = Mutex(QuotaFigures())
    let unsupportedRequests = Mutex(UnsupportedRequests())
    let plainCommandCount = Atomic(0)
    let knownNodes: Mutex<KnownNodes>
    /// Receives the state of the cluster for Redis clients, many times a second.
    let topologyReceiver: Callback<Topology> = Callback()
    /// When the node last published that it is ready, and under which leader; nil while it is not ready.
    private var lastReady: (at: ClockTime, leader: NodeID?)?
    /// In nanoseconds.
    private static let publishingInterval: Int64 = 40_000_000
    /// Reached when the node can decide for the first time, by the current rules.
    let firstReady = Milestone()
    private let onFatal: @Sendable (StartFailure) -> Void
    /// The cluster to which the log on the disk belongs; nil if there is none yet.
    let clusterAtStart: UInt64?
    /// The members that the log on the disk names.
    let membersAtStart: ClusterMembers
    /// The nodes whose votes count by that log. Those that are leaving are not among the members.
    let electorsAtStart: [NodeID]

    // Only on the loop.
    private var runtime: NodeRuntime<SharedAllowances>
    private var transport: PeerTransport!
    /// Who may make requests about keys from an embedded client. It is set with the transport.
    private var clientAccess: PortAccess!
    private var boundaries = ClientBoundaries()
    private var encodedRules = EncodedRules()
    private var sinks: [Int: (sink: any DecisionSink, left: Int, since: ClockTime)] = [:]
    private var nextSink = 0
    /// The sink of the last requests for the log. The gate is shut until they are decided.
    private var lastSinkForLog: Int?
    private var gatheringTimer: Scheduled<Void>?
    private var changes: [UInt64: EventLoopPromise<Completion.Result>] = [:]
    private var slotCallers = Callers<SlotAnswer>()
    private var plainCallers = PlainCallers()
    private var keyCallers = Callers<KeyAnswer>()
    private var journalCallers = Callers<JournalAnswer>()
    private var survey = ClusterSurvey()
    private var ticker: Ticker
    /// Empty, and kept for its memory. Nil while it is in use.
    private var spareOutputs: Outputs?
    private var clockJump = ClockJump()
    /// When it last ticked, or read its inbox.
    private var lastAwake: ClockTime?
    private var watchdog: DiskWatchdog
    private var observer: NodeObserver
    private var recorder: NodeRecorder
    private var refusals = RefusalDesk()
    private var ruleUse = RuleUseDesk()
    private var isDraining = false
    private var drained: EventLoopPromise<Void>?
    private var encoder: ImageEncoder
    private var isStopped = false

    /// Whether a node that has just started has caught up with the cluster's log.
    private enum CatchingUp { case notAsked, asked, done }
    private var catchingUp = CatchingUp.notAsked

    init(
        runtime: consuming NodeRuntime<SharedAllowances>, loop: any EventLoop, wal: WriteAheadLog, axesFile: AxesFile,
        facts: NodeFacts, wallClock: WallClock, decisionLog: DecisionLog?, logger: Logger,
        onFatal: @escaping @Sendable (StartFailure) -> Void
    ) {
        self.loop = loop
        waker = LoopWaker(loop: loop)
        encoder = ImageEncoder(loop: loop)
        path = runtime.store
        self.wal = wal
        self.axesFile = axesFile
        self.wallClock = wallClock
        self.logger = logger
        self.decisionLog = decisionLog
        self.onFatal = onFatal
        knownNodes = Mutex(KnownNodes(node: runtime.configuration.node, facts: facts))
        clusterAtStart = runtime.cluster
        membersAtStart = runtime.membersAtStart
        electorsAtStart = runtime.electors
        watchdog = DiskWatchdog(maximumTime: NodeDriver.maximumWriteTime)
        ticker = Ticker(tick: runtime.configuration.timing.tick)
        observer = NodeObserver(node: runtime.configuration.node, logger: logger)
        recorder = NodeRecorder(node: runtime.configuration.node, path: path)
        self.runtime = runtime
        waker.work = { [weak self] in self?.readInbox() }
        if decisionLog != nil { self.runtime.traceAdmissions() }
        path.trials.ask { [weak self, trials = path.trials] request in self?.submit([request], to: trials) }
    }

    /// The maximum duration of a write, in nanoseconds. Long before that, the runtime has stopped leading and reports
    /// that it is not ready.
    private static let maximumWriteTime: Int64 = 10_000_000_000

    // MARK: Life, on the loop

    /// - Parameter searches: whether ``lookForNodes(at:with:)`` will be called. No cluster forms before that.
    func start(_ configuration: PeerTransport.Configuration, clientAccess: PortAccess, searches: Bool)
        -> EventLoopFuture<Void>
    {
        loop.preconditionInEventLoop()
        self.clientAccess = clientAccess
        if searches { survey.names = [] }
        transport = PeerTransport(configuration: configuration, loop: loop, delegate: self, logger: logger)
        transport.introduce(with: knownNodes.withLock { $0.own.encoded })
        wal.start(
            onDurable: { [weak self] number in self?.durable(number) },
            onFatal: { [onFatal] error in
                onFatal(
                    StartFailure(
                        .disk, "the log can no longer be written, so this node must stop: \(error)"))
            })
        return transport.start().map { [self] in setTicker() }
    }

    /// Looks up where other nodes may be, unless this one is connected to them.
    func lookForNodes(at source: NodeSource, with finder: NIOLoopBound<NodeFinder>) async throws {
        try await loop.flatSubmit { [self] in
            guard !isStopped, runtime.isForming || transport.connectedPeers.isEmpty || transport.needsSeeds else {
                return loop.makeSucceededVoidFuture()
            }
            return finder.value.refresh().assumeIsolated().map { [self] in
                guard !isStopped else { return }
                let places = finder.value.addresses
                transport.setSeeds(places)
                survey.names = finder.value.addressesByName
                searchResult =
                    "this node looks for the others at \(source), and finds "
                    + (places.isEmpty ? "no address" : places.prefix(8).map(\.description).joined(separator: ", "))
                    + (finder.value.trouble.map { " (\($0))" } ?? "")
            }.nonisolated()
        }.get()
    }

    /// Gives all ranges to other nodes. Completes when the log says so.
    func drain() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        let promise = loop.makePromise(of: Void.self)
        isDraining = true
        drained = promise
        runtime.drain(lastTurn: path.endTurns())
        finish(SystemClock.now())
        return promise.futureResult
    }

    /// Completes ``drain()``, even if this node still has ranges.
    func endDraining() {
        loop.preconditionInEventLoop()
        drained?.succeed()
        drained = nil
    }

    func stop() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        // The stored axes may be old, or from stamps that arrived late.
        if !isStopped { save(runtime.savedAxes(atStop: .beforeOutage(by: wallClock))) }
        isStopped = true
        ticker.stop()
        gatheringTimer.take()?.cancel()
        endDraining()
        for (_, promise) in changes { promise.succeed(.unknown) }
        changes = [:]
        slotCallers.stop(with: .unavailable(.timeout))
        refusals.stop()
        ruleUse.stop()
        keyCallers.stop(with: .unknown)
        journalCallers.stop(with: .unavailable(.timeout))
        // Another thread reports to this loop when it has encoded the state, so the loop must still run then.
        return .andAllComplete([transport?.stop(), encoder.idle].compactMap { $0 }, on: loop)
    }

    // MARK: Events

    private func setTicker() {
        guard !isStopped else { return }
        ticker.set(on: loop, otherTimer: transport.nextPulse) { [weak self] in self?.tick() }
    }

    /// Reads the clock, and tells the runtime how long the node has stood still.
    private func resume() -> ClockTime {
        let now = SystemClock.now()
        runtime.resume(after: now - (lastAwake ?? now), now: now)
        lastAwake = now
        return now
    }

    private func tick() {
        defer { setTicker() }
        var due = ticker.fired(at: loop.now)
        // No request waits in the inbox for a commit beyond a tick, however slow the log is.
        if inbox.withLock({ $0.gate.holdsForCommit }) {
            inbox.withLock { $0.gate.release() }
            readInbox()
        }
        let now: ClockTime = resume()
        if let step = clockJump.step(now: now, wall: SystemClock.wall()) {
            logger.warning(
                "the wall clock and the monotonic clock have drifted apart suddenly: giving up all ranges and allowances",
                metadata: ["step_ms": "\(step / 1_000_000)"])
            observer.clockJumped(by: step, transport: transport)
            runtime.distrustClock(now: now)
        }
        runtime.setWallClock(wallClock.now, now: now)
        watchDisk(now)
        if axesFile.hasFailed { runtime.couldNotSaveAxes() }
        watchForCluster()
        runtime.abandon(turns: path.takeAbandonedTurns())
        runtime.release(path.takeReleasedIDs(), now: now)
        repeat {
            runtime.tick(now: now)
            finish(now)
            due -= 1
        } while due > 0 && ticker.isResting
        if runtime.hasReturnedTurns { path.wakeGivenUpTurns() }
        publishState(now)
        observer.tick(&runtime, log: wal, transport: transport, now: now)
        if let rules = observer.takeOverloadedRules() { announce { $0.overloadChanged(to: rules) } }
        refusals.tick(now: now)
        ruleUse.tick(runtime, now: now)
        recorder.tick(transport, now: now)
    }

    /// Tells a runtime that waits for a new cluster whether there may be one already.
    private func watchForCluster() {
        transport.surveysSeeds = runtime.isForming
        guard runtime.isForming else { return }
        survey.answers = transport.answersOfSeeds
        // A founder that has a cluster sends no notice, which the runtime sees for itself.
        let founders = runtime.configuration.founders
        survey.nodesWithCluster = transport.peersWithCluster.filter { !founders.contains($0) }
        survey.nodesDenyingMembership = transport.peersDenyingMembership
        runtime.objectToFormation(survey.objection)
    }

    private func watchDisk(_ now: ClockTime) {
        guard watchdog.tick(now: now) else { return }
        onFatal(
            StartFailure(
                .disk,
                "the disk has not finished a write for \(NodeDriver.maximumWriteTime / 1_000_000_000) s: check it (dmesg, smartctl), "
                    + "then start the node again"))
    }

    /// Why the node could not decide a moment ago; nil if it could.
    var readiness: String? { readinessBox.withLock { $0 } }

    /// The node that led a moment ago.
    var leader: NodeID? { leaderBox.withLock { $0 } }

    /// Tells other threads of the node's readiness and its peers. That costs a sixth of a tick, so a node that is ready
    /// and keeps its leader does it less often.
    private func publishState(_ now: ClockTime) {
        let leader: NodeID? = runtime.leader
        if let lastReady, lastReady.leader == leader, now - lastReady.at < NodeDriver.publishingInterval, !isDraining {
            return
        }
        leaderBox.withLock { $0 = leader }
        publishFolder()
        topologyReceiver.call(knownNodes.withLock { $0.topology(leader: leader, isConnected: transport.isConnected) })
        var new = isDraining ? "the node is stopping" : runtime.notReadyReason(now: now) ?? missingEntries(now)
        if runtime.isForming, let searchResult { new = new.map { "\($0); \(searchResult)" } }
        if !isDraining { new = knownNodes.withLock { $0.notReadyReason(given: new) } }
        readinessBox.withLock { $0 = new }
        lastReady = new == nil ? (now, leader) : nil
        runtime.wasReady = new == nil
        if new == nil { firstReady.reach() }
    }

    /// A node that has just started may know only an old part of the log. So it asks the leader how far the log goes.
    private func missingEntries(_ now: ClockTime) -> String? {
        if case .done = catchingUp { return nil }
        if case .notAsked = catchingUp {
            catchingUp = .asked
            let promise = loop.makePromise(of: Completion.Result.self)
            promise.futureResult.whenSuccess { [self] result in
                if case .applied = result { catchingUp = .done } else { catchingUp = .notAsked }
            }
            changes[runtime.read()] = promise
            finish(now)
        }
        return "the node has just started and is catching up with the cluster's log"
    }

    /// Called on the log's thread.
    private func durable(_ number: UInt64) {
        inbox.withLock { $0.durable = max($0.durable, number) }
        waker.wake()
    }

    /// Changes the inbox, and has the loop read all of it. So nothing overtakes the requests that the gate holds.
    private func schedule(_ note: (inout Inbox) -> Void) {
        inbox.withLock { inbox in
            note(&inbox)
            inbox.gate.release()
        }
        waker.wake()
    }

    private func readInbox() {
        let (passed, durable, slotRequests, withdrawn, keyRequests, plainLists) = inbox.withLock { inbox in
            (
                inbox.gate.take() ? inbox.batches.takeBatch() : nil, inbox.durable, inbox.slotRequests.takeBatch(),
                inbox.withdrawnSlots.takeAll(), inbox.keyRequests.takeAll(), inbox.plainLists.takeAll()
            )
        }
        if passed != nil { gatheringTimer.take()?.cancel() }
        guard !isStopped else {
            for (lists, sink) in plainLists { sink.deliver(plain: lists.map { ($0.number, .unavailable(.isolated)) }) }
            for (_, reply) in slotRequests { reply(.unavailable(.timeout)) }
            for (_, _, reply) in keyRequests { reply(.unavailable("this node is stopping: ask another one")) }
            return
        }
        // Read the clock after the requests, so that no decision has an earlier time than its request.
        let now: ClockTime = resume()
        watchdog.finish(durable)
        runtime.written(durable, now: now)
        for (requests, sink, since, isForLog) in passed ?? [] {
            nextSink &+= 1
            if isForLog { lastSinkForLog = nextSink }
            sinks[nextSink] = (sink, requests.count, since)
            runtime.submit(requests, sink: nextSink, now: now)
        }
        for (request, reply) in slotRequests {
            var generator = SystemRandomNumberGenerator()
            runtime.submit(request, number: slotCallers.add(reply), spare: SlotID(from: &generator), now: now)
        }
        for (lists, sink) in plainLists {
            let sink: Int = plainCallers.number(of: sink)
            for (number, commands) in lists { runtime.submit(commands, sink: sink, number: number, now: now) }
        }
        for id in withdrawn { runtime.withdraw(id) }
        for (request, origin, reply) in keyRequests {
            runtime.submit(request, number: keyCallers.add(reply), by: origin, now: now)
        }
        finish(now)
    }

    // MARK: Carrying out

    private func finish(_ now: ClockTime) {
        guard !isStopped else { return }
        if runtime.hasMuchToApply {
            let (writes, messages): ([Write], [Outgoing]) = runtime.takeWorkOfLog()
            for write in writes { submit(write) }
            send(messages)
        }
        var outputs: Outputs = spareOutputs.take() ?? Outputs()
        runtime.finish(now: now, into: &outputs)
        if ticker.follow(ticksAtOnce: outputs.ticksAtOnce) { setTicker() }
        if let cluster = runtime.cluster { transport.join(cluster: cluster) }
        transport.acceptsUnknownMembers = runtime.mayHaveMissedMembers
        if let peers = outputs.peers {
            transport.setPeers(Dictionary(uniqueKeysWithValues: peers.map { ($0.node, $0.address) }))
            knownNodes.withLock { $0.keep(peers.map(\.node)) }
        }
        // Write the decision log before answering. Then it has every answer, even if the process is killed in between.
        for admission in outputs.admissions { decisionLog?.note(admission) }
        for admission in outputs.clientAdmissions { decisionLog?.note(admission) }
        if let directory = outputs.directory { path.setDirectory(directory) }
        // Callers come first, so that the front ends can answer while this thread writes to sockets.
        if !outputs.decided.isEmpty { deliver(outputs.decided) }
        if !outputs.plainAnswers.isEmpty { plainCallers.deliver(outputs.plainAnswers) }
        for write in outputs.writes { submit(write) }
        if outputs.hasImage, let image = outputs.image.take() { encode(image) }
        if let snapshot = outputs.snapshot {
            if outputs.renewsFolder { wal.renew(with: snapshot) } else { wal.saveSnapshot(snapshot) }
        }
        if outputs.savesAxes { save(runtime.savedAxes(at: .beforeOutage(by: wallClock))) }
        send(outputs.messages)
        sendToClients(outputs)
        for completion in outputs.completions {
            // There is no promise if the caller has stopped waiting.
            changes.removeValue(forKey: completion.number)?.succeed(completion.result)
        }
        for (number, answer) in outputs.slotAnswers { slotCallers.answer(number, answer) }
        for (number, answer) in outputs.keyAnswers { keyCallers.answer(number, answer) }
        for (number, answer) in outputs.journalAnswers { journalCallers.answer(number, answer) }
        for event in outputs.events { log(event) }
        for (rule, calls) in outputs.overloads { path.overloads.add(calls, to: rule, in: runtime.directory) }
        if outputs.hasMoreWork { waker.wake() }
        if drained != nil, runtime.hasDrained { endDraining() }
        outputs.removeAll()
        spareOutputs = consume outputs
        setGate()
    }

    private func send(_ messages: [Outgoing]) {
        guard !messages.isEmpty else { return }
        for next in messages {
            _ = transport.send(PeerCodec.encode(next.message), to: next.to, asDatagram: next.mayGetLost)
        }
        transport.flush()
    }

    private func setGate() {
        // The next tick of a resting node is too far away.
        let isCommitting: Bool = !ticker.isResting && lastSinkForLog.map { sinks[$0] != nil } == true
        switch inbox.withLock({ $0.gate.follow(isCommitting: isCommitting) }) {
        case .nothing: break
        case .wake: waker.wake()
        case .setTimer:
            gatheringTimer = loop.scheduleTask(in: .nanoseconds(InboxGate.gatheringTime)) { [weak self] in
                guard let self else { return }
                schedule { _ in }
            }
        }
    }

    private func save(_ axes: SavedAxes?) {
        if let axes { axesFile.save(axes.encoded) }
    }

    private func encode(_ image: StateImage) {
        let result: EventLoopFuture<EncodedImage> = encoder.encode(image) { (image: consuming StateImage) in
            EncodedImage(image)
        }
        result.assumeIsolated().whenSuccess { [self] encoded in
            runtime.encoded(encoded)
            finish(SystemClock.now())
        }
    }

    private func sendToClients(_ outputs: Outputs) {
        var toAll: [ClientMessage] = []
        if let rules = outputs.clientRules, !transport.clientIDs.isEmpty { toAll = rules.makeMessages() }
        for request in outputs.blockedKeys { toAll.append(.keyBlocked(request)) }
        if outputs.sendsGoodbye { toAll.append(.goodbye) }
        guard !outputs.clientMessages.isEmpty || !toAll.isEmpty else { return }
        for (client, message) in outputs.clientMessages { send(message, to: client.rawValue) }
        if !toAll.isEmpty {
            for client in transport.clientIDs { for message in toAll { send(message, to: client) } }
        }
        transport.flush()
    }

    private func send(_ message: ClientMessage, to client: UInt64) {
        guard let boundary = boundaries[client] else { return send(message, to: client, sharing: &encodedRules) }
        if let shown = boundary.shown(message) { send(shown, to: client, sharing: &boundary.encodedRules) }
    }

    private func send(_ message: ClientMessage, to client: UInt64, sharing encodedRules: inout EncodedRules) {
        guard case .rules(let rules) = message else {
            return transport.send(ClientCodec.encode(message), toClient: client)
        }
        let rest: ByteBuffer = encodedRules.bytes(of: rules)
        transport.send(ClientCodec.encodeBeginning(of: rules), sharing: rest, of: encodedRules.count, toClient: client)
    }

    private func submit(_ write: Write) {
        watchdog.submit(write.number, snapshotBytes: write.snapshot?.data.count ?? 0)
        do {
            try wal.submit(LogBatch(write))
        } catch {
            // This is a bug: Raft has at most `maximumWritesInFlight` writes in flight, and limits the size of entries.
            onFatal(StartFailure(.bug, "the log refused a write: \(error)"))
        }
    }

    private func deliver(_ decided: [Holder.Decided]) {
        // A new reading, so that the latency includes the time that this event has taken.
        let now = SystemClock.now()
        // Owners answer in the order of their keys, which mixes the callers.
        var order: [(sink: Int, place: Int)] = decided.indices.map { (decided[$0].sink, $0) }
        if zip(order, order.dropFirst()).contains(where: { $0 > $1 }) { order.sort { $0 < $1 } }
        var start = 0
        while start < order.count {
            let id = order[start].sink
            let own = order[start...].prefix { $0.sink == id }
            start = own.endIndex
            let batch = own.map { (number: decided[$0.place].number, decision: decided[$0.place].decision) }
            let joint = own.compactMap { _, place in
                decided[place].joint.map { (number: decided[place].number, answer: $0) }
            }
            guard let entry = sinks[id] else { preconditionFailure("a decision for a batch that was decided") }
            // Nobody waits for a trial.
            if entry.sink !== path.trials { observer.decided(batch.count, after: now - entry.since) }
            if entry.left == batch.count { sinks[id] = nil } else { sinks[id]!.left -= batch.count }
            if !joint.isEmpty { entry.sink.deliver(joint: joint) }
            entry.sink.deliver(batch)
        }
    }

    private func log(_ event: NodeEvent) {
        observer.note(event, isCatchingUp: !firstReady.isReached)
        switch event {
        case .roleChanged(let role, let term):
            logger.info("role changed", metadata: ["role": "\(role)", "term": "\(term)"])
        case .leaderChanged(let leader, let term):
            if let leader {
                logger.info("following a leader", metadata: ["leader": "\(leader)", "term": "\(term)"])
            } else {
                logger.warning("no leader is known", metadata: ["term": "\(term)"])
            }
        case .formed(let cluster):
            // A node that restarts replays the entry that formed its cluster.
            guard clusterAtStart == nil else { return }
            logger.info("the cluster was formed", metadata: ["cluster": "\(String(cluster, radix: 16))"])
        case .rulesChanged(let count, let index):
            logger.info("rules in force", metadata: ["rules": "\(count)", "index": "\(index)"])
        case .ruleMoved(let rule, let cause):
            logger.info("the log counts a rule from now on", metadata: ["rule": "\(rule)", "cause": "\(cause.text)"])
            attributeMove(of: rule)
        case .membersChanged(let members):
            logger.info(
                "members", metadata: ["are": "\(members.map { "\($0.node)=\($0.address)" }.joined(separator: ","))"])
        case .upgraded(let format):
            // A node also gets here when it replays an old switch.
            logger.info("reading the log in this format", metadata: ["format": "\(format.rawValue)"])
        case .removed:
            logger.warning(
                "this node was removed from the cluster, and loses its connections in 30 s: stop it, and delete its data folder"
            )
        case .tookOver(let ranges):
            logger.info("took over ranges", metadata: ["count": "\(ranges.count)", "ranges": "\(ranges.summary)"])
        case .lost(let ranges):
            logger.info(
                "lost ranges", metadata: ["count": "\(ranges.count)", "ranges": "\(ranges.summary)"])
        case .assigning(let assignments):
            let counts = Dictionary(grouping: assignments, by: \.node).map { "\($0.key):\($0.value.count)" }.sorted()
            logger.info("assigning ranges", metadata: ["nodes": "\(counts.joined(separator: " "))"])
        case .compacted(let index, let bytes):
            logger.info("log compacted", metadata: ["index": "\(index)", "bytes": "\(bytes)"])
        case .adoptedSnapshot(let index):
            logger.info("adopted the leader's snapshot", metadata: ["index": "\(index)"])
        case .digested(let digest):
            logger.debug("compared the state", metadata: ["index": "\(digest.entry)", "digest": "\(digest.checksum)"])
            loggingDifference(to: logger) { announce { $0.digested(digest) } }
        case .unreadable(let what):
            logger.critical(
                "cannot read what the cluster has committed", metadata: ["what": "\(what)"])
            onFatal(StartFailure(.configuration, "cannot read what the cluster has committed: \(what)"))
        }
    }

    /// Tells the log whose call has moved a rule, if that was a caller of this node.
    private func attributeMove(of rule: String) {
        guard let directory = runtime.directory, let place = directory.rules.place(ofRule: rule),
            let author = path.moveCallers.take(ofRule: directory.ruleHashes[place], now: SystemClock.now())
        else { return }
        let origin = ChangeOrigin(author: author, wallTimeMs: wallClock.now / 1_000_000)
        // The runtime's outputs are being carried out just now.
        loop.execute { [self] in
            guard !isStopped else { return }
            _ = runtime.change(rules: [.attributeMove(rule)], by: origin)
            finish(SystemClock.now())
        }
    }

    // MARK: Control, from anywhere

    /// Runs `body` on the loop with the runtime.
    func withRuntime<Result: Sendable>(
        _ body: @escaping @Sendable (inout NodeRuntime<SharedAllowances>, ClockTime) -> Result
    ) async throws -> Result {
        try await loop.submit { body(&self.runtime, SystemClock.now()) }.get()
    }

    /// Changes the runtime on the loop, and carries out what follows.
    func act<Result: Sendable>(
        _ body: @escaping @Sendable (inout NodeRuntime<SharedAllowances>) -> Result
    ) async throws -> Result {
        try await loop.submit { [self] in
            let result = body(&runtime)
            finish(SystemClock.now())
            return result
        }.get()
    }

    /// A backup of the state as it is now; nil if there is no cluster yet, or the node is stopping.
    func backup() async -> Backup? {
        try? await loop.flatSubmit { [self] () -> EventLoopFuture<Backup?> in
            guard !isStopped, let image = runtime.image() else { return loop.makeSucceededFuture(nil) }
            return encoder.encode(image) { (image: consuming StateImage) in Backup(of: image) }
        }.get()
    }

    func transportStatistics() async throws -> (PeerTransportStatistics, connected: Set<NodeID>) {
        try await loop.submit { [self] in
            (transport.statistics, connected: Set(transport.connectedPeers))
        }.get()
    }

    /// Runs `body` on the loop soon, unless the node is not running.
    func withTransport(_ body: @escaping @Sendable (PeerTransport) -> Void) {
        loop.execute { [self] in if !isStopped, let transport { body(transport) } }
    }

    /// Sends a message to all other nodes that can read it.
    func sendToAll(_ message: [UInt8]) {
        withTransport { transport in
            transport.sendToAll(message)
            transport.flush()
        }
    }

    /// Disconnects the embedded clients whose tokens are no longer valid. Those with new prefixes get new rules.
    func checkClientsAgain() {
        withTransport { [self] transport in
            transport.checkClientsAgain()
            for client in transport.clientIDs {
                guard let token = transport.credentials(ofClient: client)?.token,
                    boundaries.set(client, token: token, access: clientAccess),
                    boundaries[client]?.reach.isEmpty != true
                else { continue }
                runtime.clientConnected(ClientID(client))
            }
            waker.wake()
        }
    }

    var logStatistics: LogStatistics { wal.statistics }

    /// What the metrics say of decisions.
    func trafficFigures() async throws -> TrafficFigures {
        try await loop.submit { [self] in
            TrafficFigures(
                asked: runtime.decisionsByRule, smallestShares: runtime.smallestShares(now: SystemClock.now()),
                delays: observer.delays, widestBracket: runtime.widestBracket(now: SystemClock.now()))
        }.get()
    }

    /// What the nodes say of themselves, because somebody watches the cluster, and perhaps a key.
    func observe(following key: FollowedKey?) async throws -> [NodeObservation] {
        try await loop.submit { [self] in observer.look(following: key, runtime, now: SystemClock.now()) }.get()
    }

    /// Reads what the observer and the transport know, on the loop.
    func withObserver<Value: Sendable>(
        _ body: @escaping @Sendable (NodeObserver, PeerTransport, ClockTime) -> Value
    ) async throws -> Value {
        try await loop.submit { [self] in body(observer, transport, SystemClock.now()) }.get()
    }

    /// Collects the decisions of all nodes and clients since the last call, for a recording.
    func record(_ request: RecordingRequest) async throws -> [RecordingRegistry.Part] {
        try await loop.submit { [self] in recorder.collect(request, now: SystemClock.now()) }.get()
    }

    /// Changes all these rules or none. Returns when the change is in force here or was refused. If the task is
    /// cancelled, the result is unknown.
    func change(_ rules: [RuleChange], by author: String, when condition: RuleCondition) async -> Completion.Result {
        let origin = ChangeOrigin(author: author, wallTimeMs: wallClock.now / 1_000_000)
        return await change { $0.change(rules: rules, by: origin, when: condition) }
    }

    /// Those of the `rules` that have had calls lately, at any node that answers; nil if this node is stopping.
    func rulesInUse(of rules: [String]) async -> Set<String>? {
        await withCheckedContinuation { continuation in
            loop.execute { [self] in
                guard !isStopped else { return continuation.resume(returning: nil) }
                ruleUse.ask(about: rules, runtime, transport: transport, now: SystemClock.now()) {
                    continuation.resume(returning: $0)
                }
            }
        }
    }

    /// Waits until this node knows everything that was committed before this call.
    func read() async -> Completion.Result { await change { $0.read() } }

    /// Waits until this node knows the cluster's clock as it is now.
    func readClock() async -> Completion.Result { await change { $0.readClock(now: SystemClock.now()) } }

    /// Sets the cluster's clock to the wall clocks.
    func setClock() async -> Completion.Result { await change { $0.setClockToWall(now: SystemClock.now()) } }

    /// Notes that a reader has the journal's lines up to a cursor.
    func acknowledgeJournal(through cursor: JournalPage.Cursor, by reader: String) async -> JournalAnswer {
        await askJournal { $0.runtime.acknowledgeJournal(through: cursor, by: reader, number: $1, now: $2) }
    }

    func changeJournal(_ change: JournalChange) async -> JournalAnswer {
        await askJournal { $0.runtime.changeJournal(change, number: $1, now: $2) }
    }

    private func askJournal(_ ask: @escaping @Sendable (NodeDriver, UInt64, ClockTime) -> Void) async -> JournalAnswer {
        await withCheckedContinuation { continuation in
            loop.execute { [self] in
                guard !isStopped else { return continuation.resume(returning: .unavailable(.timeout)) }
                let (number, now) = (journalCallers.add { continuation.resume(returning: $0) }, SystemClock.now())
                ask(self, number, now)
                finish(now)
            }
        }
    }

    /// Makes all these changes of members or none.
    func change(_ members: [MemberChange]) async -> Completion.Result { await change { $0.change(members: members) } }

    /// Proposes a change, and waits for its result.
    private func change(
        _ propose: @escaping @Sendable (inout NodeRuntime<SharedAllowances>) -> UInt64
    ) async -> Completion.Result {
        let promise = loop.makePromise(of: Completion.Result.self)
        loop.execute { [self] in
            guard !isStopped else { return promise.succeed(.notProposed("this node is stopping: ask another one")) }
            changes[propose(&runtime)] = promise
            finish(SystemClock.now())
        }
        return await withTaskCancellationHandler {
            // The promise never fails.
            (try? await promise.futureResult.get()) ?? .unknown
        } onCancel: {
            promise.succeed(.unknown)
        }
    }
}

extension NodeDriver: PendingRequestHandler {
    func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
        let since = SystemClock.now()
        guard InboxGate.mayHold(requests) else { return schedule { $0.batches.append((requests, sink, since, false)) } }
        let wakes: Bool = inbox.withLock { inbox in
            inbox.batches.append((requests, sink, since, true))
            return inbox.gate.add(requests.count)
        }
        if wakes { waker.wake() }
    }
}

extension NodeDriver: PlainCommandHandler {
    func submit(_ lists: [(number: UInt64, commands: [PlainCommand])], to sink: any PlainAnswerSink) {
        plainCommandCount.add(lists.reduce(0) { $0 + $1.commands.count }, ordering: .relaxed)
        schedule { $0.plainLists.append((lists, sink)) }
    }
}

extension NodeDriver: SlotHandler {
    func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void) {
        schedule { $0.slotRequests.append((request, reply)) }
    }

    func withdraw(_ slot: SlotID) { schedule { $0.withdrawnSlots.append(slot) } }
}

extension NodeDriver: KeyHandler {
    func submit(_ request: KeyRequest, by author: String, reply: @escaping @Sendable (KeyAnswer) -> Void) {
        let origin = ChangeOrigin(author: author, wallTimeMs: wallClock.now / 1_000_000)
        schedule { $0.keyRequests.append((request, origin, reply)) }
    }

    /// What all nodes know of some keys, with times since 1970; nil if the node has stopped.
    func traces(of keys: [KeyIdentities]) async -> KeyFindings? {
        let answer: EventLoopFuture<KeyFindings?> = loop.flatSubmit { [self] in
            guard !isStopped else { return loop.makeSucceededFuture(nil) }
            let (promise, now) = (loop.makePromise(of: KeyFindings?.self), SystemClock.now())
            let lead: Int64 = wallClock.now - now.ns
            refusals.ask(about: keys, runtime, transport: transport, now: now) { found in
                promise.succeed(
                    found.map { KeyFindings(traces: $0.traces.map { $0.moved(by: lead) }, isComplete: $0.isComplete) })
            }
            return promise.futureResult
        }
        return try? await answer.get()
    }

    /// The last changes of keys, newest first; none if the node has stopped.
    func keyChanges() async -> [PastKeyChange] { (try? await withRuntime { runtime, _ in runtime.keyChanges }) ?? [] }
}

extension NodeDriver: PeerTransportDelegate {
    func received(_ message: ArraySlice<UInt8>, from peer: NodeID) throws {
        if WatchMessage.isOne(message) { return try observer.receive(message, from: peer, now: SystemClock.now()) }
        if RefusalMessage.isOne(message) {
            return try refusals.receive(message, from: peer, runtime, transport: transport, now: SystemClock.now())
        }
        if RuleUseMessage.isOne(message) {
            return try ruleUse.receive(message, from: peer, runtime, transport: transport, now: SystemClock.now())
        }
        if DemandNotice.isOne(message) { return try receive(notice: message, from: peer) }
        if RecordingMessage.isOne(message) { return try recorder.receive(message, from: peer, now: SystemClock.now()) }
        // The clock must be read after the bytes have arrived.
        try runtime.receive(PeerCodec.decode(message), from: peer, now: SystemClock.now())
    }

    /// The outputs wait for the end of this turn of the loop, so that each peer's socket is written once for all
    /// events.
    func readBurstEnded() { waker.wake() }

    func peerConnected(_ peer: NodeID) {
        logger.info("connected", metadata: ["peer": "\(peer)"])
        knownNodes.withLock { $0.connected(peer, hasIntroducedItself: transport.hasIntroducedItself(peer)) }
        observer.note(.connection, "node \(runtime.configuration.node) is connected to node \(peer)")
    }

    func peerIntroduced(_ peer: NodeID, with introduction: ArraySlice<UInt8>?) -> String? {
        loggingDifference(to: logger) {
            knownNodes.withLock { knownNodes in
                knownNodes.introduced(peer, with: introduction)
                knownNodes.keep(transport.statistics.peers.keys)
            }
        }
        runtime.renewFolder(at: knownNodes.withLock { $0[peer]?.wantedRenewal ?? 0 })
        return knownNodes.withLock { $0.objection(to: peer) }
    }

    func peerDisconnected(_ peer: NodeID) {
        logger.info("connection lost", metadata: ["peer": "\(peer)"])
        observer.note(.connection, "node \(runtime.configuration.node) has lost its connection to node \(peer)")
        runtime.unreachable(peer)
    }

    func processEnded(of peer: NodeID) {
        logger.info("its process has ended", metadata: ["peer": "\(peer)"])
        observer.note(.connection, "the process of node \(peer) has ended")
        runtime.processEnded(of: peer)
        finish(SystemClock.now())
    }

    func clientConnected(_ client: UInt64) {
        boundaries.set(client, token: transport.credentials(ofClient: client)?.token ?? "", access: clientAccess)
        runtime.clientConnected(ClientID(client))
        recorder.greet(client, transport: transport)
    }

    func clientDisconnected(_ client: UInt64) {
        boundaries.remove(client)
        runtime.clientDisconnected(ClientID(client))
    }

    func received(_ message: ArraySlice<UInt8>, fromClient client: UInt64) throws {
        let message: ClientMessage = try ClientCodec.decode(message)
        guard let boundary = boundaries[client] else { return try receive(message, from: client) }
        let screening: ClientBoundary.Screening = try boundary.screen(message, in: runtime.directory)
        for part in screening.passed { try receive(part, from: client) }
        for reply in screening.replies { send(reply, to: client) }
        if !screening.replies.isEmpty { transport.flush() }
    }

    private func receive(_ message: ClientMessage, from client: UInt64) throws {
        if case .figures(let figures) = message {
            for count in figures.counts { path.count(count.decisions, ofRule: count.rule) }
            for delay in figures.delays { observer.decided(1, after: Int64(delay) * 1_000) }
            return
        }
        if case .recorded(let batch) = message {
            // A malformed batch would end the recording of the whole cluster.
            _ = try RecordedBatch(decoding: batch)
            recorder.receive(batch, fromClientThrough: transport)
            return
        }
        if case .keyRequest(let number, let request) = message { return receive(request, number: number, from: client) }
        if case .call(_, let call) = message { noteCaller(of: call, client: client) }
        try runtime.receive(message, from: ClientID(client), now: SystemClock.now())
    }

    /// Notes a client's name, if its call would move a rule to the log.
    private func noteCaller(of call: NamedCall, client: UInt64) {
        guard let directory = runtime.directory, call.hasRuleAtOwners(in: directory),
            let request = call.request(in: directory, caller: client),
            let credentials = transport.credentials(ofClient: client)
        else { return }
        path.noteCaller(clientAccess.token(credentials.token.utf8)?.name ?? "client:\(credentials.name)", of: request)
    }

    private func receive(_ request: KeyRequest, number: UInt64, from client: UInt64) {
        guard let credentials = transport.credentials(ofClient: client) else { return }
        switch ClientAuthority(for: request, by: credentials, access: clientAccess) {
        case .granted(let author):
            let origin = ChangeOrigin(author: author, wallTimeMs: wallClock.now / 1_000_000)
            runtime.receive(request, number: number, from: ClientID(client), by: origin, now: SystemClock.now())
        case .refused(let reason):
            send(.keyAnswer(number: number, .refused(reason)), to: client)
            transport.flush()
        }
    }

    func fatal(_ error: PeerTransportError) { onFatal(StartFailure(.configuration, error.description)) }
}

extension [RangeID] {
    /// The ranges as text for people, such as "0-20 42".
    var summary: String {
        var parts: [String] = []
        var i = 0
        while i < count {
            var j = i
            while j + 1 < count, self[j + 1].index == self[j].index + 1 { j += 1 }
            parts.append(i == j ? "\(self[i])" : "\(self[i])-\(self[j])")
            i = j + 1
        }
        return parts.joined(separator: " ")
    }
}
