public import MillraceBasics
public import MillraceLimiterCore
import MillraceOperations
public import MillraceSlots

/// An embedded client as one value: its holder, and the rules from its node.
///
/// The library's event loop and the simulator drive the same value, like a node's: give it a batch of events, then call
/// ``finish(now:)`` and carry out what that returns. It reads no clock: `now` must be read after the bytes of the event
/// have arrived, and never runs backwards. Only the ``AllowanceStore`` may be shared between threads.
public struct ClientRuntime<Store: AllowanceStore>: ~Copyable {
    public let configuration: ClientConfiguration
    public let store: Store
    private var holder: Holder
    private var assembly = RuleAssembly()
    /// The cluster to which all spans and hashes belong. It arrives with the first rules and never changes.
    private var cluster: UInt64?
    private var version: UInt64 = 0
    /// The node's process at the other end of the connection; nil before it has sent its rules.
    private var node: NodeProcessID?
    private var isConnected = false
    /// The time since which the node could have answered over this connection; nil until the first tick of the
    /// connection.
    private var reachableSince: ClockTime?
    /// The random number of this connection.
    private var entropy: UInt64 = 0
    /// The rules from the node; nil until the first ones have arrived.
    public var directory: RuleDirectory? { holder.directory }
    private var ticks: UInt64 = 0
    private var isTickDue = false
    private var outputs = ClientOutputs()
    private var isLeaving = false
    /// Set when the node is about to stop. The client stays until this time at most, to return its allowances.
    private var goesAt: ClockTime?
    /// Until when a client that moves to another node waits for this one to take its allowances back.
    private var returnsUntil: ClockTime?
    private var slots = PendingSlotRequests()
    private var keyRequests = PendingKeyRequests()
    private var passed: PassedCalls
    private var pauses: RulePauses
    private var cutOffWatch: CutOffWatch
    /// When the last call was passed.
    private var lastPassedAt = ClockTime(ns: 0)
    /// When the client last had a node.
    private var lastNodeAt = ClockTime(ns: 0)

    /// How long a client stays with a stopping node to return its allowances, in nanoseconds.
    private static var returningTime: Int64 { 200_000_000 }

    /// A new client. `seed` determines its conversation numbers; it is random in production.
    public init(_ configuration: ClientConfiguration, seed: UInt64, store: Store) {
        self.configuration = configuration
        self.store = store
        holder = Holder(
            .client(weight: configuration.weight), seed: seed, requestTimeout: configuration.requestTimeout,
            isolationAfter: configuration.isolation)
        passed = PassedCalls(timeout: configuration.requestTimeout)
        pauses = RulePauses(seed: ~seed)
        cutOffWatch = CutOffWatch(patience: configuration.silence)
    }

    // MARK: Events

    /// Records that one tick of the configured length has passed.
    public mutating func tick(now: ClockTime) {
        ticks += 1
        isTickDue = true
        if isConnected, reachableSince == nil { reachableSince = now }
    }

    /// Handles a new connection to a node, which will send its rules.
    ///
    /// `entropy` is a random number for this connection. Get it from the operating system and not from a generator in
    /// this process, since a copy of the process must get a different number.
    public mutating func connected(entropy: UInt64) {
        isConnected = true
        reachableSince = nil
        self.entropy = entropy
        node = nil
        assembly = RuleAssembly()
    }

    /// Records that the connection is gone. Allowances stay valid, and requests wait for the next one.
    public mutating func disconnected() {
        passed.disconnected(now: lastPassedAt)
        isConnected = false
        node = nil
        (goesAt, returnsUntil) = (nil, nil)
    }

    /// Takes a message from the node. Throws if no correct node of this cluster could have sent it; then the connection
    /// should be closed.
    public mutating func receive(_ message: ClientMessage, now: ClockTime) throws(ClientViolation) {
        do { try message.validateFromNode() } catch { throw ClientViolation(error.description) }
        switch message {
        case .rules(let part): try receive(part, now: now)
        case .answer(let answer): holder.receive(answer, store: store, now: now)
        case .verdicts(let conversation, let batch):
            holder.receive(verdicts: batch, conversation: conversation, store: store, now: now)
        case .goodbye:
            holder.stopBorrowing(store: store, now: now)
            goesAt = now + ClientRuntime.returningTime
        case .slotAnswer(let number, let answer):
            if let request = slots.answered(number, answer, now: now) {
                outputs.slotAnswers.append((number, request, answer))
            }
        case .slotWanted(let id): outputs.wantedSlots.append(id)
        case .record(let sampled): outputs.recording = .some(sampled)
        case .accountAnswers(let answers):
            for numbered in answers { holder.receive(numbered.answer, to: numbered.number, store: store, now: now) }
        case .keyAnswer(let number, let answer):
            guard let request = keyRequests.answered(number) else { return }
            switch answer {
            case .done, .replayed, .refunded:
                for part in request.parts {
                    let isSecret: Bool = holder.directory?.hasSecretKeys(rule: part.rule) == true
                    holder.forget(after: isSecret ? part.withFingerprints : part, store: store, now: now)
                }
            default: break
            }
            outputs.keyAnswers.append((number, answer))
        case .keyBlocked(let request): holder.forget(after: request, store: store, now: now)
        case .turn(let name, let turn): if isConnected { holder.expect(turn, named: name) }
        case .callReply(let number, var reply):
            if case .answered(var decision, let joint) = reply {
                holder.noteTurn(ofPassedCall: number, in: &decision, now: now)
                reply = .answered(decision, joint)
            }
            guard let request = try passed.receive(reply, to: number, now: now) else { return }
            holder.makeWay(for: request, store: store, now: now)
            if case .answered(let decision, _) = reply, decision.cause == .overloaded, request.mayBeShed {
                pauses.begin(for: request.bucket.ruleHash, now: now)
            }
        case .slotRequest, .report, .recorded, .figures, .accountOperations, .keyRequest, .call, .release:
            throw ClientViolation("a node must not send reports to a client")
        }
    }

    private mutating func receive(_ part: ClientRules, now: ClockTime) throws(ClientViolation) {
        // The node is still sending its rules, which may take a long time over a slow connection.
        if node == nil { reachableSince = now }
        guard let whole = assembly.add(part) else { return }
        if let cluster, cluster != whole.cluster.id {
            throw ClientViolation(
                "this node belongs to another cluster than the earlier ones: configure nodes of one cluster only")
        }
        cluster = whole.cluster.id
        // A node that lags behind the last one sends older rules. Keep the newer ones. The same version has other
        // rules if the prefixes of the client's token have changed.
        let hasOtherRules: Bool =
            whole.version == version
            && directory?.rules.elementsEqual(whole.rules) { $0.rule.name == $1.rule.name } == false
        if directory == nil || whole.version > version || hasOtherRules {
            version = whole.version
            let drift = DriftBound(partsPerBillion: whole.cluster.rho)
            holder.setDrift(drift)
            let new = RuleDirectory(
                rules: whole.rules, hash: KeyedHash(secret: (whole.cluster.secretHigh, whole.cluster.secretLow)),
                drift: drift, index: nil, after: directory)
            holder.directory = new
            outputs.directory = new
        }
        if node != whole.node {
            node = whole.node
            cutOffWatch.connected()
            holder.connected(to: whole.node, entropy: entropy, now: now)
            holder.repeatAccountRequests(store: store, now: now)
            outputs.keyAnswers += keyRequests.giveUp(isDisconnected: true, now: now)
            outputs.slotAnswers += slots.connected(now: now).map { ($0, nil, .refused(.forgotten)) }
        }
    }

    /// Submits a request to take, renew or give back a slot. The answer will have the same number. The request times
    /// out after `timeout` nanoseconds. A claim that `failsOpen` does not wait for the end of an outage.
    public mutating func submit(
        _ request: SlotRequest, number: UInt64, timeout: Int64, failsOpen: Bool = false, now: ClockTime
    ) {
        slots.add(request, number: number, until: now + timeout, failsOpen: failsOpen, now: now)
    }

    /// Records that the caller of a request for a slot is no longer waiting.
    public mutating func withdrawSlotRequest(_ number: UInt64, now: ClockTime) { slots.withdraw(number, now: now) }

    /// Gives back a slot that is no longer needed.
    public mutating func giveBack(_ slot: SlotID, now: ClockTime) { slots.giveBack(slot, now: now) }

    /// Submits a request about keys. Its answer will have the same number.
    public mutating func submit(_ request: KeyRequest, number: UInt64, now: ClockTime) {
        if let fault = request.fault { return outputs.keyAnswers.append((number, .refused(fault))) }
        guard request.parts.allSatisfy({ Rule.isName($0.rule) }) else {
            return outputs.keyAnswers.append((number, .noSuchRule))
        }
        if !keyRequests.add(request, number: number, now: now) {
            outputs.keyAnswers.append((number, .unavailable("too many requests about keys are waiting: try again")))
        }
    }

    /// Takes requests that the table could not decide. `sink` comes back with their decisions.
    public mutating func submit(_ requests: [PendingRequest], sink: Int, now: ClockTime) {
        for request in requests where !isConnected || !passed.holdBack(request, sink: sink) {
            route(request, sink: sink, now: now)
        }
    }

    /// Takes a call that nobody waits for: an undo, a charge with an id, or a call about an open reservation. `remedy`
    /// follows an end that comes after the expiry: an undo, or a charge of the used tokens, less those billed then.
    public mutating func submit(_ request: PendingRequest, ifExpired remedy: PendingRequest?, sink: Int, now: ClockTime)
    {
        if let directory, request.idempotencyKey != nil, let call = NamedCall(request, in: directory), call.isCharge {
            return passed.add(owed: call, now: now)
        }
        guard let remedy, let directory else { return submit([request], sink: sink, now: now) }
        route(request, ifExpired: NamedCall(remedy, in: directory), sink: sink, now: now)
    }

    private mutating func route(
        _ request: PendingRequest, ifExpired remedy: NamedCall? = nil, sink: Int, now: ClockTime
    ) {
        if pauses.holds(request, now: now) { return holder.turnAway(request, sink: sink, .overloaded, now: now) }
        // These calls wait until the client has a node.
        let waits: Bool =
            request.joint?.permits.isEmpty == true && passed.isInUse || request.idempotencyKey != nil
        guard isConnected || waits, let call = holder.named(request) else {
            return holder.submit(request, sink: sink, now: now)
        }
        // An id that the client has added by itself must not make each call of an outage wait.
        if node == nil, now - lastNodeAt > configuration.isolation, call.idempotencyKey?.isAutomatic == true,
            call.kind == .acquire || request.mayBeShed && !request.needsCluster
        {
            return passed.decideAlone(call, for: (request, sink), now: now)
        }
        holder.makeWay(for: request, store: store, now: now)
        passed.add(call, for: (request, sink), ifExpired: remedy, now: now)
        lastPassedAt = now
    }

    /// Takes automatic ids whose decisions the application has dropped.
    package mutating func release(_ ids: [IdempotencyKey]) { passed.release(ids) }

    /// Gives up the turns with these ``Decision/turnNumber``s, since their callers no longer wait.
    package mutating func abandon(turns numbers: [UInt64]) { holder.abandon(turns: numbers) }

    /// Gives up all turns after `last`, because the client stops. Their callers must know that already.
    package mutating func endTurns(after last: ClockTime) { holder.endTurns(after: last) }

    /// Begins a move to another node. Submit nothing until ``canMove(now:)``: requests without an answer are repeated
    /// over the next connection, and may count twice.
    public mutating func prepareMove(now: ClockTime) {
        holder.stopBorrowing(store: store, now: now)
        returnsUntil = now + ClientRuntime.returningTime
        isTickDue = true
    }

    /// Stays with the node after all.
    public mutating func cancelMove() {
        returnsUntil = nil
        if !isLeaving, goesAt == nil { holder.resumeBorrowing() }
    }

    /// The clock may have stopped or jumped. This drops all allowances and brackets.
    public mutating func distrustClock() { holder.distrustClock(store: store) }

    /// Records that the client is about to stop. The next report has its last usage, and ``hasLeft`` says when that has
    /// been acknowledged.
    public mutating func leave(now: ClockTime) {
        isLeaving = true
        holder.stopBorrowing(store: store, now: now)
        isTickDue = true
    }

    // MARK: Outputs

    /// Processes the events since the last call, and returns the outputs for the driver.
    public mutating func finish(now: ClockTime) -> ClientOutputs {
        if isTickDue {
            isTickDue = false
            let isCutOff: Bool = node == nil && now - lastNodeAt > configuration.requestTimeout
            outputs.slotAnswers += slots.takeOverdue(isCutOff: isCutOff, now: now).map {
                ($0, nil, .unavailable(.isolated))
            }
            pauses.tick(now: now)
            slots.probe(now: now)
            outputs.keyAnswers += keyRequests.giveUp(now: now)
            passed.tick(now: now)
            holder.probe(node, awaitsMore: passed.awaitsReply || !keyRequests.isEmpty, now: now)
            // Usage costs a message, so it is not reported with every tick.
            holder.tick(
                store: store,
                collectsUsage: isLeaving || goesAt != nil || returnsUntil != nil
                    || ticks % configuration.usageTicks == 0,
                now: now)
        }
        for (request, sink) in passed.returned.takeAll() { holder.submit(request, sink: sink, now: now) }
        for (request, sink) in passed.released.takeAll() { route(request, sink: sink, now: now) }
        holder.abandon(turns: passed.lateTurns.takeAll())
        if isConnected { _ = holder.giveUpTurns(logTime: 0, store: store, now: now) }
        var reports: [(to: NodeID, report: Report)] = []
        // A call may get its rate from an allowance, and go on at once.
        repeat {
            holder.serveAccounts(store: store, now: now)
            reports += holder.reportsDue(store: store, now: now)
        } while holder.hasAccountWork
        if node != nil, let (first, operations) = holder.takeAccountOperations() {
            outputs.messages += ClientMessage.split(
                operations, first: first)
        }
        for (_, report) in reports where node != nil {
            outputs.messages.append(.report(report))
        }
        if let goesAt, now >= goesAt || holder.hasReturnedAll { (self.goesAt, outputs.isToldToGo) = (nil, true) }
        outputs.decided = holder.takeDecided()
        for rule in holder.takeOverloadedRules() { pauses.begin(for: rule, now: now) }
        holder.tellWatchers(on: store)
        if node != nil {
            lastNodeAt = now
            outputs.messages += slots.takeUnsent(now: now).map { .slotRequest(number: $0.number, $0.request) }
            outputs.messages += keyRequests.takeUnsent() + passed.takeUnsent()
        }
        outputs.decided += passed.decided.takeAll()
        for i in outputs.decided.indices { cutOffWatch.note(outputs.decided[i].decision, now: now) }
        outputs.isNodeCutOff = node != nil && !isLeaving && cutOffWatch.takeTry(now: now)
        var result = ClientOutputs()
        swap(&result, &outputs)
        return result
    }

    // MARK: Inspection

    /// The node's process that this client talks to now.
    public var currentNode: NodeProcessID? { node }

    /// Whether its node has been silent for so long that the client should try another one.
    ///
    /// The silence of an earlier connection does not count: a client that has just come back would leave at once.
    public func isNodeSilent(now: ClockTime) -> Bool {
        if node != nil, slots.isNodeSilent(now: now) { return true }
        guard isConnected, let reachableSince else { return false }
        // An account's answer comes only with a commit, which may have to wait for an election.
        if let since = holder.logSilentSince, now - max(reachableSince, since) > configuration.requestTimeout {
            return true
        }
        guard let unansweredSince = holder.unansweredSince else { return false }
        return now - max(reachableSince, unansweredSince) > configuration.silence
    }

    /// Whether the connection can end without a loss.
    public func canMove(now: ClockTime) -> Bool {
        guard node != nil else { return true }
        return holder.waitingCount == 0 && !passed.awaitsReply && holder.logSilentSince == nil
            && keyRequests.isEmpty
            && (holder.hasReturnedAll || now >= returnsUntil ?? now)
    }

    /// Whether all requests, usage and returned tokens from before ``leave(now:)`` are answered or acknowledged.
    public var hasLeft: Bool { isLeaving && holder.hasToldAll && waitingCount == 0 }

    public var waitingCount: Int { holder.waitingCount + passed.count }
    public var counters: Holder.Counters { holder.counters }
}

extension PendingRequest {
    /// Whether one of its rules refuses it while the cluster cannot be reached.
    fileprivate var needsCluster: Bool {
        (joint?.permits.map(\.bucket) ?? [bucket]).contains { $0.onIsolation == .deny }
    }
}

/// The settings of a client, besides what its node tells it. All times are in nanoseconds.
public struct ClientConfiguration: Sendable {
    /// How often ``ClientRuntime/tick(now:)`` is called.
    public var tick: Int64 = 10_000_000
    /// The number of ticks between two reports of usage.
    public var usageTicks: UInt64 = 3
    /// How long a request waits for its node before the rule's `onIsolation` decides: a little longer than the node
    /// itself waits.
    public var requestTimeout: Int64 = 1_250_000_000
    /// A client that has not heard from a node for this long is cut off from the cluster.
    public var isolation: Int64 = 2_000_000_000
    /// The client's weight when it competes with others for a bucket: 1 to 100.
    public var weight: UInt32 = 1
    /// How long a node may leave a report unanswered before the client goes to another one.
    public var silence: Int64 = 300_000_000

    public init() {}
}

/// The node sent a message that violates the protocol.
public struct ClientViolation: Error, Equatable, Sendable, CustomStringConvertible {
    public var description: String

    init(_ description: String) { self.description = description }
}

/// The outputs of one batch of a client's events. The driver carries them out.
public struct ClientOutputs: Sendable {
    /// Messages to send to the node, in this order.
    public var messages: [ClientMessage] = []
    /// Decisions for callers.
    public var decided: [Holder.Decided] = []
    /// Answers to requests for slots, by number. Nil stands for a request that the client has given up.
    public var slotAnswers: [(number: UInt64, request: SlotRequest?, answer: SlotAnswer)] = []
    /// Answers to requests about keys, by number.
    public var keyAnswers: [(number: UInt64, answer: KeyAnswer)] = []
    /// Slots that the client should give back once they are idle.
    public var wantedSlots: [SlotID] = []
    /// The rules in force from now on, if they have changed.
    public var directory: RuleDirectory?
    /// A change of the recording: the highest sample number to record, or `.some(nil)` to stop. Nil if nothing changed.
    public var recording: UInt32??
    /// Whether the client should go to another node, because this one is about to stop.
    public var isToldToGo = false
    /// Whether the client should go to another node if it finds one, because its calls get no verdicts at this one.
    public var isNodeCutOff: Bool = false

    init() {}
}
