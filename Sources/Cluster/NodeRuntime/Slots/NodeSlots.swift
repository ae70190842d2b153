import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import MillraceSlots
import Raft

/// The requests for slots of a node's callers and clients, from their arrival to their answers.
struct NodeSlots: ~Copyable {
    private(set) var batcher: SlotBatcher
    private var clients = SlotClients()
    private var decisions = SlotDecisions()

    init(incarnation: UInt64) { batcher = SlotBatcher(incarnation: incarnation) }

    // MARK: Callers

    /// Takes a request. `spare` is the id under which the node may keep a slot.
    mutating func submit(
        _ request: SlotRequest, number: UInt64, spare: SlotID?, directory: RuleDirectory?, table: borrowing SlotTable,
        now: ClockTime
    ) {
        var request: SlotRequest = request
        if case .take(let id, let rule, let key, let client, let wait) = request, let directory {
            request = .take(id, rule: rule, key: directory.name(of: key, inRule: rule), client: client, wait: wait)
        }
        decisions.asked(request, number: number, directory: directory)
        batcher.submit(request, number: number, spare: spare, directory: directory, table: table, now: now)
    }

    /// Takes a client's request, unless the client has too many.
    mutating func receive(
        _ request: SlotRequest, number: UInt64, from client: ClientID, directory: RuleDirectory?,
        table: borrowing SlotTable, into outputs: inout Outputs, now: ClockTime
    ) {
        guard let own = clients.add(request, number, of: client) else {
            return outputs.clientMessages.append((client, .slotAnswer(number: number, .unavailable(.overloaded))))
        }
        submit(request, number: own, spare: nil, directory: directory, table: table, now: now)
    }

    mutating func withdraw(_ slot: SlotID) { batcher.withdraw(slot) }

    /// The client's callers no longer wait for slots.
    mutating func disconnected(_ client: ClientID) {
        for slot in clients.disconnected(client) { batcher.withdraw(slot) }
    }

    /// Sends the answers that have come since the last call, and counts them as decisions of their rules.
    mutating func answer(
        from table: borrowing SlotTable, counts: inout DecisionCounts, store: some AllowanceStore,
        into outputs: inout Outputs, now: ClockTime
    ) {
        for (number, answer) in batcher.takeAnswers() {
            decisions.answered(number, answer, into: &counts, store: store, now: now)
            guard SlotClients.isOfClient(number) else {
                outputs.slotAnswers.append((number, answer))
                continue
            }
            // Expected: the client may have disconnected.
            guard let (client, number, slot) = clients.take(number, answer) else { continue }
            outputs.clientMessages.append((client, .slotAnswer(number: number, answer)))
            // Other callers are already waiting, so the client must not keep the slot for its next caller.
            if case .granted = answer, let pool = table.claim(of: slot)?.pool,
                table.usage(of: pool).waiting > 0
            {
                outputs.clientMessages.append((client, .slotWanted(slot)))
            }
        }
        clients.forgetEnded(table)
        for (client, slot) in clients.takeGranted(of: batcher.takeWanted(), table) {
            outputs.clientMessages.append((client, .slotWanted(slot)))
        }
    }

    /// The keys whose slots have been asked for recently, in the order of their ids.
    mutating func recentKeys(now: ClockTime) -> [(key: BucketID, value: SlotKeys.Entry)] {
        decisions.recentKeys(now: now)
    }

    /// Nil unless the party has lately asked at this node.
    func name(ofParty id: UInt64) -> String? { decisions.parties[id] }

    // MARK: The log

    /// Proposes the batches that are due. Returns whether there were any.
    mutating func propose(to replica: inout Replica, now: ClockTime) -> Bool {
        let batches: [(number: UInt64, operations: [SlotOperation])] = batcher.flush(now: now)
        // A batch that finds no leader is lost. The batcher repeats it later.
        for (number, operations) in batches { _ = replica.propose(.slots(operations, replica.request(number))) }
        return !batches.isEmpty
    }

    /// Handles what the entry at `index` has done to slots. `request` names the batch of any process.
    mutating func applied(
        _ events: [SlotEvent], by request: RequestID?, at index: LogIndex, in replica: borrowing Replica, now: ClockTime
    ) {
        let isOwn: Bool = request?.incarnation == replica.configuration.incarnation
        batcher.applied(events, batch: isOwn ? request?.number : nil, at: index, table: replica.state.slots, now: now)
    }

    /// Continues with a table that came from a snapshot.
    mutating func restored(_ table: borrowing SlotTable, now: ClockTime) { batcher.restored(table, now: now) }

    /// The new rules may allow fewer slots, so the spares go back.
    mutating func rulesChanged(drift: DriftBound) {
        batcher.drift = drift
        batcher.giveBackSpares()
    }

    // MARK: The node

    mutating func tick(table: borrowing SlotTable, now: ClockTime) { batcher.tick(table: table, now: now) }

    /// Does the leader's work of one tick.
    mutating func lead(by assigner: Assigner, table: borrowing SlotTable, now: ClockTime) {
        if table.count > 0 { batcher.lead(processes: assigner.processes, table: table, now: now) }
    }

    mutating func leaderChanged() { batcher.leaderChanged() }

    mutating func distrustClock(now: ClockTime) { batcher.distrustClock(now: now) }

    /// The node is about to stop.
    mutating func drain() { batcher.giveBackSpares() }
}
