import MillraceClusterState
package import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import MillraceSlots
import Raft

/// An embedded client in a ``SimulatedCluster``.
///
/// It has the library's own ``ClientRuntime``, a clock, and a connection. The connection keeps messages in order and
/// breaks when one of its ends dies.
package final class SimulatedClient {
    /// The state that is lost when the process dies.
    package final class Process {
        package var runtime: ClientRuntime<TableStore>
        package let store: TableStore
        package var directory: RuleDirectory?
        fileprivate var connection: Connection?
        fileprivate var asked: [UInt64: Asked] = [:]
        var slotCache = SlotCache()
        var slotReplies: [UInt64: SlotReply] = [:]

        init(runtime: consuming ClientRuntime<TableStore>, store: TableStore) {
            self.runtime = runtime
            self.store = store
        }
    }

    /// What a caller does with the answer to its request about a slot.
    typealias SlotReply = (SimulatedCluster, Process, SlotAnswer) -> Void

    fileprivate struct Asked {
        var question: SimulatedCluster.Question
        var key: String
        var seen: Int?
    }

    fileprivate struct Connection {
        var id: ClientID
        var node: Int
        /// The process at the other end.
        var incarnation: UInt64
        /// The last arrival in each direction. Later messages never arrive earlier.
        var lastArrivalUp: Int64
        var lastArrivalDown: Int64
    }

    package let index: Int
    package let weight: UInt32
    /// The maximum number of keys with an allowance.
    fileprivate let capacity: Int
    package fileprivate(set) var process: Process?
    var clock: SimulatedClock
    /// The end of the current pause. Until then, the process gets no events, but its clock keeps running.
    package fileprivate(set) var pausedUntil: Int64 = 0
    fileprivate var starts: UInt64 = 0
    package fileprivate(set) var messagesSent = 0
    package fileprivate(set) var decidedLocally = 0
    package fileprivate(set) var forwarded = 0

    init(index: Int, weight: UInt32, capacity: Int, clock: SimulatedClock) {
        self.capacity = capacity
        self.index = index
        self.weight = weight
        self.clock = clock
    }

    /// The node that it is connected to.
    package var node: Int? { process?.connection?.node }
    package var unsettled: Int { process?.asked.count ?? 0 }
}

extension SimulatedCluster {
    // MARK: Starting and stopping

    /// Starts a client with a clock of its own; it connects to any node that is up. Returns its number.
    @discardableResult
    package func addClient(weight: UInt32 = 1, capacity: Int = 256) -> Int {
        let i = clients.count
        let maximumDrift = options.conditions.drift
        let entity = 1_000 + i
        clients.append(
            SimulatedClient(
                index: i, weight: weight, capacity: capacity,
                clock: SimulatedClock(
                    start: draws.within(0...1_000_000_000_000_000, .clock, entity),
                    drift: draws.within(-maximumDrift...maximumDrift, .clock, entity))))
        startClient(i)
        return i
    }

    /// Starts a new process of a client whose process is dead.
    package func startClient(_ i: Int) {
        precondition(clients[i].process == nil, "client \(i) is up")
        clients[i].starts += 1
        let store = TableStore(capacity: clients[i].capacity)
        var configuration = ClientConfiguration()
        configuration.weight = clients[i].weight
        let runtime = ClientRuntime(configuration, seed: draws.next(.process, 1_000 + i), store: store)
        let process = SimulatedClient.Process(runtime: runtime, store: store)
        clients[i].process = process
        clients[i].pausedUntil = 0
        connect(i, process)
        tickClient(i, process)
    }

    /// Kills the process. Its allowances are lost.
    package func killClient(_ i: Int) {
        if let process = clients[i].process { hangUp(i, process) }
        clients[i].process = nil
        trace.note("client-crash", at: time, [("client", .int(Int64(i)))])
    }

    /// Pauses the process for `duration`. Its clock keeps running.
    package func pauseClient(_ i: Int, for duration: Int64) {
        clients[i].pausedUntil = max(clients[i].pausedUntil, time + duration)
    }

    func onClient(_ i: Int, _ process: SimulatedClient.Process, _ body: @escaping (SimulatedCluster) -> Void) {
        guard clients[i].process === process else { return }
        guard clients[i].pausedUntil <= time else {
            after(clients[i].pausedUntil - time) { $0.onClient(i, process, body) }
            return
        }
        body(self)
    }

    private func tickClient(_ i: Int, _ process: SimulatedClient.Process) {
        after(process.runtime.configuration.tick + draws.within(-500_000...500_000, .tick, 1_000 + i)) { cluster in
            cluster.onClient(i, process) { cluster in
                let now = cluster.clients[i].clock.reading(at: cluster.time)
                process.runtime.tick(now: now)
                cluster.finishClient(i, process)
                if process.runtime.isNodeSilent(now: now) { cluster.disconnect(i, process) }
                cluster.tickClient(i, process)
            }
        }
    }

    // MARK: Connections

    private func connect(_ i: Int, _ process: SimulatedClient.Process, avoiding: Int? = nil) {
        after(draws.within(1_000_000...30_000_000, .delay, 1_000 + i)) { cluster in
            cluster.onClient(i, process) { cluster in
                let node = cluster.draws.below(cluster.nodes.count, .load, 1_000 + i)
                guard node != avoiding else { return cluster.connect(i, process, avoiding: node) }
                guard let there = cluster.nodes[node].process else { return cluster.connect(i, process) }
                let id = ClientID(cluster.nextConnection)
                cluster.nextConnection += 1
                cluster.noteRepeatedQuotaRequests(ofClient: i)
                for asked in process.asked.values { cluster.books.ledgers[asked.question.ledger].repeats += 1 }
                process.connection = SimulatedClient.Connection(
                    id: id, node: node, incarnation: there.incarnation, lastArrivalUp: cluster.time,
                    lastArrivalDown: cluster.time)
                process.runtime.connected(
                    entropy: cluster.draws.next(.process, 1_000 + i))
                let now = cluster.clients[i].clock.reading(at: cluster.time)
                for slot in process.slotCache.takeAll() { process.runtime.giveBack(slot, now: now) }
                cluster.deliver(to: node, of: process, i) { runtime, _ in runtime.clientConnected(id) }
            }
        }
    }

    /// Lets an idle client notice that its node's process has ended. Otherwise it does with its next message.
    package func checkConnection(ofClient i: Int) {
        guard let process = clients[i].process, let connection = process.connection,
            nodes[connection.node].process?.incarnation != connection.incarnation
        else { return }
        disconnect(i, process)
    }

    /// Closes the client's connection, or notes that it was lost.
    private func disconnect(_ i: Int, _ process: SimulatedClient.Process, avoiding: Int? = nil) {
        guard process.connection != nil else { return }
        hangUp(i, process)
        process.connection = nil
        process.runtime.disconnected()
        connect(i, process, avoiding: nodes.count > 1 ? avoiding : nil)
    }

    /// Lets the node notice that the connection is closed.
    private func hangUp(_ i: Int, _ process: SimulatedClient.Process) {
        // That matters only for slots and for loans of the log.
        let borrows: Bool = process.directory?.rules.contains(where: \.isInLog) == true
        guard options.slotRule != nil || options.conditions.hasQuotas || borrows, let connection = process.connection
        else { return }
        deliver(to: connection.node, of: process, i) { runtime, _ in runtime.clientDisconnected(connection.id) }
    }

    /// Delivers something to the client's node, in order, if both ends are still connected by then.
    private func deliver(
        to node: Int, of process: SimulatedClient.Process, _ i: Int,
        _ body: @escaping (inout NodeRuntime<TableStore>, ClockTime) -> Void
    ) {
        guard let connection = process.connection else { return }
        let delay = draws.within(options.delay, .delay, 1_000 + i) + nodes[node].extraDelay
        let arrival = max(time + delay, connection.lastArrivalUp)
        process.connection!.lastArrivalUp = arrival
        after(arrival - time) { $0.arrive(at: node, connection.id, connection.incarnation, i, process, body) }
    }

    private func arrive(
        at node: Int, _ id: ClientID, _ incarnation: UInt64, _ i: Int, _ process: SimulatedClient.Process,
        _ body: @escaping (inout NodeRuntime<TableStore>, ClockTime) -> Void
    ) {
        guard let there = nodes[node].process, there.incarnation == incarnation else {
            // The node's process has died, so its kernel resets the connection.
            return onClient(i, process) { cluster in
                if process.connection?.id == id { cluster.disconnect(i, process) }
            }
        }
        guard nodes[node].pausedUntil <= time else {
            return after(nodes[node].pausedUntil - time) { $0.arrive(at: node, id, incarnation, i, process, body) }
        }
        act(node, body)
    }

    /// Sends a node's messages to its clients.
    func carryOutForClients(of node: Int, _ there: SimulatedNode.Process) {
        for admission in there.outputs.clientAdmissions {
            let bucket = RequestedBucket(id: admission.id, range: RangeID(0), terms: admission.terms)
            book(admission.time, of: bucket.with(admission.priority))
        }
        guard !clients.isEmpty else { return }
        var messages = there.outputs.clientMessages
        if there.outputs.clientRules != nil || !there.outputs.blockedKeys.isEmpty || there.outputs.sendsGoodbye {
            for client in clients {
                guard let connection = client.process?.connection, connection.node == node,
                    connection.incarnation == there.incarnation
                else { continue }
                messages += (there.outputs.clientRules?.makeMessages() ?? []).map { (connection.id, $0) }
                messages += there.outputs.blockedKeys.map { (connection.id, .keyBlocked($0)) }
                if there.outputs.sendsGoodbye { messages.append((connection.id, .goodbye)) }
            }
        }
        for (id, message) in messages {
            for invariant in ofMessages { invariant.said(message, by: node, to: id, self) }
            guard let client = clients.first(where: { $0.process?.connection?.id == id }), let process = client.process
            else { continue }
            let delay = draws.within(options.delay, .delay, 1_000 + client.index) + nodes[node].extraDelay
            let arrival = max(time + delay + nodes[node].stall, process.connection!.lastArrivalDown)
            process.connection!.lastArrivalDown = arrival
            after(arrival - time) { cluster in
                cluster.onClient(client.index, process) { cluster in
                    guard process.connection?.id == id else { return }
                    do throws(ClientViolation) {
                        try process.runtime.receive(message, now: client.clock.reading(at: cluster.time))
                    } catch {
                        cluster.failures.append(
                            "client \(client.index) refused a message of node \(node + 1): \(error)")
                    }
                    cluster.finishClient(client.index, process)
                }
            }
        }
    }

    func finishClient(_ i: Int, _ process: SimulatedClient.Process) {
        let now = clients[i].clock.reading(at: time)
        let outputs = bookSpending(of: process.store) { process.runtime.finish(now: now) }
        if let directory = outputs.directory { process.directory = directory }
        for decided in outputs.decided { answerClient(i, process, decided) }
        for (number, answer) in outputs.keyAnswers { self.answer(change: number, answer) }
        for message in outputs.messages {
            guard let connection = process.connection else { continue }
            clients[i].messagesSent += 1
            if case .report(let report) = message { for invariant in ofMessages { invariant.clientReported(report) } }
            deliver(to: connection.node, of: process, i) { runtime, now in
                // A server checks the client's token first.
                if case .keyRequest(let number, let request) = message {
                    return runtime.receive(request, number: number, from: connection.id, by: .unknown, now: now)
                }
                do throws(PeerViolation) { try runtime.receive(message, from: connection.id, now: now) } catch {
                    self.failures.append("node \(connection.node + 1) refused a message of client \(i): \(error)")
                }
            }
        }
        if carryOutSlots(outputs, of: process, now: now) { finishClient(i, process) }
        if outputs.isToldToGo { disconnect(i, process) }
        if outputs.isNodeCutOff { disconnect(i, process, avoiding: process.connection?.node) }
    }

    // MARK: Requests

    /// Makes a request at a client. The client decides it from its allowances if it can; otherwise its node does.
    /// Returns false if the client is down or has no rules.
    @discardableResult
    package func clientRequest(
        _ i: Int, rule: String, key: String, cost: Int64 = 1, wait: Int64 = 0, priority: Priority = .normal
    ) -> Bool {
        let (name, bytes) = (Array(rule.utf8), Array(key.utf8))
        guard let process = clients[i].process, clients[i].pausedUntil <= time,
            let directory = process.directory,
            let bucket = directory.bucket(rule: name.span.bytes, key: bytes.span.bytes)?.with(priority)
        else { return false }
        let book = books.openPlace(of: bucket, key: key, in: directory)
        let wait = min(wait, bucket.maximumWait)
        books.ledgers[book].offer(cost: cost, wait: wait, at: time)
        let seen = see(rule: rule, key: key, cost: cost, of: bucket)
        let now = clients[i].clock.reading(at: time)
        let question = Question(bucket: bucket, ledger: book, cost: cost, place: nodes.count + i, asked: time)
        if let decision = process.store.decide(bucket, cost: cost, drift: parameters.drift, now: now) {
            clients[i].decidedLocally += 1
            see(decision, about: seen)
            guard decision.isAllowed else {
                books.ledgers[book].refusedLocally()
                return true
            }
            spendLocally(question)
            trace.note(
                admission(of: key), at: time, [("key", .text(key)), ("cost", .int(cost)), ("client", .int(Int64(i)))],
                details: localFields(question))
            return true
        }
        clients[i].forwarded += 1
        nextConnection += 1
        let number = nextConnection
        process.asked[number] = SimulatedClient.Asked(question: question, key: key, seen: seen)
        let pending = Call(taking: cost, from: bucket, key: bytes, within: wait).numbered(number).request
        process.runtime.submit([pending], sink: 0, now: now)
        finishClient(i, process)
        return true
    }

    /// Asks a client's node for permits.
    func submit(_ requests: [PendingRequest], client i: Int) {
        guard let process = clients[i].process else { return }
        process.runtime.submit(requests, sink: 0, now: clients[i].clock.reading(at: time))
        finishClient(i, process)
    }

    private func answerClient(_ i: Int, _ process: SimulatedClient.Process, _ decided: Holder.Decided) {
        guard scriptAnswers == nil else { return scriptAnswers!.take(decided) }
        if answerPlainCaller(decided) || answerGathering(decided) || answerQuota(decided) { return }
        guard let request = process.asked.removeValue(forKey: decided.number) else {
            failures.append("request \(decided.number) of client \(i) was decided twice")
            return
        }
        let question: Question = request.question
        see(decided, about: request.seen, question)
        book(hear(decided.decision, about: question), of: question)
        if decided.decision.isAllowed {
            trace.note(
                admission(of: request.key), at: time, [("cost", .int(question.cost)), ("client", .int(Int64(i)))],
                details: [("key", .text(request.key))] + admissionFields(decided, about: question))
        }
    }

    /// Makes requests at a client until `end`, at random intervals with the given mean.
    package func clientLoad(
        _ i: Int, rule: String, key: String, perSecond: Double, cost: Int64 = 1, until end: Int64
    ) {
        clientLoad(i, perSecond: perSecond, until: end) { $0.clientRequest(i, rule: rule, key: key, cost: cost) }
    }

    /// Calls `ask` until `end`, at random intervals with the given mean. It uses the random stream of client `i`.
    package func clientLoad(
        _ i: Int, perSecond: Double, until end: Int64, _ ask: @escaping (SimulatedCluster) -> Void
    ) {
        again(in: 0...Int64(2e9 / perSecond), entity: 10_000 + i, until: end, ask)
    }
}
