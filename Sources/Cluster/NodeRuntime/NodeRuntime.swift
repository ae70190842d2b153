import MillraceAccounts
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
public import MillraceSlots
public import Raft

/// A whole node as one value: Raft, the replicated state, the owner, the holder and the leader's assigner.
///
/// The server's event loop and the simulator drive the same value: give it a batch of events, then call
/// ``finish(now:)`` and carry out what that returns. It reads no clock: `now` must be read after the bytes of the event
/// have arrived, and never runs backwards. Only the ``AllowanceStore`` may be shared between threads.
public struct NodeRuntime<Store: AllowanceStore>: ~Copyable {
    public let configuration: NodeConfiguration
    public let store: Store
    var raft: RaftNode
    var state: ReplicatedState
    var owner: Owner
    var holder: Holder
    var lender = Lender()
    var slotBatcher: SlotBatcher
    var slotClients = SlotClients()
    var slotDecisions = SlotDecisions()
    var accountBatcher: AccountBatcher
    /// How many buckets the owners' keys leave room for in the log, and when that was worked out.
    var bucketRoom: (count: Int, tick: UInt64) = (0, 0)
    var accountClients: [ClientID: AccountClient] = [:]
    /// The clients that have answers to send.
    var answeredClients: [ClientID] = []
    var keyRequests = KeyRequests()
    var plainLists = PlainLists()
    var clientCalls = ClientCalls()
    var wallClocks: WallClocks
    var leapWatch = LeapWatch()
    var refillWatch: RefillWatch
    /// When the last batch of operations on accounts was applied, and the term of its entry.
    var lastBatch: (at: ClockTime, term: Term) = (ClockTime(ns: 0), 0)
    var ownWallClock: (wall: Int64, readAt: ClockTime)?
    var assigner: Assigner
    var pendingProposals = PendingProposals()
    /// The members that the log on the disk named at the start, as far as it went. Some of that may not be committed,
    /// so it only says where to look for the others.
    public private(set) var membersAtStart = ClusterMembers()
    /// The number of this node's cluster; nil until it belongs to one.
    public var cluster: UInt64? { state.genesis?.cluster ?? clusterOnDisk }
    /// Nil until the cluster exists, and its log has a format in which nodes serve.
    var servedGenesis: Genesis? { state.awaitsSwitch ? nil : state.genesis }
    /// The cluster that the committed entries on the disk name. It is needed before they are applied.
    private var clusterOnDisk: UInt64?
    /// The rules in force; nil until the cluster exists, and its log has a format in which nodes serve.
    public var directory: RuleDirectory? { holder.directory }

    var outputs = Outputs()
    /// The keys of the last requests that this node owns. It is a property only to reuse its memory.
    private var ownKeys: [KeyIdentity?] = []
    /// As of the last ``finish(now:)``.
    package internal(set) var vitals = NodeVitals()
    /// Messages that must not leave before a write is durable.
    var held: [(write: UInt64, messages: [Message])] = []
    /// The numbers of rule changes that this process has proposed, with the tick at which it stops waiting for each.
    var changes: [(number: UInt64, deadline: UInt64)] = []
    /// Changes that were applied, with the time at which their callers may hear of it.
    var confirmations: [(number: UInt64, index: LogIndex, due: ClockTime)] = []
    var nextChange: UInt64
    var announcements = Announcements()
    /// The numbers of the reads that are under way.
    var reads: [ReadID: UInt64] = [:]
    var ticks: UInt64 = 0
    var tickDue = false
    var idling: Idling
    var missRate: MissRate
    /// The tick at which this node began to stop.
    var drainsSince: UInt64?
    /// Whether the leader has said that no other node needs this one.
    var mayStop = false
    var outage: Outage?
    var leftovers = LeftoverBatches()
    /// Whether the node has last said that it is ready. Then a failover does not change that.
    package var wasReady: Bool = false
    /// The first tick at which owners may be asked for their axes again.
    var nextAxesQuestion: UInt64 = 0
    /// Whether another node has measured an outage by its wall clock, and this process should say what it knows.
    var owesStamps = false
    /// The state of things when the driver was last told to store the axes.
    var axesSaved: (changes: UInt64, applied: LogIndex, refill: RefillClock.Estimate?, at: ClockTime, hasFailed: Bool)
    var images: StateImages
    var comparisons: ComparisonSchedule
    var lastRole = Role.follower
    var lastLeader: NodeID?
    var leaderChangedAt: UInt64 = 0
    var lastTerm: Term = 0
    var lastServed: UInt64 = 0
    /// Forms a new cluster; nil once there is one.
    var formation: Formation?
    /// The tick of the leader's last proposal about members or formats.
    var membersAskedAt: UInt64 = 0
    var isRemoved = false
    var contacts = Contacts()
    /// The numbers of the newest write that was handed out, and of the newest one that is durable.
    var lastWrite: UInt64 = 0
    var lastDurable: UInt64 = 0
    /// The last tick at which this node's replica applied something, or had nothing to do.
    var progress: (tick: UInt64, applied: LogIndex, durable: UInt64) = (0, 0, 0)
    /// The reason why this node's log is wrong; nil if no fault is known.
    private(set) var damage: String?

    static var startingReason: String { "the cluster is starting: a majority of the nodes must be up; try again" }

    /// How long a rule change waits for its commit, in ticks.
    static var changeTimeout: UInt64 { 500 }

    /// A node that starts with the state `restored` from its disk. Throws if the snapshot cannot be read.
    public init(
        _ configuration: NodeConfiguration, restored: PersistedState, store: Store, now: ClockTime
    ) throws(RestoreFailure) {
        self.configuration = configuration
        self.store = store
        axesSaved = (0, 0, nil, now, false)
        idling = Idling(configuration.timing)
        missRate = MissRate(configuration.timing)
        images = StateImages(configuration)
        comparisons = ComparisonSchedule(configuration.timing)
        var seeds = SplitMix64(seed: configuration.seed)
        let isNew = restored.snapshot == nil && restored.entries.isEmpty
        // The log names the voters, unless it comes from a version whose members never changed.
        raft = RaftNode(
            id: configuration.node, voters: isNew ? [] : configuration.founders, configuration: configuration.raft,
            restored: restored, newDisk: seeds.next() | 1, seed: seeds.next())
        if isNew, !configuration.founders.isEmpty {
            formation = Formation(of: configuration.founders, own: raft.ownMember, at: configuration.address)
        }
        owner = Owner(processID: NodeProcessID(node: configuration.node, incarnation: configuration.incarnation))
        holder = Holder(
            .node(ofCluster: max(1, raft.voters.count, configuration.founders.count)),
            seed: seeds.next() ^ configuration.incarnation,
            requestTimeout: configuration.timing.requestTimeout, isolationAfter: configuration.timing.isolation)
        slotBatcher = SlotBatcher(incarnation: configuration.incarnation)
        accountBatcher = AccountBatcher(
            process: NodeProcessID(node: configuration.node, incarnation: configuration.incarnation))
        wallClocks = WallClocks(now: now)
        refillWatch = RefillWatch(seed: configuration.seed ^ configuration.incarnation)
        assigner = Assigner(
            node: configuration.node, detectionTicks: Int(configuration.timing.ticks(configuration.timing.detection)),
            minimumMisses: configuration.minimumMissesOfSoleOwner)
        // Batches of covers and rule changes are both numbered. The batches count from 1.
        nextChange = 1 << 62
        state = ReplicatedState()
        raft.holdsSnapshotState = true
        if let snapshot = restored.snapshot {
            do { state = try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) } catch {
                throw RestoreFailure("the snapshot at entry \(snapshot.index) cannot be read: \(error)")
            }
            restartImages(from: snapshot)
            adopted(now: now)
        }
        membersAtStart = state.members
        for entry in restored.entries where entry.kind == .command {
            switch try? Command(decoding: entry.payload) {
            case .members(let changes, _): _ = membersAtStart.apply(changes)
            case .genesis(let genesis) where entry.index <= restored.hardState.commit:
                clusterOnDisk = clusterOnDisk ?? genesis.cluster
            default: continue
            }
        }
    }

    // MARK: Events

    /// Says that one tick of the configured length has passed.
    public mutating func tick(now: ClockTime) {
        ticks += 1
        tickDue = true
        missRate.tick(ticks, misses: holder.counters.requests)
        raft.tick()
    }

    /// Takes a message from another node. Throws if no correct node can have sent it. Then close the connection.
    public mutating func receive(
        _ message: PeerMessage, from peer: NodeID, now: ClockTime
    ) throws(PeerViolation) {
        switch message {
        case .raft(let message):
            try receive(message, from: peer, now: now)
        case .coordination(let message):
            do { try message.validate() } catch { throw PeerViolation(.malformed, error.description) }
            switch message {
            case .report(let report):
                if let answer = owner.receive(withoutBlockedLoans(report), from: peer, state: state, now: now) {
                    send(.answer(answer), to: peer)
                }
            case .answer(let answer):
                holder.receive(answer, store: store, now: now)
            case .verdicts(let conversation, let batch):
                holder.receive(verdicts: batch, conversation: conversation, store: store, now: now)
            case .handOver(let range, let epoch):
                // Expected: if an assignment was faster, the request names an older epoch.
                if state.epoch(of: range) == epoch { owner.release(range, state: state, now: now) }
            case .mayStop(let incarnation):
                if incarnation == configuration.incarnation, isDraining { mayStop = true }
            case .readAxes(let incarnation, let askedAt):
                send(.axes(incarnation: incarnation, askedAt: askedAt, owner.readings(now: now)), to: peer)
            case .axes(let incarnation, let askedAt, let readings):
                if incarnation == configuration.incarnation || askedAt == Owner.unasked {
                    owner.take(readings, askedAt: askedAt, now: now)
                }
            }
        case .formation(let notice):
            // Expected: the sender does not know yet that there is a cluster.
            formation?.hear(notice, from: peer, at: ticks)
        case .transferLeadership(let target):
            // Expected: this node may not lead any more.
            if raft.role == .leader { _ = transferLeadership(to: target) }
        }
    }

    mutating func receive(_ message: Message, from peer: NodeID, now: ClockTime) throws(PeerViolation) {
        // Otherwise one node could vote and acknowledge entries in the name of a majority.
        guard message.from == peer else {
            throw PeerViolation(.misaddressed, "node \(peer) sent a message in the name of node \(message.from)")
        }
        var proposal: Command?
        if case .forward(let payload) = message.body {
            // Expected: the sender has not applied the switch yet, or this node has not. The sender tries again.
            guard Command.isServed(payload), !state.awaitsSwitch || raft.role != .leader else { return }
            // Check this now: once the entry is committed, every node must be able to read it.
            do { proposal = try Command(decoding: payload) } catch {
                throw PeerViolation(.malformed, "node \(peer) proposes an entry that cannot be read: \(error)")
            }
        }
        if let proposal, pendingIndex(of: proposal) != nil { return }
        if isLate(proposal, in: message, now: now) { return }
        var message = message
        if case .accounts(var batch)? = proposal, raft.role == .leader {
            // Its deadline holds only within its term.
            guard message.term == raft.term, stamp(&batch, now: now) else { return }
            message.body = .forward(payload: Command.accounts(batch).encoded(as: state.format))
        }
        noteClocks(in: message, now: now)
        let lastIndex = raft.lastIndex
        do throws(PeerViolation) { try raft.step(message) } catch {
            if error.code == .committedConflict { damage = error.message }
            throw error
        }
        if let proposal, raft.lastIndex > lastIndex {
            appended(proposal, by: peer)
        }
    }

    /// Takes requests that the table could not decide. Their decisions carry `sink`, so that the driver knows the
    /// caller.
    public mutating func submit(_ requests: [PendingRequest], sink: Int, now: ClockTime) {
        precondition(sink >= 0, "sinks count from 0: \(Holder.clientSink) is the lender's")
        var requests: [PendingRequest] = requests
        ownKeys.removeAll(keepingCapacity: true)
        holder.expectDecisions(requests.count)
        for i in requests.indices {
            if requests[i].mayNeedOnlyItsRate, let rate = rateAlone(for: requests[i], now: now) {
                requests[i].bucket = rate
            }
            let (id, range) = (requests[i].bucket.id, requests[i].bucket.range)
            let isOwn: Bool = !requests[i].bucket.asksAccount && owner.isServing(range)
            ownKeys.append(isOwn ? holder.identity(of: requests[i].bucket, key: requests[i].keyBytes) : nil)
            holder.prefetch(id)
            state.accounts.prefetch(requests[i].bucket, .chunk)
            if isOwn { owner.prefetch(ownKeys[i]?.id ?? id, in: range, state: state) }
        }
        for i in requests.indices {
            state.accounts.prefetch(requests[i].bucket, .page)
            submit(requests[i], key: ownKeys[i], sink: sink, now: now)
        }
    }

    mutating func submit(_ request: PendingRequest, key: KeyIdentity?, sink: Int, now: ClockTime) {
        if state.accounts.hasBlocks, mayBeBlocked(request) {
            var request = request
            request.mayBeBlocked = true
            return holder.submit(request, sink: sink, now: now)
        }
        guard let group = holder.submit(request, sink: sink, beside: owner.processID, now: now) else { return }
        let verdict = owner.admit(group, to: request.bucket, key: key, state: state, now: now)
        holder.finish(request, sink: sink, verdict: verdict, now: now)
    }

    /// Takes a caller's request for a slot, or about one. Its answer will have the same number.
    ///
    /// `spare` is a new random id, under which the node may keep a slot. Without it, the caller neither leaves a slot
    /// for others nor gets a kept one.
    public mutating func submit(_ request: SlotRequest, number: UInt64, spare: SlotID? = nil, now: ClockTime) {
        var request: SlotRequest = request
        if case .take(let id, let rule, let key, let client, let wait) = request, let directory {
            request = .take(id, rule: rule, key: directory.name(of: key, inRule: rule), client: client, wait: wait)
        }
        slotDecisions.asked(request, number: number, directory: holder.directory)
        slotBatcher.submit(
            request, number: number, spare: isDraining ? nil : spare, directory: holder.directory, table: state.slots,
            now: now)
    }

    /// Records that a caller no longer waits for the slot that it has asked for.
    public mutating func withdraw(_ slot: SlotID) { slotBatcher.withdraw(slot) }

    /// Sends the rules to a new client. There are none before the cluster has been formed.
    public mutating func clientConnected(_ client: ClientID) { sendRules(to: [client]) }

    /// Records that a client is gone. Its callers no longer wait for slots.
    public mutating func clientDisconnected(_ client: ClientID) {
        for slot in slotClients.disconnected(client) { slotBatcher.withdraw(slot) }
        lender.disconnected(client)
        accountClients[client] = nil
        clientCalls.disconnected(client)
    }

    /// Takes a client's message. Throws if no correct client can have sent it. Then close the connection.
    public mutating func receive(
        _ message: ClientMessage, from client: ClientID, now: ClockTime
    ) throws(PeerViolation) {
        do { try message.validateFromClient() } catch { throw PeerViolation(.malformed, error.description) }
        if case .slotRequest(let number, let request) = message {
            guard let own = slotClients.add(request, number, of: client) else {
                outputs.clientMessages.append((client, .slotAnswer(number: number, .unavailable(.overloaded))))
                return
            }
            return submit(request, number: own, now: now)
        }
        if case .accountOperations(let first, let operations) = message {
            return receive(operations, first: first, from: client, now: now)
        }
        if case .call(let number, let call) = message { return receive(call, number: number, from: client, now: now) }
        guard case .report(let report) = message else { return }
        let blocked = blockedBuckets(in: report)
        let answer = lender.receive(
            report, from: client, holder: &holder, store: store, applied: state.applied, blocked: blocked, now: now)
        if let answer { outputs.clientMessages.append((client, .answer(answer))) }
    }

    /// Says that this write and all earlier ones are durable.
    public mutating func written(_ number: UInt64, now: ClockTime) {
        raft.written(number)
        lastDurable = max(lastDurable, number)
        while let first = held.first, first.write <= number {
            for message in first.messages { outputs.messages.append(Outgoing(.raft(message), to: message.to)) }
            held.removeFirst()
        }
    }

    /// Proposes to make all these rule changes or none. The ``Completion`` will have the returned number.
    public mutating func change(
        rules: [RuleChange], by origin: ChangeOrigin = .unknown, when condition: RuleCondition = .always
    ) -> UInt64 {
        guard let reason = refusal(ofProposing: rules) else {
            return propose { .rules(rules, $0, by: origin, when: condition) }
        }
        return completeAtOnce(.refused(reason))
    }

    /// Waits until this node knows everything that was committed before this call (thesis 6.4). The ``Completion`` will
    /// have the returned number. Nothing is written.
    public mutating func read() -> UInt64 {
        guard !state.awaitsSwitch else { return refuse(NodeRuntime.startingReason) }
        switch raft.read() {
        case .waiting(let id):
            defer { nextChange += 1 }
            reads[id] = nextChange
            return nextChange
        case .refused(.noLeader), .refused(.notAllowed):
            return refuse("no leader is known: a majority of the nodes must be up; try again")
        case .refused(.tooManyReads):
            return refuse("too many reads are in progress: try again in a moment")
        }
    }

    /// Completes a change that cannot be proposed.
    mutating func refuse(_ reason: String) -> UInt64 { completeAtOnce(.notProposed(reason)) }

    /// Numbers a change that never reaches the log, and completes it.
    private mutating func completeAtOnce(_ result: Completion.Result) -> UInt64 {
        defer { nextChange += 1 }
        complete(nextChange, result)
        return nextChange
    }

    /// Proposes a change of rules or members, and returns its number.
    mutating func propose(_ command: (RequestID) -> Command) -> UInt64 {
        let number = nextChange
        let command = command(RequestID(incarnation: configuration.incarnation, number: number))
        guard !state.awaitsSwitch else { return refuse(NodeRuntime.startingReason) }
        guard command.firstFormat <= state.format else {
            return refuse(
                "not all nodes run this version yet, and the older ones do not know such changes: upgrade them first")
        }
        nextChange += 1
        changes.append((number, ticks + NodeRuntime.changeTimeout))
        completeIfRefused(number, announce(command))
        return number
    }

    mutating func completeIfRefused(_ number: UInt64, _ outcome: ProposalOutcome) {
        switch outcome {
        case .appended, .forwarded: return
        case .refused(.noLeader):
            complete(number, .notProposed("no leader is known: a majority of the nodes must be up; try again"))
        case .refused(.transferringLeadership):
            complete(number, .notProposed("the leader is handing over to another node: try again in a moment"))
        case .refused(.tooManyUncommittedBytes):
            complete(number, .notProposed("too many changes are in progress: try again in a moment"))
        case .refused(.tooLarge):
            complete(number, .refused("the change is larger than a log entry may be: apply it in parts"))
        }
        changes.removeAll { $0.number == number }
    }

    /// Says that the connection to a peer was lost. Some messages may be lost, too.
    public mutating func unreachable(_ peer: NodeID) { raft.unreachable(peer) }

    /// Says that the clock may have stopped or jumped. This ends all tenures and drops all allowances and brackets.
    public mutating func distrustClock(now: ClockTime) {
        outage = nil
        owner.distrustClock(since: ownWallClock?.readAt, now: now)
        holder.distrustClock(store: store)
        slotBatcher.distrustClock(now: now)
        accountBatcher.distrustClock()
        wallClocks.distrustClock(since: ownWallClock?.readAt, now: now)
        refillWatch.distrustClock(since: ownWallClock?.readAt, drift: state.parameters.drift, now: now)
        ownWallClock = nil
    }

    /// Records each admission in the outputs from now on, for a decision log.
    public mutating func traceAdmissions() {
        owner.isTracing = true
        lender.isTracing = true
    }
}
