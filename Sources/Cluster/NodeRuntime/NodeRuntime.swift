package import MillraceAccounts
import MillraceBasics
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
public import MillraceSlots
public import Raft

/// A whole node as one value. It routes events between the node's parts, each of which keeps its own state.
///
/// The server's event loop and the simulator drive the same value: give it a batch of events, then call
/// ``finish(now:)`` and carry out what that returns. It reads no clock: `now` must be read after the bytes of the event
/// have arrived, and never runs backwards. Only the ``AllowanceStore`` may be shared between threads.
///
/// Only this file can change a part. The folder `Inspection` reads them for operators and for the simulator.
public struct NodeRuntime<Store: AllowanceStore>: ~Copyable {
    private(set) var replica: Replica
    private(set) var owner: Owner
    private(set) var holder: Holder
    private(set) var accounts: AccountProposer
    private(set) var slots: NodeSlots
    private(set) var clients = EmbeddedClients()
    private(set) var standing: NodeStanding
    private(set) var doors: Doors
    private var intake = CallIntake()
    private var keyRequests = KeyRequests()
    private var plainLists = PlainLists()
    private var changes: PendingChanges
    private var leadership: Leadership
    private var outages: Outages
    private var outputs = Outputs()
    // It comes last, so that the places of the parts do not depend on the size of `Store`.
    public let store: Store

    /// A node that starts with the state `restored` from its disk. Throws if the snapshot cannot be read.
    public init(
        _ configuration: NodeConfiguration, restored: PersistedState, store: Store, now: ClockTime
    ) throws(RestoreFailure) {
        var seeds = SplitMix64(seed: configuration.seed)
        let replica = try Replica(configuration, restored: restored, seeds: &seeds, now: now)
        self.store = store
        store.keepRefusals()
        owner = Owner(processID: replica.processID)
        let nodes: Int = max(1, replica.raft.voters.count, configuration.founders.count)
        holder = Holder(
            .node(ofCluster: nodes),
            seed: seeds.next() ^ configuration.incarnation,
            requestTimeout: configuration.timing.requestTimeout, isolationAfter: configuration.timing.isolation)
        let timeouts = AccountBatcher.Timeouts(callers: configuration.timing.requestTimeout)
        accounts = AccountProposer(process: replica.processID, timeouts: timeouts)
        changes = PendingChanges(timeout: configuration.timing.ticks(timeouts.change))
        doors = Doors(timeout: configuration.timing.requestTimeout, nodes: nodes)
        slots = NodeSlots(incarnation: configuration.incarnation)
        let forms: Bool = restored.isBlank && !configuration.founders.isEmpty
        standing = NodeStanding(
            formation: forms
                ? Formation(of: configuration.founders, own: replica.raft.ownMember, at: configuration.address) : nil)
        leadership = Leadership(configuration)
        outages = Outages(now: now)
        self.replica = replica
        if restored.snapshot != nil { adopted(now: now) }
    }

    // MARK: Time

    /// Says that one tick of the configured length has passed.
    public mutating func tick(now: ClockTime) {
        replica.tick()
        leadership.tick(replica.ticks, misses: holder.counters.requests)
    }

    /// Says how many nanoseconds have passed since the last tick or request. Call it before the next ones.
    package mutating func resume(after pause: Int64, now: ClockTime) { intake.resume(after: pause, now: now) }

    /// Says what this machine's wall clock shows at `now`, in nanoseconds since 1970. Call it with each tick.
    public mutating func setWallClock(_ wall: Int64, now: ClockTime) { replica.setWallClock(wall, now: now) }

    /// Says that the clock may have stopped or jumped. This ends all tenures and drops all allowances and brackets.
    public mutating func distrustClock(now: ClockTime) {
        outages.distrustClock()
        owner.distrustClock(since: replica.clock.lastReading?.readAt, now: now)
        holder.distrustClock(store: store)
        slots.distrustClock(now: now)
        accounts.distrustClock()
        replica.distrustClock(now: now)
    }

    // MARK: Other nodes

    /// Takes a message from another node. Throws if no correct node can have sent it. Then close the connection.
    public mutating func receive(_ message: PeerMessage, from peer: NodeID, now: ClockTime) throws(PeerViolation) {
        switch message {
        case .raft(let message):
            // Otherwise one node could vote and acknowledge entries in the name of a majority.
            guard message.from == peer else {
                throw PeerViolation(.misaddressed, "node \(peer) sent a message in the name of node \(message.from)")
            }
            if case .heartbeat = message.body { replica.answerHeartbeat(with: ownStatus, now: now) }
            try replica.receive(message, now: now)
        case .coordination(let message):
            do { try message.validate() } catch { throw PeerViolation(.malformed, error.description) }
            receive(message, from: peer, now: now)
        case .formation(let notice): standing.hear(notice, from: peer, at: replica.ticks)
        case .transferLeadership(let target):
            // Expected: this node may not lead any more.
            if replica.raft.role == .leader { _ = transferLeadership(to: target) }
        }
    }

    private mutating func receive(_ message: CoordinationMessage, from peer: NodeID, now: ClockTime) {
        switch message {
        case .report(let asked):
            let report: Report = replica.state.withoutBlockedLoans(asked)
            if let answer = owner.receive(report, from: peer, state: replica.state, now: now) {
                outputs.send(.answer(answer), to: peer)
            }
        case .answer(let answer): holder.receive(answer, store: store, now: now)
        case .verdicts(let conversation, let batch):
            holder.receive(verdicts: batch, conversation: conversation, store: store, now: now)
        case .handOver(let range, let epoch):
            // Expected: if an assignment was faster, the request names an older epoch.
            if replica.state.epoch(of: range) == epoch { owner.release(range, state: replica.state, now: now) }
        case .mayStop(let incarnation):
            if incarnation == replica.configuration.incarnation { standing.allowStop() }
        case .readAxes(let incarnation, let askedAt):
            outputs.send(.axes(incarnation: incarnation, askedAt: askedAt, owner.readings(now: now)), to: peer)
        case .axes(let incarnation, let askedAt, let readings):
            if incarnation == replica.configuration.incarnation || askedAt == Owner.unasked {
                owner.take(readings, askedAt: askedAt, now: now)
            }
        }
    }

    /// Says that the connection to a peer was lost. Some messages may be lost, too.
    public mutating func unreachable(_ peer: NodeID) { replica.unreachable(peer) }

    /// Reports that a peer's process seems to have ended, so that failover need not wait for a timeout. If the process
    /// is still alive, it loses its ranges or its leadership just as it would after a timeout.
    public mutating func processEnded(of peer: NodeID) {
        leadership.processEnded(of: peer, in: &replica)
        replica.processEnded(of: peer)
    }

    /// Sets the reason why the cluster may exist already; nil if nothing suggests that. As long as there is a reason,
    /// this node neither begins a log nor invites another one to.
    public mutating func objectToFormation(_ reason: String?) { standing.objectToFormation(reason) }

    private var ownStatus: NodeStatus {
        leadership.status(
            of: replica, served: owner.held, isDraining: standing.isDraining, isMeasuring: outages.isMeasuring)
    }

    // MARK: Callers

    /// Takes requests that the table could not decide. Their decisions carry `sink`, so that the driver knows the
    /// caller.
    public mutating func submit(_ requests: [PendingRequest], sink: Int, now: ClockTime) {
        precondition(sink >= 0, "sinks count from 0: \(Holder.clientSink) is the lender's")
        arrive(requests, sink: sink, now: now)
    }

    /// Gives up the turns of callers that have disconnected.
    package mutating func abandon(turns numbers: [UInt64]) { holder.abandon(turns: numbers) }

    /// Takes automatic ids whose calls nobody will repeat or undo.
    package mutating func release(_ ids: [IdempotencyKey], now: ClockTime) { accounts.release(ids, now: now) }

    /// Takes a caller's request for a slot, or about one. Its answer will have the same number.
    ///
    /// `spare` is a new random id, under which the node may keep a slot. Without it, the caller neither leaves a slot
    /// for others nor gets a kept one.
    public mutating func submit(_ request: SlotRequest, number: UInt64, spare: SlotID? = nil, now: ClockTime) {
        slots.submit(
            request, number: number, spare: standing.isDraining ? nil : spare, directory: holder.directory,
            table: replica.state.slots, now: now)
    }

    /// Records that a caller no longer waits for the slot that it has asked for.
    public mutating func withdraw(_ slot: SlotID) { slots.withdraw(slot) }

    /// Takes commands that are executed in one step. Their answer will have the same sink and number.
    package mutating func submit(_ commands: [PlainCommand], sink: Int, number: UInt64, now: ClockTime) {
        if let step = doors.take(commands, sink: sink, number: number, now: now) { perform(step, now: now) }
    }

    // MARK: The doors

    private mutating func arrive(_ requests: [PendingRequest], sink: Int, now: ClockTime) {
        guard !doors.admitAll(requests) else { return enter(requests, sink: sink, now: now) }
        for step in doors.take(requests, sink: sink, now: now) { perform(step, now: now) }
    }

    private mutating func enter(_ requests: [PendingRequest], sink: Int, now: ClockTime) {
        guard sink != Holder.callSink else { return requests.forEach { submit(clientCall: $0, now: now) } }
        intake.submit(
            requests, sink: sink, holder: &holder, owner: &owner, accounts: &accounts, replica: replica, store: store,
            now: now)
    }

    private mutating func perform(_ step: Doors.Step, now: ClockTime) {
        switch step {
        case .enter(.calls(let requests, let sink)): enter(requests, sink: sink, now: now)
        case .enter(.operation(let operation, let client, let number)):
            submit(operation, for: .client(id: client, number: number), now: now)
        case .enter(.plain(let commands, let sink, let number)):
            plainLists.submit(
                commands, sink: sink, number: number, replica: replica, holder: holder, into: &outputs, now: now)
        case .refuse(let arrival, let rule):
            outputs.overloads.append((rule, arrival.count))
            turnAway(arrival, .overloaded, now: now)
        case .giveUp(let arrival): turnAway(arrival, .isolated, now: now)
        }
    }

    private mutating func turnAway(_ arrival: Doors.Arrival, _ cause: Decision.Cause, now: ClockTime) {
        switch arrival {
        case .calls(let requests, let sink):
            for request in requests {
                if cause == .isolated || request.isShadow {
                    holder.decideAlone(request, sink: sink, now: now)
                } else {
                    holder.turnAway(request, sink: sink, cause, now: now)
                }
            }
        case .operation(let operation, let client, let number):
            // Only after a timeout does a client ask `onIsolation`.
            let outcome = AccountOutcome(cause == .isolated ? .timeout : cause, of: operation)
            deliver(outcome, to: .client(id: client, number: number), now: now)
        case .plain(_, let sink, let number): outputs.plainAnswers.append((sink, number, .unavailable(cause)))
        }
    }

    /// Lets in what has waited, but drops the calls of those who have gone meanwhile.
    private mutating func openDoors(now: ClockTime) {
        for step in doors.open(backlogs(now: now), hasLeader: replica.raft.leader != nil, now: now) {
            guard case .enter(.calls(let requests, let sink)) = step, requests.contains(where: \.isAbandoned) else {
                perform(step, now: now)
                continue
            }
            let wanted: [PendingRequest] = requests.filter { request in
                guard request.isAbandoned else { return true }
                holder.turnAway(request, sink: sink, .overloaded, now: now)
                return false
            }
            enter(wanted, sink: sink, now: now)
        }
    }

    private func backlogs(now: ClockTime) -> Doors.Backlogs {
        // A node that is cut off from the log answers at once.
        Doors.Backlogs(
            log: holder.reachesLog(now: now)
                ? max(accounts.batcher.pendingRecords, holder.waitingForLog) + plainLists.commandCount : 0,
            owners: holder.waitingForLiveOwners(now: now))
    }

    // MARK: Embedded clients

    /// Sends the rules to a new client. There are none before the cluster has been formed.
    public mutating func clientConnected(_ client: ClientID) {
        let messages: [ClientMessage] = replica.forClients(replica.state.housedRules)?.makeMessages() ?? []
        outputs.clientMessages += messages.map { (client, $0) }
    }

    /// Records that a client is gone. Its callers no longer wait for slots.
    public mutating func clientDisconnected(_ client: ClientID) {
        slots.disconnected(client)
        clients.disconnected(client)
    }

    /// Takes a client's message. Throws if no correct client can have sent it. Then close the connection.
    public mutating func receive(_ message: ClientMessage, from client: ClientID, now: ClockTime) throws(PeerViolation)
    {
        do { try message.validateFromClient() } catch { throw PeerViolation(.malformed, error.description) }
        switch message {
        case .slotRequest(let number, let request):
            slots.receive(
                request, number: number, from: client, directory: holder.directory, table: replica.state.slots,
                into: &outputs, now: now)
        case .accountOperations(let first, let operations): receive(operations, first: first, from: client, now: now)
        case .call(let number, let call):
            let request: PendingRequest? = clients.receive(
                call, number: number, from: client, directory: holder.directory,
                incarnation: replica.configuration.incarnation, into: &outputs)
            if let request { arrive([request], sink: Holder.callSink, now: now) }
        case .release(let ids): release(ids, now: now)
        case .report(let report):
            clients.receive(
                report, from: client, holder: &holder, state: replica.state, store: store, into: &outputs, now: now)
        default: break
        }
    }

    mutating func receive(_ operations: [AccountOperation], first: UInt64, from client: ClientID, now: ClockTime) {
        guard clients.received(records: operations.records, first: first, from: client) else { return }
        var number: UInt64 = first
        for operation in operations {
            if !clients.expectAnswers(operation.records, for: client) {
                turnAway(.operation(operation, client: client.rawValue, number: number), .overloaded, now: now)
            } else if let step = doors.take(operation, client: client.rawValue, number: number, now: now) {
                perform(step, now: now)
            }
            number += UInt64(operation.records)
        }
    }

    private mutating func submit(clientCall request: PendingRequest, now: ClockTime) {
        guard !request.isDirect else {
            return accounts.submit(
                direct: request, sink: Holder.callSink, to: &holder, from: replica, store: store, now: now)
        }
        CallIntake.submit(
            request, key: nil, sink: Holder.callSink, holder: &holder, owner: &owner, state: replica.state, now: now)
    }

    // MARK: Requests about keys

    /// Takes a request about keys. Its answer in ``Outputs/keyAnswers`` will have the same number.
    public mutating func submit(_ request: KeyRequest, number: UInt64, by origin: ChangeOrigin, now: ClockTime) {
        begin(request, of: KeyRequests.Asker(client: nil, number: number), by: origin, now: now)
    }

    /// Takes an embedded client's request about keys, whose token allows it.
    public mutating func receive(
        _ request: KeyRequest, number: UInt64, from client: ClientID, by origin: ChangeOrigin, now: ClockTime
    ) {
        begin(request, of: KeyRequests.Asker(client: client, number: number), by: origin, now: now)
    }

    private mutating func begin(
        _ request: KeyRequest, of asker: KeyRequests.Asker, by origin: ChangeOrigin, now: ClockTime
    ) {
        let step: KeyRequests.Step = keyRequests.begin(
            request, of: asker, by: origin, state: replica.state, directory: holder.directory, accounts: accounts,
            now: now)
        perform(step, now: now)
    }

    private mutating func perform(_ step: KeyRequests.Step?, now: ClockTime) {
        switch step {
        case .submit(let operation, let number): submit(operation, for: .keyRequest(number), now: now)
        case .decide(let request): holder.submit(request, sink: Holder.operatorSink, now: now)
        case .answer(let answer, let asker):
            guard let client = asker.client else { return outputs.keyAnswers.append((asker.number, answer)) }
            // The client drops what it knows of the key with this answer, so no earlier one may follow it.
            clients.sendAnswers(into: &outputs)
            outputs.clientMessages.append((client, .keyAnswer(number: asker.number, answer)))
        case nil: break
        }
    }

    private mutating func expireKeyRequests(now: ClockTime) {
        guard !keyRequests.isEmpty else { return }
        for number in keyRequests.resumable(at: now) {
            perform(keyRequests.resume(number, state: replica.state), now: now)
        }
        for step in keyRequests.expire(now: now) { perform(step, now: now) }
    }

    // MARK: Operators

    /// Proposes to make all these rule changes or none. The ``Completion`` will have the returned number.
    public mutating func change(
        rules: [RuleChange], by origin: ChangeOrigin = .unknown, when condition: RuleCondition = .always
    ) -> UInt64 {
        if let reason = refusal(ofProposing: rules) { return changes.completeAtOnce(.refused(reason), into: &outputs) }
        return changes.propose(to: &replica, into: &outputs) { .rules(rules, $0, by: origin, when: condition) }
    }

    /// Proposes to add and remove members. The ``Completion`` will have the returned number.
    public mutating func change(members: [MemberChange]) -> UInt64 {
        // After an upgrade, the leader first has to record the members. Adding a node to the empty list would remove
        // all others.
        if !replica.state.awaitsSwitch, replica.state.members.all.isEmpty {
            let reason = "the cluster is still completing its upgrade: make sure that all nodes run, and try again"
            return changes.completeAtOnce(.notProposed(reason), into: &outputs)
        }
        return changes.propose(to: &replica, into: &outputs) { .members(members, $0) }
    }

    /// Waits until this node knows everything that was committed before this call (thesis 6.4). The ``Completion`` will
    /// have the returned number. Nothing is written.
    public mutating func read() -> UInt64 { changes.read(from: &replica, into: &outputs) }

    /// Transfers leadership to `target`, or else to the most up-to-date node. Returns nil if the transfer has started,
    /// or the reason why it cannot.
    public mutating func transferLeadership(to target: NodeID?) -> String? {
        replica.transferLeadership(to: target, into: &outputs)
    }

    /// Brings ``clockTime`` and ``clockOffset`` up to date. The ``Completion`` will have the returned number.
    public mutating func readClock(now: ClockTime) -> UInt64 { change(by: .readClock, now: now) }

    /// Proposes to set the cluster's clock to the wall clocks. The ``Completion`` will have the returned number.
    public mutating func setClockToWall(now: ClockTime) -> UInt64 { change(by: .setClock, now: now) }

    private mutating func change(by operation: AccountOperation, now: ClockTime) -> UInt64 {
        guard !replica.state.awaitsSwitch else {
            return changes.completeAtOnce(PendingChanges.starting, into: &outputs)
        }
        let number: UInt64 = changes.begin(at: replica.ticks)
        submit(operation, for: .change(number), now: now)
        return number
    }

    /// Notes that a reader has the lines up to a cursor. The answer in ``Outputs/journalAnswers`` will have the same
    /// number.
    public mutating func acknowledgeJournal(
        through cursor: JournalPage.Cursor, by reader: String = JournalChange.defaultReader, number: UInt64,
        now: ClockTime
    ) {
        guard let cluster = replica.servedGenesis?.cluster else {
            return outputs.journalAnswers.append((number, .unavailable(.starting)))
        }
        guard let last = replica.state.accounts.journal.number(before: cursor, in: cluster) else {
            return outputs.journalAnswers.append((number, .foreignCursor))
        }
        submit(.acknowledge(through: last, reader: reader), forReader: number, now: now)
    }

    /// Its answer comes in the same way.
    public mutating func changeJournal(_ change: JournalChange, number: UInt64, now: ClockTime) {
        if case .closeRestore = change, replica.state.format < .audit {
            return outputs.journalAnswers.append((number, .unavailable(.notUpgraded)))
        }
        submit(.changeJournal(change), forReader: number, now: now)
    }

    private mutating func submit(_ operation: AccountOperation, forReader number: UInt64, now: ClockTime) {
        guard replica.servedGenesis != nil else {
            return outputs.journalAnswers.append((number, .unavailable(.starting)))
        }
        submit(operation, for: .journal(number), now: now)
    }

    // MARK: The disk

    /// Says that this write and all earlier ones are durable.
    public mutating func written(_ number: UInt64, now: ClockTime) { replica.written(number, into: &outputs) }

    /// Compacts the log, or reports the state's digest.
    public mutating func encoded(_ image: EncodedImage) { replica.encoded(image, into: &outputs) }

    /// Renews the data folder once this entry is applied, unless the newest snapshot has it.
    package mutating func renewFolder(at index: LogIndex) { replica.renewFolder(at: index) }

    /// Takes what the last process on this disk has stored. Call it before the first event.
    public mutating func resume(from saved: SavedAxes, at now: MachineTime, refills: OutageRefill) {
        if now.boot != 0, now.boot == saved.time.boot { replica.resumeWallClock(from: saved.time) }
        guard saved.cluster == cluster else { return }
        accounts.resume(leftovers: saved.leftovers)
        outages.measure(since: saved, at: now, refills: refills, in: &replica)
    }

    /// What the next process on this disk needs to measure an outage; nil if the stored axes must stay.
    public func savedAxes(at now: MachineTime) -> SavedAxes? {
        var saved: SavedAxes? = outages.axesToSave(of: replica, owner: owner, at: now)
        saved?.leftovers = accounts.leftovers.batches
        return saved
    }

    /// The same, with the tokens that this process has not returned. It must handle no event afterwards.
    package func savedAxes(atStop now: MachineTime) -> SavedAxes? {
        var saved: SavedAxes? = savedAxes(at: now)
        saved?.leftovers += accounts.batcher.leftovers(applied: replica.state.applied)
        return saved
    }

    /// The disk has refused ``savedAxes(at:)``. Those that it has may be of earlier epochs, and measure no outage.
    public mutating func couldNotSaveAxes() { outages.couldNotSaveAxes() }

    // MARK: Stopping

    /// Tells the leader that this node is about to stop. The leader then asks for its ranges, until ``hasDrained`` is
    /// true.
    public mutating func drain() {
        standing.drain(at: replica.ticks)
        slots.drain()
        outputs.sendsGoodbye = true
    }

    /// Drains, and gives up the turns after `lastTurn`. Their callers must get errors.
    package mutating func drain(lastTurn: ClockTime) {
        holder.endTurns(after: lastTurn)
        drain()
    }

    /// Whether it stops, and the tokens of the turns that it has given up are back.
    package var hasReturnedTurns: Bool { standing.isDraining && holder.hasReturnedTurns }

    /// Whether this node has returned its allowances, and given away all ranges and, if another node can take it, the
    /// leadership.
    public var hasDrained: Bool {
        guard standing.isDraining, owner.held == 0, replica.raft.role != .leader || !leadership.assigner.hasEligibleNode
        else { return false }
        return standing.mayEnd(
            beside: replica,
            isSettled: holder.hasReturnedAll && !clients.lender.awaitsReturns && accounts.batcher.pendingCount == 0
                && doors.areClear)
    }

    // MARK: The work that follows from a batch of events

    /// Whether ``finish(now:)`` would begin by applying about a dozen calls or more. That takes longer than a second
    /// write to each peer.
    public var hasMuchToApply: Bool { replica.raft.bytesToApply >= 512 }

    /// Takes the log's writes and messages that are due, ahead of ``finish(now:)``. If the driver carries them out now,
    /// the disk and the other nodes work while this node applies entries (see `GroupCommit`).
    public mutating func takeWorkOfLog() -> (writes: [Write], messages: [Outgoing]) {
        replica.takeOutgoing(into: &outputs)
        defer { outputs.messages.removeAll(where: \.isOfLog) }
        return (outputs.writes.takeAll(), outputs.messages.filter(\.isOfLog))
    }

    /// Handles all events since the last call, and returns what the driver has to carry out.
    public mutating func finish(now: ClockTime) -> Outputs {
        var result = Outputs()
        finish(now: now, into: &result)
        return result
    }

    /// Does the same as ``finish(now:)``, but reuses the arrays of `result`.
    public mutating func finish(now: ClockTime, into result: inout Outputs) {
        result.removeAll()
        let isTick: Bool = replica.takeTick()
        if isTick { tickParts(now: now) }
        // Each step may cause work for the others: an answer to ourselves settles requests, and a commit applies
        // covers. Usually it takes two or three rounds. The limit only keeps a bug from hanging the node.
        for round in 0..<64 {
            var didSomething: Bool = advanceLog(now: now)
            // Only once, so that a flood cannot keep the node from its peers.
            if round == 0, !doors.areClear { openDoors(now: now) }
            didSomething = giveUpTurns(now: now) || didSomething
            // The leader works in the first round, so that its proposals leave with this batch and not at the next
            // tick.
            if round == 0, isTick { didSomething = lead(now: now) || didSomething }
            didSomething = proposeAccounts(now: now, isTick: isTick && round == 0) || didSomething
            didSomething = exchangeReports(now: now) || didSomething
            didSomething = flushOwner(now: now, isTick: isTick && round == 0) || didSomething
            didSomething = slots.propose(to: &replica, now: now) || didSomething
            didSomething = passOnDecisions(now: now) || didSomething
            if !didSomething { break }
        }
        if standing.noteChanges(of: replica, served: owner.served, into: &outputs) {
            owner.leaderChanged()
            slots.leaderChanged()
            accounts.leaderChanged()
        }
        if isTick {
            replica.noteProgress()
            replica.encodeIfDue(isDraining: standing.isDraining, into: &outputs)
        }
        collectAnswers(now: now)
        outputs.hasMoreWork = doors.follow(backlogs(now: now))
        standing.noteVitals(of: replica, served: owner.served)
        outputs.ticksAtOnce = replica.rest(isIdle: standing.mayRest(beside: replica) && outputs.hasOnlyHeartbeats)
        swap(&result, &outputs)
    }

    private mutating func tickParts(now: ClockTime) {
        standing.formIfPossible(&replica, into: &outputs)
        standing.forgetFormerMembers(of: replica, into: &outputs)
        outages.tick(&replica, owner: &owner, into: &outputs, now: now)
        if standing.isDraining { holder.stopBorrowing(store: store, now: now) }
        holder.tick(store: store, now: now)
        replica.sweep(by: &owner, now: now)
        clients.tick()
        slots.tick(table: replica.state.slots, now: now)
        expireKeyRequests(now: now)
        changes.tick(replica.ticks, into: &outputs, now: now)
    }

    private mutating func collectAnswers(now: ClockTime) {
        clients.sendAnswers(into: &outputs)
        holder.tellWatchers(on: store)
        slots.answer(from: replica.state.slots, counts: &holder.decisions, store: store, into: &outputs, now: now)
        clients.sendVerdicts(into: &outputs)
        swap(&outputs.admissions, &owner.admissions)
        swap(&outputs.lentAllowances, &owner.lentAllowances)
        swap(&outputs.returnedTo, &owner.returnedTo)
        swap(&outputs.resets, &owner.resets)
    }

    /// Returns whether it has given up any.
    private mutating func giveUpTurns(now: ClockTime) -> Bool {
        guard holder.giveUpTurns(logTime: replica.state.accounts.clock.time, store: store, now: now) else {
            return false
        }
        if standing.isDraining { owner.expectRepeats(now: now) }
        return true
    }

    /// Does the leader's work. Returns whether it has proposed something.
    private mutating func lead(now: ClockTime) -> Bool {
        guard replica.raft.role == .leader else {
            leadership.follow()
            return false
        }
        accounts.keepClockRunning(in: replica, now: now)
        let hasProposed: Bool = leadership.lead(
            &replica, status: ownStatus, owner: &owner, standing: &standing, into: &outputs, now: now)
        slots.lead(by: leadership.assigner, table: replica.state.slots, now: now)
        return hasProposed
    }

    /// Sends the reports that are due. Reports to this node itself take the same path without the network.
    private mutating func exchangeReports(now: ClockTime) -> Bool {
        let due: [(to: NodeID, report: Report)] = holder.reportsDue(store: store, now: now)
        let node: NodeID = replica.configuration.node
        for (target, asked) in due {
            let report: Report = replica.state.withoutBlockedLoans(asked)
            guard target == node else {
                outputs.send(.report(report), to: target)
                continue
            }
            if let answer = owner.receive(report, from: target, state: replica.state, now: now) {
                holder.receive(answer, store: store, now: now)
            }
        }
        return due.contains { $0.to == node }
    }

    private mutating func flushOwner(now: ClockTime, isTick: Bool) -> Bool {
        let (messages, proposals) = owner.flush(state: replica.state, now: now, isTick: isTick)
        let node: NodeID = replica.configuration.node
        for (target, message) in messages {
            if target == node, case .verdicts(let conversation, let batch) = message {
                holder.receive(verdicts: batch, conversation: conversation, store: store, now: now)
            } else {
                outputs.send(message, to: target)
            }
        }
        // A proposal that finds no leader is lost. The owner repeats it later.
        for command in proposals { _ = replica.propose(command) }
        return !proposals.isEmpty || messages.contains { $0.to == node }
    }

    /// Returns whether a decision has led to further work.
    private mutating func passOnDecisions(now: ClockTime) -> Bool {
        var hasWork: Bool = false
        var all: [Holder.Decided] = holder.takeDecided()
        defer { holder.reuse(&all) }
        if outputs.decided.isEmpty, all.indices.allSatisfy({ all[$0].sink >= 0 }) {
            swap(&outputs.decided, &all)
            return holder.hasAccountWork
        }
        for decided in all {
            switch decided.sink {
            case Holder.clientSink: clients.decidedReported(decided, by: &holder, into: &outputs, now: now)
            case Holder.callSink:
                let unheard: UInt64? = clients.decidedCall(
                    decided, by: &holder, accounts: replica.state.accounts, store: store, into: &outputs, now: now)
                if let unheard { submit(clientCall: Call(ending: unheard, actual: 0).request, now: now) }
            case Holder.operatorSink:
                perform(keyRequests.decided(decided, state: replica.state, directory: holder.directory), now: now)
                hasWork = true
            default: outputs.decided.append(decided)
            }
        }
        return hasWork || holder.hasAccountWork
    }

    // MARK: Committed entries

    private mutating func advanceLog(now: ClockTime) -> Bool {
        var didSomething: Bool = false
        // `takeReady` checks this too, but even a nil `Ready` is expensive to return.
        while replica.raft.hasReady, let ready = replica.takeReady(into: &outputs) {
            didSomething = true
            if let snapshot = ready.snapshot, replica.adopt(snapshot, into: &outputs, now: now) {
                adopted(now: now)
                outputs.events.append(.adoptedSnapshot(snapshot.index))
            }
            for entry in ready.committed { apply(entry, now: now) }
            changes.completeReads(of: ready, applied: replica.state.applied, into: &outputs)
        }
        return didSomething
    }

    private mutating func apply(_ entry: Entry, now: ClockTime) {
        guard let command = replica.open(entry, into: &outputs) else { return }
        let incarnation: UInt64 = replica.configuration.incarnation
        if case .outage(_, _, let isCertain, let request) = command {
            outages.applied(isOwn: request.incarnation == incarnation, isCertain: isCertain, at: replica.ticks)
        }
        let effects: [Effect] = replica.apply(command, of: entry, now: now)
        if case .accounts(let batch) = command { accounts.repeatIfLate(batch, in: replica) }
        owner.applied(effects, state: replica.state, now: now)
        holder.applied(effects, state: replica.state, now: now)
        for effect in effects {
            switch effect {
            case .formed:
                outputs.events.append(.formed(cluster: replica.state.genesis!.cluster))
                renewDirectory()
            case .rulesChanged:
                outputs.events.append(.rulesChanged(count: replica.state.rules.count, index: entry.index))
                renewDirectory()
            case .moved(let rules): moved(rules)
            case .plansEnded(let requests), .erasedFromTrials(let requests):
                for request in requests { changed(by: request, now: now) }
            case .membersChanged:
                outputs.events.append(.membersChanged(replica.state.members.all))
                standing.updatePeers(of: replica, into: &outputs)
            case .upgraded(let format):
                replica.switched()
                renewDirectory()
                outputs.events.append(.upgraded(format))
            case .done(let request, _) where request.number == ComparisonSchedule.requestNumber:
                leadership.compared(at: replica.ticks)
                replica.keepForComparison()
            case .done(let request, let refusal) where request.incarnation == incarnation:
                changes.applied(
                    request.number, refusal: refusal, at: entry.index, in: &replica, drift: slots.batcher.drift,
                    into: &outputs, now: now)
            case .slots(let events, let request):
                slots.applied(events, by: request, at: entry.index, in: replica, now: now)
            case .accounts(let outcomes):
                if case .accounts(let batch) = command { applied(batch, outcomes: outcomes, now: now) }
            case .released:
                if case .release(let chunk) = command { owner.released(by: chunk) }
            case .done, .assigned, .covered, .stamped:
                continue
            }
        }
    }

    /// Continues with a state that came from a snapshot.
    private mutating func adopted(now: ClockTime) {
        owner.restored(state: replica.state, now: now)
        holder.restored(state: replica.state, now: now)
        // The snapshot may hide an erasure.
        store.keepRefusals()
        slots.restored(replica.state.slots, now: now)
        standing.updatePeers(of: replica, into: &outputs)
        renewDirectory()
        for (caller, outcome) in accounts.restored(replica.state.accounts) { deliver(outcome, to: caller, now: now) }
    }

    private mutating func renewDirectory() {
        guard let new = replica.makeDirectory(after: holder.directory) else { return }
        slots.rulesChanged(drift: new.drift)
        holder.decisions.follow(DecisionCounts.Renumbering(from: holder.directory, to: new))
        holder.directory = new
        owner.follow(new)
        accounts.shareBudget(with: &owner, in: replica)
        outputs.directory = new
        outputs.clientRules = replica.forClients(new.rules)
    }

    /// Handles the rules that calls have moved to the log (design, "The move").
    private mutating func moved(_ rules: [UInt64]) {
        renewDirectory()
        for name in replica.state.rules.map(\.rule.name) where rules.contains(replica.state.accounts.hash(ofRule: name))
        {
            outputs.events.append(.ruleMoved(name, replica.state.home(ofRule: name)!))
        }
    }

    /// Makes a committed change of keys act at this node, and tells its clients of blocks.
    private mutating func changed(by request: KeyRequest, now: ClockTime) {
        holder.forget(after: request, store: store, now: now)
        if request.items[0].action == .erase {
            holder.forget(name: request.items[0].key, ofRule: replica.state.accounts.hash(ofRule: request.rule))
            for id in holder.directory?.identities(of: request.items[0].key, inRule: request.rule).all ?? [] {
                store.withTable(for: id) { $0.refusals.remove(id) }
            }
        }
        // Keys drain at the rates of their new plans. Those may be from an earlier or later rule.
        for (account, plan) in holder.directory?.newPlans(by: request) ?? [] {
            owner.follow(plan, of: account.id, in: account.range, state: replica.state, now: now)
        }
        let blocks: [KeyRequest.Item] = request.items.filter {
            if case .block(.some) = $0.action { true } else { false }
        }
        if !blocks.isEmpty { outputs.blockedKeys.append(KeyRequest(rule: request.rule, items: blocks)) }
    }

    // MARK: Operations on accounts

    private mutating func submit(
        _ operation: consuming AccountOperation, for caller: AccountBatcher.Caller, now: ClockTime
    ) {
        let outcome: AccountOutcome? = accounts.submit(
            consume operation, for: caller, to: replica, holder: holder, owner: owner, now: now)
        if let outcome { deliver(outcome, to: caller, now: now) }
    }

    /// Passes the holder's operations on, and proposes the batches that are due. Returns whether there were any.
    private mutating func proposeAccounts(now: ClockTime, isTick: Bool) -> Bool {
        if isTick || accounts.batcher.hasRequeued {
            for (caller, outcome) in accounts.expire(now: now) { deliver(outcome, to: caller, now: now) }
        }
        if isTick {
            for operation in accounts.tick(replica, owner: &owner, now: now) {
                submit(operation, for: .nobody, now: now)
            }
        }
        // Plain commands come after the allowances that return for them, and before the holder borrows again.
        var hasReturned: Bool = false
        if plainLists.prepare(by: &holder, store: store, now: now) {
            hasReturned = submitOwnOperations(now: now)
            for list in plainLists.send(timeouts: accounts.batcher.timeouts, now: now) {
                submit(plainLists.operation(of: list), for: .plain(list), now: now)
            }
        }
        plainLists.expire(into: &outputs, now: now)
        accounts.serve(&holder, from: replica, store: store, now: now)
        let hasAsked: Bool = submitOwnOperations(now: now)
        return accounts.propose(to: &replica, isTick: isTick, now: now) || hasReturned || hasAsked
    }

    /// Passes the holder's operations to the proposer. Returns whether there were any.
    private mutating func submitOwnOperations(now: ClockTime) -> Bool {
        guard var own = holder.takeOperations() else { return false }
        own.forEachNumbered { number, operation in submit(operation, for: .holder(number), now: now) }
        holder.reuse(&own)
        return true
    }

    /// Handles a batch that has counted, in the order of its operations.
    private mutating func applied(_ batch: AccountBatch, outcomes: [AccountOutcome], now: ClockTime) {
        let callers: [AccountBatcher.Caller] = accounts.applied(batch, outcomes: outcomes, in: replica, now: now)
        holder.expectDecisions(callers.count)
        for i in outcomes.indices {
            switch batch.operations[i] {
            case .change(let request, _):
                guard case .changed(let answer) = outcomes[i], answer.hasChanged else { break }
                for part in request.parts { changed(by: part, now: now) }
            case .end, .giveUp:
                guard case .ended(let ended?) = outcomes[i] else { break }
                holder.expectRest(of: ended, store: store, now: now)
                if i < callers.count, case .holder = callers[i] { break }
                guard batch.proposer.node == replica.configuration.node else { break }
                holder.repeatRefunds(of: ended, now: now)
            case .undo(let undo):
                holder.expectTokens(of: undo.keys, store: store, now: now)
                if i < callers.count, case .undone(.unknown) = outcomes[i] { accounts.noteBar(of: undo) }
            case .withdraw(let withdrawal): holder.expectTokens(of: withdrawal.keys, store: store, now: now)
            case .plain(let commands): applied(commands, now: now)
            default: break
            }
            guard i < callers.count else { continue }
            var outcome: AccountOutcome = outcomes[i]
            if replica.state.accounts.holds.count > 0 {
                replica.state.accounts.addReservations(to: &outcome, of: batch.operations[i])
            }
            if case .holder(let number) = callers[i], holder.hasGivenUp(operation: number),
                let withdrawal = Withdrawal(of: batch.operations[i], after: outcome)
            {
                submit(.withdraw(withdrawal), for: .nobody, now: now)
            }
            deliver(outcome, to: callers[i], now: now)
            // A client disconnects when the log is slow. Then its allowances go back.
            guard case .client(let id, _) = callers[i], clients.hasLeft(ClientID(id)) else { continue }
            for loan in outcome.loans(of: batch.operations[i]) { submit(.putBack(loan), for: callers[i], now: now) }
        }
    }

    /// Passes an outcome to whoever waits for it.
    private mutating func deliver(_ outcome: AccountOutcome, to caller: AccountBatcher.Caller, now: ClockTime) {
        switch (caller, outcome) {
        case (.holder(let number), _): holder.receive(outcome, to: number, store: store, now: now)
        case (.client(let id, let number), .answer(let answer)): clients.add(answer, to: number, of: ClientID(id))
        case (.client(let id, let number), .call(let call)):
            for (number, answer) in zip(number..., call.permits) { clients.add(answer, to: number, of: ClientID(id)) }
        case (.client(let id, let number), .ended): clients.add(AccountAnswer(), to: number, of: ClientID(id))
        case (.keyRequest(let number), .changed(let answer)):
            perform(keyRequests.changed(answer, for: number, state: replica.state, holder: holder), now: now)
        case (.keyRequest(let number), .answer(let answer)):
            perform(keyRequests.read(answer, for: number, state: replica.state, holder: holder, now: now), now: now)
        case (.journal(let number), .journal(let answer)): outputs.journalAnswers.append((number, answer))
        case (.journal(let number), .answer(let answer)):
            outputs.journalAnswers.append((number, .unavailable(answer.result.failure ?? .timeout)))
        case (.change(let number), .answer(let answer)):
            let result: Completion.Result = answer.result == .admitted ? .applied(replica.state.applied) : .unknown
            changes.complete(number, result, into: &outputs)
        case (.plain(let number), _): plainLists.answer(number, outcome, into: &outputs, now: now)
        case (.nobody, _): break
        case (.client, _), (.keyRequest, _), (.change, _), (.journal, _):
            preconditionFailure("\(outcome) is not the kind of outcome that \(caller) waits for")
        }
    }

    /// Ends this node's allowances and remembered refusals for the keys that any node's commands write.
    private mutating func applied(_ commands: PlainCommands, now: ClockTime) {
        guard holder.hasAccountLoans else { return }
        for command in commands.all where command.stores || command.action == .delete {
            holder.forgetLoan(of: command.key, store: store, now: now)
        }
    }

    // MARK: Monitoring

    /// Whether the node has last said that it is ready. Then a failover does not change that.
    package var wasReady: Bool {
        get { standing.wasReady }
        set { standing.said(isReady: newValue) }
    }

    /// Records each admission in the outputs from now on, for a decision log.
    public mutating func traceAdmissions() {
        owner.isTracing = true
        clients.traceAdmissions()
    }

    /// A limit for which this node has refused a new key since the last call.
    package mutating func takeLimitWithoutRoom() -> BudgetedLimit? {
        let (ofBucket, ofAccount) = (owner.limitWithoutRoom.take(), accounts.takeLimitWithoutRoom())
        return ofBucket ?? ofAccount
    }

    // Reading the traffic of keys brings it up to date, so these three are here and not in `Inspection`.

    mutating func busiestKeys(
        _ count: Int, refused: Int, now: ClockTime, where matches: (RequestedBucket) -> Bool
    ) -> [(bucket: RequestedBucket, key: [UInt8], tokens: Int64, admittedPerSecond: Double, refusedPerSecond: Double)] {
        holder.hotKeys(count, refused: refused, now: now, where: matches)
    }

    mutating func traffic(of id: BucketID, now: ClockTime) -> (admitted: Double, refused: Double) {
        holder.rates(of: id, now: now)
    }

    mutating func recentSlotKeys(now: ClockTime) -> [(key: BucketID, value: SlotKeys.Entry)] {
        slots.recentKeys(now: now)
    }

    // MARK: Simulations

    /// Starts an election without a reason. Simulations use it to make rare events frequent.
    package mutating func campaign() { replica.campaign(withPreVotes: true) }

    /// Starts an election without pre-votes, for the same purpose.
    package mutating func stand() { replica.campaign(withPreVotes: false) }

    /// Limits the number of bounds in a command, for the same purpose.
    package mutating func limitCommands(toBounds maximum: Int) { owner.maximumBounds = maximum }

    /// Makes this node's replica differ from the others.
    mutating func falsifyState(_ change: (inout ReplicatedState) -> Void) { replica.falsify(change) }
}
