import MillraceAccounts
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// The calls that embedded clients have passed to this node, while its holder decides them.
struct ClientCalls {
    fileprivate var open: [UInt64: (client: ClientID, number: UInt64, call: NamedCall)] = [:]
    /// The number of open calls of each client that is still connected.
    fileprivate var counts: [ClientID: Int] = [:]
    fileprivate var lastNumber: UInt64 = 0

    /// The maximum number of open calls of one client.
    static let maximumPerClient: Int = 8_192

    mutating func disconnected(_ client: ClientID) { counts[client] = nil }
}

extension NodeRuntime {
    mutating func receive(_ call: NamedCall, number: UInt64, from client: ClientID, now: ClockTime) {
        guard let directory,
            var request = call.request(in: directory, caller: configuration.incarnation ^ client.rawValue)
        else { return outputs.clientMessages.append((client, .callReply(number: number, .declined))) }
        guard clientCalls.counts[client, default: 0] < ClientCalls.maximumPerClient else {
            let reply: CallReply = .answered(.unavailable(.overloaded, limit: request.bucket.burst), JointAnswer())
            return outputs.clientMessages.append((client, .callReply(number: number, reply)))
        }
        clientCalls.lastNumber += 1
        request.number = clientCalls.lastNumber
        clientCalls.open[request.number] = (client, number, call)
        clientCalls.counts.add(1, to: client)
        submit(request, key: nil, sink: Holder.callSink, now: now)
    }

    mutating func answerClientCall(_ decided: Holder.Decided, now: ClockTime) {
        let turn: GivenUpTurn? = holder.takeTurn(named: decided.decision.turnNumber)
        // Expected: nobody waits for the cancellation below.
        guard let (client, number, call) = clientCalls.open.removeValue(forKey: decided.number) else { return }
        guard clientCalls.counts[client] != nil else {
            if let turn { holder.giveUp(turn, store: store, now: now) }
            guard case .reserve(let id, _, _) = call.kind, call.idempotencyKey == nil, decided.decision.isAllowed else {
                return
            }
            return submit(Call(ending: id, actual: 0).request, key: nil, sink: Holder.callSink, now: now)
        }
        clientCalls.counts.add(-1, to: client)
        if let turn { outputs.clientMessages.append((client, .turn(name: number, turn))) }
        var joint: JointAnswer = decided.joint ?? JointAnswer()
        // A client does not wait for the answer to a commit, so it must know beforehand.
        if let id = joint.reservation, !state.accounts.holds.contains(id) { joint.end = .notOpen }
        outputs.clientMessages.append((client, .callReply(number: number, .answered(decided.decision, joint))))
    }
}
