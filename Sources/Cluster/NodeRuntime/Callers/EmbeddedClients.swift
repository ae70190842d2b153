import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners

/// What a node does for the clients that services embed: it lends to them, takes their operations on accounts to the
/// log, and decides the calls that they pass to it.
struct EmbeddedClients: ~Copyable {
    /// What a node knows of one client's operations on accounts.
    struct Operations {
        /// Operations with lower numbers are copies.
        fileprivate var nextNumber: UInt64 = 0
        fileprivate var pending: Int = 0
        fileprivate(set) var answers: [NumberedAnswer] = []
    }

    private(set) var lender = Lender()
    private(set) var operations: [ClientID: Operations] = [:]
    /// The clients that have answers about operations to send.
    private var answered: [ClientID] = []
    /// The calls that the holder is deciding, by the node's numbers for them.
    private var openCalls: [UInt64: (client: ClientID, number: UInt64, call: NamedCall)] = [:]
    /// The number of open calls of each client that is still connected.
    private var callCounts: [ClientID: Int] = [:]
    private var lastCall: UInt64 = 0

    /// The maximum number of a client's operations that wait for the log.
    static let maximumOperations: Int = 8_192
    /// The maximum number of open calls of one client.
    private static let maximumCalls: Int = 8_192

    mutating func disconnected(_ client: ClientID) {
        lender.disconnected(client)
        operations[client] = nil
        callCounts[client] = nil
    }

    // MARK: Loans

    mutating func receive(
        _ report: Report, from client: ClientID, holder: inout Holder, state: borrowing ReplicatedState,
        store: some AllowanceStore, into outputs: inout Outputs, now: ClockTime
    ) {
        let blocked: Set<BucketID> = state.blockedBuckets(in: report, at: holder)
        let answer: Answer? = lender.receive(
            report, from: client, holder: &holder, store: store, applied: state.applied, blocked: blocked, now: now)
        if let answer { outputs.clientMessages.append((client, .answer(answer))) }
    }

    /// Takes the holder's decision about requests from a report.
    mutating func decidedReported(
        _ decided: Holder.Decided, by holder: inout Holder, into outputs: inout Outputs, now: ClockTime
    ) {
        if let turn = holder.takeTurn(named: decided.decision.turnNumber),
            let message = lender.message(turn, of: decided)
        {
            outputs.clientMessages.append(message)
        }
        lender.decided(decided, now: now)
    }

    /// Sends the verdicts that have come since the last call, and hands out what was traced.
    mutating func sendVerdicts(into outputs: inout Outputs) {
        for (client, message) in lender.takePending() { outputs.clientMessages.append((client, message)) }
        swap(&outputs.clientAdmissions, &lender.admissions)
        swap(&outputs.passedOn, &lender.passedOn)
    }

    mutating func tick() { lender.tick() }

    mutating func traceAdmissions() { lender.isTracing = true }

    // MARK: Operations on accounts

    /// Notes that a client has sent so many records, numbered from `first`. Returns false if they are copies.
    mutating func received(records count: Int, first: UInt64, from client: ClientID) -> Bool {
        guard first >= operations[client, default: Operations()].nextNumber else { return false }
        operations[client, default: Operations()].nextNumber = first + UInt64(count)
        return true
    }

    /// Counts the records of a received operation, until they have their answers. Returns whether it may wait for the
    /// log.
    mutating func expectAnswers(_ count: Int, for client: ClientID) -> Bool {
        defer { operations[client]!.pending += count }
        return operations[client]!.pending < EmbeddedClients.maximumOperations
    }

    /// Whether a client that has sent operations is gone.
    func hasLeft(_ client: ClientID) -> Bool { operations[client] == nil }

    /// Keeps an answer for ``sendAnswers(into:)``.
    mutating func add(_ answer: AccountAnswer, to number: UInt64, of client: ClientID) {
        // Expected: the client may have disconnected.
        guard let at = operations.index(forKey: client) else { return }
        operations.values[at].pending -= 1
        if operations.values[at].answers.isEmpty { answered.append(client) }
        operations.values[at].answers.append(NumberedAnswer(number: number, answer: answer))
    }

    /// Sends the answers that have come since the last call.
    mutating func sendAnswers(into outputs: inout Outputs) {
        for client in answered.takeAll() {
            let answers: [NumberedAnswer] = operations[client]?.answers.takeAll() ?? []
            // The answer about a sliding quota can have kilobytes.
            let size: Int = answers.contains { $0.answer.particulars != nil } ? 16 : AccountOperation.maximumPerBatch
            for start in stride(from: 0, to: answers.count, by: size) {
                let part: [NumberedAnswer] = Array(answers[start...].prefix(size))
                outputs.clientMessages.append((client, .accountAnswers(part)))
            }
        }
    }

    // MARK: Calls

    /// Takes a call. Returns the request for the holder; nil if the client has its reply already.
    mutating func receive(
        _ call: NamedCall, number: UInt64, from client: ClientID, directory: RuleDirectory?, incarnation: UInt64,
        into outputs: inout Outputs
    ) -> PendingRequest? {
        guard let directory, var request = call.request(in: directory, caller: incarnation ^ client.rawValue) else {
            outputs.clientMessages.append((client, .callReply(number: number, .declined)))
            return nil
        }
        guard callCounts[client, default: 0] < EmbeddedClients.maximumCalls else {
            let reply: CallReply = .answered(.unavailable(.overloaded, limit: request.bucket.burst), JointAnswer())
            outputs.clientMessages.append((client, .callReply(number: number, reply)))
            return nil
        }
        lastCall += 1
        request.number = lastCall
        openCalls[request.number] = (client, number, call)
        callCounts.add(1, to: client)
        return request
    }

    /// Replies to a call. If its client is gone, it returns the reservation that the node has to cancel.
    mutating func decidedCall(
        _ decided: Holder.Decided, by holder: inout Holder, accounts: borrowing AccountTable,
        store: some AllowanceStore, into outputs: inout Outputs, now: ClockTime
    ) -> UInt64? {
        let turn: GivenUpTurn? = holder.takeTurn(named: decided.decision.turnNumber)
        // Expected: nobody waits for such a cancellation.
        guard let (client, number, call) = openCalls.removeValue(forKey: decided.number) else { return nil }
        guard callCounts[client] != nil else {
            if let turn { holder.giveUp(turn, store: store, now: now) }
            guard case .reserve(let id, _, _) = call.kind, call.idempotencyKey == nil, decided.decision.isAllowed else {
                return nil
            }
            return id
        }
        callCounts.add(-1, to: client)
        if let turn { outputs.clientMessages.append((client, .turn(name: number, turn))) }
        var joint: JointAnswer = decided.joint ?? JointAnswer()
        // A client does not wait for the answer to a commit, so it must know beforehand.
        if let id = joint.reservation, !accounts.holds.contains(id) { joint.end = .notOpen }
        outputs.clientMessages.append((client, .callReply(number: number, .answered(decided.decision, joint))))
        return nil
    }
}
