import MillraceAccounts
import MillraceClusterState
import MillraceDescriptors
import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
import MillraceSlots
public import Raft

// The work that follows from a batch of events.

extension NodeRuntime {
    /// Whether ``finish(now:)`` would begin by applying about a dozen calls or more. That takes longer than a second
    /// write to each peer.
    public var hasMuchToApply: Bool { raft.bytesToApply >= 512 }

    /// Takes the log's writes and messages that are due, ahead of ``finish(now:)``. If the driver carries them out now,
    /// the disk and the other nodes work while this node applies entries (see `GroupCommit`).
    public mutating func takeWorkOfLog() -> (writes: [Write], messages: [Outgoing]) {
        let (messages, write): ([Message], Write?) = raft.takeOutgoing()
        output(messages, write)
        idling.end(at: ticks)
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
        let isTick = tickDue
        tickDue = false
        if isTick {
            formIfPossible()
            forgetFormerMembers()
            followOutages(now: now)
            if isDraining { holder.stopBorrowing(store: store, now: now) }
            holder.tick(store: store, now: now)
            owner.sweep(state: &state, now: now)
            lender.tick()
            slotBatcher.tick(table: state.slots, now: now)
            expireKeyRequests(now: now)
            expireChanges()
            confirmDue(now: now)
        }
        // Each step may cause work for the others: an answer to ourselves settles requests, and a commit applies
        // covers. Usually it takes two or three rounds. The limit only keeps a bug from hanging the node.
        for round in 0..<64 {
            var didSomething = advanceRaft(now: now)
            didSomething = giveUpTurns(now: now) || didSomething
            // The leader works in the first round, so that its proposals leave with this batch and not at the next
            // tick.
            if round == 0, isTick { didSomething = lead(now: now) || didSomething }
            didSomething = proposeAccounts(now: now, isTick: isTick && round == 0) || didSomething
            didSomething = exchangeReports(now: now) || didSomething
            didSomething = flushOwner(now: now, isTick: isTick && round == 0) || didSomething
            didSomething = proposeSlots(now: now) || didSomething
            didSomething = passOnDecisions(now: now) || didSomething
            if !didSomething { break }
        }
        noteChanges()
        if isTick {
            noteProgress()
            encodeIfDue()
        }
        answerAccountClients()
        holder.tellWatchers(on: store)
        answerSlotRequests(now: now)
        for (client, message) in lender.takePending() { outputs.clientMessages.append((client, message)) }
        swap(&outputs.clientAdmissions, &lender.admissions)
        swap(&outputs.passedOn, &lender.passedOn)
        swap(&outputs.admissions, &owner.admissions)
        swap(&outputs.lentAllowances, &owner.lentAllowances)
        swap(&outputs.returnedTo, &owner.returnedTo)
        swap(&outputs.resets, &owner.resets)
        vitals = NodeVitals(
            role: raft.role, term: raft.term, commitIndex: raft.commitIndex, lastIndex: raft.lastIndex,
            served: owner.served)
        // A node that is about to stop must not be slow to hand its ranges over. A follower stops resting before an
        // election, because resting nodes wake up together and would often split the vote.
        let mayRest = lastLeader != nil && !isDraining && !raft.missesHeartbeats
        outputs.ticksAtOnce = idling.note(isIdle: mayRest && outputs.hasOnlyHeartbeats, at: ticks)
        swap(&result, &outputs)
    }

    /// Returns whether a decision has led to further work.
    private mutating func passOnDecisions(now: ClockTime) -> Bool {
        var hasWork = false
        var all: [Holder.Decided] = holder.takeDecided()
        defer { holder.reuse(&all) }
        if outputs.decided.isEmpty, all.indices.allSatisfy({ all[$0].sink >= 0 }) {
            swap(&outputs.decided, &all)
            return holder.hasAccountWork
        }
        for decided in all {
            switch decided.sink {
            case Holder.clientSink:
                if let turn = holder.takeTurn(named: decided.decision.turnNumber),
                    let message = lender.message(turn, of: decided)
                {
                    outputs.clientMessages.append(message)
                }
                lender.decided(decided, now: now)
            case Holder.callSink: answerClientCall(decided, now: now)
            case Holder.operatorSink:
                continueKeyRequest(after: decided, now: now)
                hasWork = true
            default: outputs.decided.append(decided)
            }
        }
        return hasWork || holder.hasAccountWork
    }

    private mutating func advanceRaft(now: ClockTime) -> Bool {
        var didSomething = false
        // `takeReady()` checks this too, but even a nil `Ready` is expensive to return.
        while raft.hasReady, let ready = raft.takeReady() {
            didSomething = true
            output(ready.messages, ready.write)
            if let snapshot = ready.snapshot { adopt(snapshot, now: now) }
            for entry in ready.committed { apply(entry, now: now) }
            for read in ready.reads { complete(reads.removeValue(forKey: read)!, .applied(state.applied)) }
            for read in ready.expiredReads {
                complete(reads.removeValue(forKey: read)!, .notProposed("no leader has answered in time: try again"))
            }
        }
        return didSomething
    }

    private mutating func output(_ messages: [Message], _ write: Write?) {
        for message in messages { outputs.messages.append(Outgoing(.raft(message), to: message.to)) }
        guard let write else { return }
        if !write.messagesAfterSync.isEmpty { held.append((write.number, write.messagesAfterSync)) }
        lastWrite = write.number
        outputs.writes.append(write)
    }

    mutating func apply(_ entry: Entry, now: ClockTime) {
        guard entry.kind == .command else {
            state.skip(to: entry.index)
            return
        }
        images.applied(bytes: entry.payload.count)
        let command: Command
        do { command = try Command(decoding: entry.payload) } catch {
            // A newer version has committed this entry. Without it, this replica will differ from the others.
            outputs.events.append(.unreadable("entry \(entry.index): \(error)"))
            state.skip(to: entry.index)
            return
        }
        pendingProposals.applied(command)
        if case .outage(_, _, let isCertain, let request) = command { noteOutage(of: request, isCertain: isCertain) }
        let effects = state.apply(command, at: entry.index, in: owner.processID)
        if case .accounts(let batch) = command { noteBatch(batch, term: entry.term, now: now) }
        owner.applied(effects, state: state, now: now)
        holder.applied(effects, state: state, now: now)
        for effect in effects {
            switch effect {
            case .formed:
                outputs.events.append(.formed(cluster: state.genesis!.cluster))
                renewDirectory()
            case .rulesChanged:
                outputs.events.append(.rulesChanged(count: state.rules.count, index: entry.index))
                renewDirectory()
            case .moved(let rules): moved(rules)
            case .plansEnded(let changes), .erasedFromTrials(let changes):
                for change in changes { changed(by: change, now: now) }
            case .membersChanged:
                outputs.events.append(.membersChanged(state.members.all))
                updatePeers()
            case .upgraded(let format):
                switched()
                outputs.events.append(.upgraded(format))
            case .done(let request, _) where request.number == ComparisonSchedule.requestNumber:
                comparisons.applied(at: ticks)
                if !state.awaitsSwitch { images.compare(state.image()) }
            case .done(let request, let refusal) where request.incarnation == configuration.incarnation:
                proposeAnnounced(by: request.number)
                guard changes.contains(where: { $0.number == request.number }) else { continue }
                changes.removeAll { $0.number == request.number }
                if let refusal {
                    complete(request.number, .refused(refusal))
                } else {
                    confirm(request.number, at: entry.index, now: now)
                }
            case .slots(let events, let request):
                let isOwn = request?.incarnation == configuration.incarnation
                slotBatcher.applied(
                    events, batch: isOwn ? request?.number : nil, at: entry.index, table: state.slots, now: now)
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
    mutating func adopted(now: ClockTime) {
        owner.restored(state: state, now: now)
        holder.restored(state: state, now: now)
        slotBatcher.restored(state.slots, now: now)
        refillWatch.saw(state.accounts.clock.refill, drift: state.parameters.drift, now: now)
        raft.holdsSnapshotState = state.awaitsSwitch
        updatePeers()
        renewDirectory()
        for (caller, outcome) in accountBatcher.restored(state.accounts) { deliver(outcome, to: caller, now: now) }
    }

    /// Serves in the log's new format. A snapshot spares the next process the entries of the earlier one.
    private mutating func switched() {
        raft.holdsSnapshotState = state.awaitsSwitch
        if RangeID.all.contains(where: { state.epoch(of: $0) > 0 }) { images.wantSnapshot() }
        renewDirectory()
    }

    mutating func renewDirectory() {
        guard let genesis = servedGenesis else { return }
        let new = RuleDirectory(
            rules: state.housedRules, hash: KeyedHash(secret: (genesis.secretHigh, genesis.secretLow)),
            drift: genesis.parameters.drift, index: DomainIndex(state.domains))
        slotBatcher.drift = genesis.parameters.drift
        slotBatcher.giveBackSpares()
        holder.decisions.follow(DecisionCounts.Renumbering(from: holder.directory, to: new))
        holder.directory = new
        owner.follow(new)
        shareBudget()
        outputs.directory = new
        // To all clients that are connected. The driver knows them.
        sendRules(to: nil)
    }

    mutating func sendRules(to clients: [ClientID]?) {
        guard let genesis = servedGenesis else { return }
        let processID = NodeProcessID(node: configuration.node, incarnation: configuration.incarnation)
        let parts = ClientRules.parts(of: state.housedRules, genesis: genesis, version: state.applied, node: processID)
        if let clients {
            for client in clients { outputs.clientMessages += parts.map { (client, .rules($0)) } }
        } else {
            outputs.clientRules = parts
        }
    }

    /// Sends the reports that are due. Reports to this node itself take the same path without the network.
    private mutating func exchangeReports(now: ClockTime) -> Bool {
        let due = holder.reportsDue(store: store, now: now)
        for (target, asked) in due {
            let report = withoutBlockedLoans(asked)
            guard target == configuration.node else {
                send(.report(report), to: target)
                continue
            }
            if let answer = owner.receive(report, from: target, state: state, now: now) {
                holder.receive(answer, store: store, now: now)
            }
        }
        return due.contains { $0.to == configuration.node }
    }

    private mutating func flushOwner(now: ClockTime, isTick: Bool) -> Bool {
        let (messages, proposals) = owner.flush(state: state, now: now, isTick: isTick)
        for (target, message) in messages {
            if target == configuration.node, case .verdicts(let conversation, let batch) = message {
                holder.receive(verdicts: batch, conversation: conversation, store: store, now: now)
            } else {
                send(message, to: target)
            }
        }
        // A proposal that finds no leader is lost. The owner repeats it later.
        for command in proposals { _ = propose(command) }
        return !proposals.isEmpty || messages.contains { $0.to == configuration.node }
    }

    private mutating func answerSlotRequests(now: ClockTime) {
        for (number, answer) in slotBatcher.takeAnswers() {
            slotDecisions.answered(number, answer, into: &holder.decisions, now: now)
            guard SlotClients.isOfClient(number) else {
                outputs.slotAnswers.append((number, answer))
                continue
            }
            // Expected: the client may have disconnected.
            guard let (client, number, slot) = slotClients.take(number, answer) else { continue }
            outputs.clientMessages.append((client, .slotAnswer(number: number, answer)))
            // Other callers are already waiting, so the client must not keep the slot for its next caller.
            if case .granted = answer, let pool = state.slots.claim(of: slot)?.pool,
                state.slots.usage(of: pool).waiting > 0
            {
                outputs.clientMessages.append((client, .slotWanted(slot)))
            }
        }
        slotClients.forgetEnded(state.slots)
        for (client, slot) in slotClients.takeGranted(of: slotBatcher.takeWanted(), state.slots) {
            outputs.clientMessages.append((client, .slotWanted(slot)))
        }
    }

    private mutating func proposeSlots(now: ClockTime) -> Bool {
        let batches = slotBatcher.flush(now: now)
        // A batch that finds no leader is lost. The batcher repeats it later.
        for (number, operations) in batches {
            _ = propose(.slots(operations, RequestID(incarnation: configuration.incarnation, number: number)))
        }
        return !batches.isEmpty
    }

    mutating func propose(_ command: Command) -> ProposalOutcome {
        // Before the switch, a node is starting. Its parts repeat what they propose, as they do without a leader.
        guard command.firstFormat <= state.format else { return .refused(.noLeader) }
        if let index = pendingIndex(of: command) { return .appended(index: index, term: raft.term) }
        let outcome = raft.propose(command.encoded(as: state.format))
        if case .appended = outcome { appended(command, by: configuration.node) }
        return outcome
    }

    /// Notes the entry that this leader has just appended.
    mutating func appended(_ command: Command, by proposer: NodeID) {
        pendingProposals.appended(command, at: raft.lastIndex, in: raft.term)
        if command.isRoutine { raft.batchLastEntry(of: proposer) }
    }

    /// The entry that a proposal repeats, if this node leads and has not applied that entry yet.
    func pendingIndex(of command: Command) -> LogIndex? {
        raft.role == .leader ? pendingProposals.index(of: command, in: raft.term) : nil
    }

    mutating func send(_ message: CoordinationMessage, to peer: NodeID) {
        outputs.messages.append(Outgoing(.coordination(message), to: peer))
    }

    mutating func complete(_ number: UInt64, _ result: Completion.Result) {
        outputs.completions.append(Completion(number: number, result: result))
    }

    /// Says that a change is in force. It may allow fewer slots, and a node that has not heard of it yet may still hand
    /// out its spares. So while slots are taken, the answer waits until all spares have expired.
    private mutating func confirm(_ number: UInt64, at index: LogIndex, now: ClockTime) {
        guard state.slots.count > 0 else { return complete(number, .applied(index)) }
        confirmations.append((number, index, due: now + slotBatcher.drift.longest(SlotCache.time)))
    }

    private mutating func confirmDue(now: ClockTime) {
        for change in confirmations where change.due <= now { complete(change.number, .applied(change.index)) }
        confirmations.removeAll { $0.due <= now }
    }

    private mutating func expireChanges() {
        for change in changes where change.deadline <= ticks { complete(change.number, .unknown) }
        changes.removeAll { $0.deadline <= ticks }
    }

    private mutating func noteChanges() {
        if raft.role != lastRole {
            lastRole = raft.role
            outputs.events.append(.roleChanged(raft.role, term: raft.term))
        }
        if raft.leader != lastLeader || (raft.term != lastTerm && raft.leader != nil) {
            lastLeader = raft.leader
            leaderChangedAt = ticks
            if raft.leader != nil {
                owner.leaderChanged()
                slotBatcher.leaderChanged()
                accountBatcher.repeatBatches()
                updatePeers()
            }
            outputs.events.append(.leaderChanged(raft.leader, term: raft.term))
        }
        lastTerm = raft.term
        let wasRemoved = isRemoved
        isRemoved = raft.removedSince != nil
        if isRemoved, !wasRemoved { outputs.events.append(.removed) }
        let served = owner.served
        if served != lastServed {
            let gained = served & ~lastServed
            let lost = lastServed & ~served
            if gained != 0 {
                outputs.events.append(.tookOver(RangeID.all.filter { gained & (1 << UInt64($0.rawValue)) != 0 }))
            }
            if lost != 0 { outputs.events.append(.lost(RangeID.all.filter { lost & (1 << UInt64($0.rawValue)) != 0 })) }
            lastServed = served
        }
    }

    private mutating func noteProgress() {
        let isIdle = lastDurable == lastWrite && state.applied >= raft.commitIndex
        if isIdle || state.applied != progress.applied || lastDurable != progress.durable {
            progress = (ticks, state.applied, lastDurable)
        }
        // With a slow disk, a leader could still commit entries on the other nodes, but it would base its decisions on
        // stale state.
        if lastDurable < lastWrite, stalledTime > NodeRuntime.maximumStall { raft.stepDown() }
    }

    /// How long this node's replica has had work but made no progress, in nanoseconds.
    var stalledTime: Int64 { Int64(ticks - progress.tick) * configuration.timing.tick }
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
