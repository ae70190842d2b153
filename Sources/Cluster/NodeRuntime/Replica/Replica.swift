import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceDescriptors
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import Raft

/// A node's copy of the log, and the state that the committed entries have built.
///
/// The other parts of a node read both. They change them only by proposing a command.
struct Replica: ~Copyable {
    let configuration: NodeConfiguration
    private(set) var raft: RaftNode
    private(set) var state: ReplicatedState
    private(set) var clock: NodeClock
    /// The number of ticks since the start of the process.
    private(set) var ticks: UInt64 = 0
    /// The reason why this node's log is wrong; nil if no fault is known.
    private(set) var damage: String?
    /// What the log on the disk named at the start. The cluster is needed before its entry is applied.
    let atStart: (cluster: UInt64?, members: ClusterMembers)
    private var isTickDue: Bool = false
    private var idling: Idling
    private var writes = LogWrites()
    private var pendingProposals = PendingProposals()
    private var announcements = Announcements()
    private var images: StateImages

    /// How long a replica may make no progress, in nanoseconds. After that the node is not ready, because it would use
    /// stale rules and owners.
    static let maximumStall: Int64 = 1_000_000_000

    /// Throws if the snapshot cannot be read.
    init(
        _ configuration: NodeConfiguration, restored: PersistedState, seeds: inout SplitMix64, now: ClockTime
    ) throws(RestoreFailure) {
        let state: ReplicatedState = try Replica.state(in: restored.snapshot)
        self.configuration = configuration
        atStart = Replica.names(in: restored, after: state.members)
        self.state = state
        // The log names the voters, unless it comes from a version whose members never changed.
        raft = RaftNode(
            id: configuration.node, voters: restored.isBlank ? [] : configuration.founders,
            configuration: configuration.raft, restored: restored, newDisk: seeds.next() | 1, seed: seeds.next())
        clock = NodeClock(configuration, now: now)
        idling = Idling(configuration.timing)
        images = StateImages(configuration)
        raft.holdsSnapshotState = true
        if let snapshot = restored.snapshot { adopted(snapshot, now: now) }
    }

    private static func state(in snapshot: Snapshot?) throws(RestoreFailure) -> ReplicatedState {
        guard let snapshot else { return ReplicatedState() }
        do { return try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) } catch {
            throw RestoreFailure("the snapshot at entry \(snapshot.index) cannot be read: \(error)")
        }
    }

    /// The cluster that the committed entries name, and the members after all entries.
    private static func names(
        in restored: PersistedState, after members: ClusterMembers
    ) -> (cluster: UInt64?, members: ClusterMembers) {
        var (cluster, members): (UInt64?, ClusterMembers) = (nil, members)
        for entry in restored.entries where entry.kind == .command {
            switch try? Command(decoding: entry.payload) {
            case .members(let changes, _): _ = members.apply(changes)
            case .genesis(let genesis) where entry.index <= restored.hardState.commit:
                cluster = cluster ?? genesis.cluster
            default: continue
            }
        }
        return (cluster, members)
    }

    // MARK: Questions

    var processID: NodeProcessID { NodeProcessID(node: configuration.node, incarnation: configuration.incarnation) }

    /// The number of this node's cluster; nil until it belongs to one.
    var cluster: UInt64? { state.genesis?.cluster ?? atStart.cluster }

    /// Nil until the cluster exists, and its log has a format in which nodes serve.
    var servedGenesis: Genesis? { state.awaitsSwitch ? nil : state.genesis }

    /// Whether the node has a leader, and has applied all that it knows to be committed.
    var isCurrent: Bool { raft.leader != nil && state.applied >= raft.commitIndex }

    /// How long this replica has had work but made no progress, in nanoseconds.
    var stalledTime: Int64 { Int64(ticks - writes.progressAt) * configuration.timing.tick }

    /// The nodes whose votes count, in ascending order. While the voters change, these are the old and the new ones.
    var electors: [NodeID] { Set((raft.membership.voters + raft.membership.outgoing).map(\.id)).sorted() }

    /// The id of this process's request with this number.
    func request(_ number: UInt64) -> RequestID { RequestID(incarnation: configuration.incarnation, number: number) }

    /// The rules in force; nil unless nodes serve. It reuses what has not changed since an `earlier` directory.
    func makeDirectory(after earlier: RuleDirectory?) -> RuleDirectory? {
        guard let genesis = servedGenesis else { return nil }
        return RuleDirectory(
            rules: state.housedRules, hash: KeyedHash(secret: (genesis.secretHigh, genesis.secretLow)),
            drift: genesis.parameters.drift, index: DomainIndex(state.domains, after: earlier), after: earlier)
    }

    /// The rules in force, given with their homes, as clients get them; nil unless nodes serve.
    func forClients(_ rules: [VersionedRule]) -> RulesForClients? {
        servedGenesis.map { RulesForClients(rules: rules, genesis: $0, version: state.applied, node: processID) }
    }

    /// The account of a key, at the time that this node's own wall clock shows.
    func look(at bucket: RequestedBucket, key: [UInt8], in directory: RuleDirectory?, now: ClockTime) -> AccountAnswer {
        guard let id = directory?.account(of: bucket, key: key).id else { return AccountAnswer() }
        var time: ClusterClock = state.accounts.clock
        time.time = max(time.time, min(Period.latestTime, (clock.wall(at: now) ?? 0) + min(0, time.offset)))
        var request = AccountRequest(account: id, limits: bucket.accountLimits, cost: 0, count: 0)
        if bucket.isInLog {
            if let refill = clock.refill(after: state, now: now) {
                time.refill.time = max(time.refill.time, refill.time)
            }
            request.terms = CallTerms(range: bucket.range)
        }
        return state.accounts.ruling(on: request, at: time, drift: state.parameters.drift).answer
    }

    // MARK: Time

    mutating func tick() {
        ticks += 1
        isTickDue = true
        raft.tick()
    }

    /// Whether a tick has passed since the last call.
    mutating func takeTick() -> Bool {
        defer { isTickDue = false }
        return isTickDue
    }

    /// Records whether a batch of events has left the node idle. Returns the value for ``Outputs/ticksAtOnce``.
    mutating func rest(isIdle: Bool) -> Int { idling.note(isIdle: isIdle, at: ticks) }

    mutating func setWallClock(_ wall: Int64, now: ClockTime) {
        clock.read(wall, clusterTime: state.accounts.clock.time, hasLeader: raft.leader != nil, now: now)
    }

    mutating func distrustClock(now: ClockTime) { clock.distrust(drift: state.parameters.drift, now: now) }

    /// Takes the clocks as the last process of this boot has stored them.
    mutating func resumeWallClock(from time: MachineTime) { clock.resume(from: time) }

    /// Takes the last process's estimate of the clock of rates, which was right at `time`.
    mutating func resumeRefill(from estimate: RefillClock.Estimate, at time: ClockTime) {
        clock.resume(from: estimate, at: time)
    }

    // MARK: Other nodes

    /// Sets what the answer to the next heartbeat tells the leader: this status, and this node's clocks.
    mutating func answerHeartbeat(with status: NodeStatus, now: ClockTime) {
        raft.heartbeatContext = clock.adding(to: status, drift: state.parameters.drift, now: now).encoded()
    }

    /// The statuses that have come with the followers' answers since the last call.
    mutating func takeStatuses() -> [(node: NodeID, status: NodeStatus)] {
        raft.takePeerContexts().compactMap { node, context in NodeStatus(decoding: context).map { (node, $0) } }
    }

    /// Takes a message whose sender has been checked.
    mutating func receive(_ message: Message, now: ClockTime) throws(PeerViolation) {
        var proposal: Command?
        if case .forward(let payload) = message.body {
            // Expected: the sender has not applied the switch yet, or this node has not. The sender tries again.
            guard Command.isServed(payload), !state.awaitsSwitch || raft.role != .leader else { return }
            // Check this now: once the entry is committed, every node must be able to read it.
            do { proposal = try Command(decoding: payload) } catch {
                throw PeerViolation(.malformed, "node \(message.from) proposes an entry that cannot be read: \(error)")
            }
        }
        if let proposal, pendingIndex(of: proposal) != nil { return }
        // A change of rules may have come too late, or twice.
        if case .rules(_, let request, _, _)? = proposal, raft.role == .leader {
            guard message.term == raft.term, announcements.admits(request, in: raft.term, now: now) else { return }
        }
        var message: Message = message
        if case .accounts(var batch)? = proposal, raft.role == .leader {
            // Its deadline holds only within its term.
            guard message.term == raft.term, stamp(&batch, now: now) else { return }
            message.body = .forward(payload: Command.accounts(batch).encoded(as: state.format))
        }
        clock.hear(message, now: now)
        let lastIndex: LogIndex = raft.lastIndex
        do throws(PeerViolation) { try raft.step(message) } catch {
            if error.code == .committedConflict { damage = error.message }
            throw error
        }
        if let proposal, raft.lastIndex > lastIndex { appended(proposal, by: message.from) }
    }

    mutating func unreachable(_ peer: NodeID) { raft.unreachable(peer) }

    mutating func processEnded(of peer: NodeID) {
        raft.processEnded(of: peer)
        // The voters stand for election a few ticks apart.
        idling.end(at: ticks)
    }

    // MARK: Proposals

    mutating func propose(_ command: Command) -> ProposalOutcome {
        // Before the switch, a node is starting. Its parts repeat what they propose, as they do without a leader.
        guard command.firstFormat <= state.format else { return .refused(.noLeader) }
        if let index = pendingIndex(of: command) { return .appended(index: index, term: raft.term) }
        let outcome: ProposalOutcome = raft.propose(command.encoded(as: state.format))
        if case .appended = outcome { appended(command, by: configuration.node) }
        return outcome
    }

    /// Proposes this process's batches of operations on accounts, each with its deadline. Some may get lost.
    mutating func propose(_ batches: inout [AccountBatch], now: ClockTime) {
        for i in batches.indices { batches[i].deadline = clock.deadline(in: raft.term, after: state, now: now) }
        for i in batches.indices where raft.role != .leader || stamp(&batches[i], now: now) {
            _ = propose(.accounts(batches[i]))
        }
    }

    /// Gives a batch the time at which this leader appends it. Returns false if it is in the log already, or if the
    /// leader has not heard enough wall clocks yet.
    private mutating func stamp(_ batch: inout AccountBatch, now: ClockTime) -> Bool {
        guard pendingIndex(of: .accounts(batch)) == nil,
            let reading = clock.stamp(in: raft.term, voters: raft.voters, after: state, now: now)
        else { return false }
        batch.clock = reading
        return true
    }

    /// Notes the entry that this leader has just appended.
    private mutating func appended(_ command: Command, by proposer: NodeID) {
        pendingProposals.appended(command, at: raft.lastIndex, in: raft.term)
        if command.isRoutine { raft.batchLastEntry(of: proposer) }
    }

    /// The entry that a proposal repeats, if this node leads and has not applied that entry yet.
    private func pendingIndex(of command: Command) -> LogIndex? {
        raft.role == .leader ? pendingProposals.index(of: command, in: raft.term) : nil
    }

    mutating func read() -> ReadOutcome { raft.read() }

    // MARK: Members and leaders

    /// Begins the log of a new cluster.
    mutating func found(with founders: [(member: Member, address: Address)]) {
        let members = founders.map { MemberChange.add(ClusterMember(node: $0.member.id, address: $0.address)) }
        let commands: [Command] = [
            .genesis(configuration.genesis), .upgrade(to: .newest), .members(members, request(0)),
        ]
        raft.found(founders.map(\.member), commands: commands.map { $0.encoded() })
    }

    /// Returns whether this leader has appended the change. It cannot while another one is under way.
    mutating func changeVoters(to roster: Roster) -> Bool {
        if case .appended = raft.change(to: roster) { true } else { false }
    }

    /// Lets this leader hand over to `target`, or else to the most up-to-date node. Returns whether that has begun.
    mutating func handOver(to target: NodeID?) -> Bool { raft.transferLeadership(to: target) }

    /// The same at any node. Returns nil if the transfer has started, or the reason why it cannot.
    mutating func transferLeadership(to target: NodeID?, into outputs: inout Outputs) -> String? {
        if let target, !raft.voters.contains(target) { return "node \(target) does not vote, so it cannot lead" }
        if raft.role == .leader {
            if target == configuration.node { return nil }
            return handOver(to: target) ? nil : "no other node is up to date and can lead now"
        }
        guard let leader = raft.leader else { return "no leader is known: a majority of the nodes must be up" }
        outputs.messages.append(Outgoing(.transferLeadership(to: target), to: leader))
        return nil
    }

    /// Starts an election without a reason.
    mutating func campaign(withPreVotes: Bool) { if withPreVotes { raft.campaign() } else { raft.stand() } }

    // MARK: Writes

    /// Hands out the writes and messages that are due, and leaves the committed entries for later.
    mutating func takeOutgoing(into outputs: inout Outputs) {
        let (messages, write): ([Message], Write?) = raft.takeOutgoing()
        writes.handOut(messages, write, into: &outputs)
        idling.end(at: ticks)
    }

    /// Hands them out too, and returns what there is to apply.
    @inline(__always)
    mutating func takeReady(into outputs: inout Outputs) -> Ready? {
        guard let ready = raft.takeReady() else { return nil }
        writes.handOut(ready.messages, ready.write, into: &outputs)
        return ready
    }

    mutating func written(_ number: UInt64, into outputs: inout Outputs) {
        raft.written(number)
        writes.written(number, into: &outputs)
    }

    /// Call it once for each tick.
    mutating func noteProgress() {
        writes.noteProgress(applied: state.applied, committed: raft.commitIndex, at: ticks)
        // With a slow disk, a leader could still commit entries on the other nodes, but it would base its decisions on
        // stale state.
        if writes.awaitsDisk, stalledTime > Replica.maximumStall { raft.stepDown() }
    }

    // MARK: Committed entries

    /// The command to apply for an entry. If there is none, the state skips the entry.
    @inline(__always)
    mutating func open(_ entry: Entry, into outputs: inout Outputs) -> Command? {
        if entry.kind == .command {
            images.applied(bytes: entry.payload.count)
            do { return try Command(decoding: entry.payload) } catch {
                // A newer version has committed this entry. Without it, this replica will differ from the others.
                outputs.events.append(.unreadable("entry \(entry.index): \(error)"))
            }
        }
        state.skip(to: entry.index)
        return nil
    }

    @inline(__always)
    mutating func apply(_ command: Command, of entry: Entry, now: ClockTime) -> [Effect] {
        pendingProposals.applied(command)
        let effects: [Effect] = state.apply(command, at: entry.index, in: processID)
        if case .accounts = command { clock.sawBatch(of: entry.term, in: state, now: now) }
        return effects
    }

    /// Follows the log to its new format. A snapshot spares the next process the entries of the earlier one.
    mutating func switched() {
        raft.holdsSnapshotState = state.awaitsSwitch
        if RangeID.all.contains(where: { state.epoch(of: $0) > 0 }) { images.wantSnapshot() }
    }

    /// Lets the owner clear away what has expired. That is the only change of the state that no entry makes.
    mutating func sweep(by owner: inout Owner, now: ClockTime) { owner.sweep(state: &state, now: now) }

    /// Makes this replica differ from the others, for the tests of comparisons.
    mutating func falsify(_ change: (inout ReplicatedState) -> Void) { change(&state) }

    // MARK: Snapshots

    /// Replaces the state with the leader's. Returns whether the snapshot could be read.
    mutating func adopt(_ snapshot: Snapshot, into outputs: inout Outputs, now: ClockTime) -> Bool {
        do { state = try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) } catch {
            outputs.events.append(.unreadable("the leader's snapshot at entry \(snapshot.index): \(error)"))
            return false
        }
        adopted(snapshot, now: now)
        return true
    }

    private mutating func adopted(_ snapshot: Snapshot, now: ClockTime) {
        images.restart(from: snapshot, state: state)
        clock.saw(state, now: now)
        raft.holdsSnapshotState = state.awaitsSwitch
    }

    /// Keeps a copy of the state as it is now, to compare it with those of the other nodes.
    mutating func keepForComparison() { if !state.awaitsSwitch { images.compare(state.image()) } }

    mutating func renewFolder(at index: LogIndex) { images.wantRenewal(at: index) }

    /// Hands the driver the next copy of the state to encode, if one is due.
    mutating func encodeIfDue(isDraining: Bool, into outputs: inout Outputs) {
        images.beginIfDue(of: state, in: raft, isDraining: isDraining, into: &outputs)
    }

    /// Compacts the log, or reports the state's digest.
    mutating func encoded(_ image: EncodedImage, into outputs: inout Outputs) {
        let purpose: StateImages.Purpose? = images.endEncoding()
        guard purpose == .snapshot || purpose == .renewal else {
            return outputs.events.append(.digested(StateDigest(entry: image.index, checksum: image.checksum)))
        }
        // Expected: a newer snapshot may have come from the leader.
        guard let snapshot = raft.compact(through: image.index, state: image.bytes, checksum: image.checksum) else {
            return
        }
        images.compacted(toBytes: image.bytes.count)
        outputs.snapshot = snapshot
        outputs.renewsFolder = purpose == .renewal
        outputs.events.append(.compacted(snapshot.index, bytes: snapshot.data.count))
    }
}

extension PersistedState {
    /// Whether the disk has no log yet.
    var isBlank: Bool { snapshot == nil && entries.isEmpty }
}

extension Command {
    /// Whether it is a small part of the steady load, and other nodes lose nothing if they hear of it a tick later.
    fileprivate var isRoutine: Bool {
        switch self {
        case .covers(let covers, _): covers.reduce(0) { $0 + $1.bounds.count } < GroupCommit.largeBatch
        // A lone caller may look at the key through another node next.
        case .accounts(let batch):
            (2..<GroupCommit.largeBatch).contains(batch.operations.count)
                && !batch.operations.contains { if case .change = $0 { true } else { false } }
        default: false
        }
    }
}
