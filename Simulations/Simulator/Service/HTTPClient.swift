import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots

/// The client for Python or JavaScript, with its default settings.
///
/// It repeats a call at other nodes under the same id, and undoes a call that it has given up. Unlike the real
/// clients, it joins no calls into batches, and has no limit on the calls in flight.
final class HTTPClient: ServiceClient {
    /// For how long a call is repeated, beyond its wait. All times are in nanoseconds.
    static let timeout: Int64 = 10_000_000_000
    /// For how long a node may be silent, beyond the call's wait.
    static let attemptTimeout: Int64 = 2_000_000_000
    /// The bounds of the pause between two rounds.
    static let firstPause: Int64 = 50_000_000
    static let longestPause: Int64 = 1_000_000_000
    /// The most undos, commits and charges that are under way at a time.
    private static let maximumDeliveries: Int = 1_024

    private unowned let cluster: SimulatedCluster
    private let nodes: KnownNodes
    /// The ids of answered calls, which go along with the next request.
    private var released: [IdempotencyKey] = []
    private var backlog: ArraySlice<(call: ClientCall, then: (ClientCall.Answer) -> Void)> = []
    private var deliveries: Int = 0

    init(_ cluster: SimulatedCluster, home: Int?) { (self.cluster, nodes) = (cluster, KnownNodes(cluster, home: home)) }

    var isRunning: Bool { true }

    var isIdle: Bool { deliveries == 0 }

    func after(_ delay: Int64, _ body: @escaping () -> Void) { cluster.after(delay) { _ in body() } }

    func ask(_ call: ClientCall, then: @escaping (Verdict<ClientCall.Answer>?) -> Void) {
        send(call) { [self] verdict, isInDoubt in
            let decision: Decision? = verdict?.answer.decision
            // A node that is cut off has a reservation of its own, so nobody would end the one in the log.
            let stands: Bool = decision?.isAllowed == true && !(decision?.isIsolated == true && call.insistsOnID)
            if isInDoubt, !stands {
                var undo: ClientCall = call
                undo.isUndo = true
                deliver(undo) { _ in }
            } else if stands, !isInDoubt, !call.insistsOnID, verdict?.answer.isRemembered == true {
                released.append(call.id)
            }
            then(verdict)
        }
    }

    func deliver(_ call: ClientCall, then: @escaping (ClientCall.Answer) -> Void) {
        backlog.append((call, then))
        deliverNext()
    }

    func ask(
        slot request: @escaping (_ wait: Int64) -> SlotRequest, wait: Int64, within timeout: Int64,
        then: @escaping (Verdict<SlotAnswer>?) -> Void
    ) {
        let handler: Failover<SlotAnswer>.Handler = { [unowned cluster] caller, wait, reply in
            let made: SlotRequest = request(wait)
            cluster.submit(made, by: caller) { answer in
                reply(answer.verdict(on: made).map { .verdict($0, isIsolated: false) } ?? .undecided)
            }
        }
        Failover(cluster, nodes, needsLog: false, wait: wait, timeout: timeout, handler: handler) { verdict, _ in
            then(verdict)
        }
        .beginRound()
    }

    private func deliverNext() {
        guard deliveries < HTTPClient.maximumDeliveries, let (call, then) = backlog.popFirst() else { return }
        deliveries += 1
        send(call) { [self] verdict, _ in
            if let verdict { then(verdict.answer) } else { backlog.append((call, then)) }
            after(verdict == nil ? HTTPClient.longestPause : 0) { [self] in
                deliveries -= 1
                deliverNext()
            }
        }
    }

    private func send(_ call: ClientCall, done: @escaping (Verdict<ClientCall.Answer>?, _ isInDoubt: Bool) -> Void) {
        // A short delay fits into an attempt. For a longer one, the node tells the client to wait.
        let delay: Int64 = call.longestDelay > HTTPClient.attemptTimeout / 2 ? call.longestDelay : 0
        let handler: Failover<ClientCall.Answer>.Handler = { [self] caller, wait, reply in
            if !released.isEmpty {
                cluster.nodes[caller.node!].process!.runtime.release(released.takeAll(), now: cluster.clock(of: caller))
            }
            call.submit(by: caller, within: delay > 0 ? wait : nil, cluster) { [self] in
                answer($0, at: caller, reply)
            }
        }
        Failover(
            cluster, nodes, needsLog: call.needsLog, wait: delay, timeout: HTTPClient.timeout, handler: handler,
            done: done
        ).beginRound()
    }

    /// Answers as the HTTP front end does, once the call's turn has come.
    private func answer(
        _ answer: ClientCall.Answer, at caller: SimulatedCluster.Caller,
        _ reply: @escaping (Failover<ClientCall.Answer>.Reply) -> Void
    ) {
        let decision: Decision = answer.decision
        guard decision.outcome != .unavailable else {
            return reply(
                decision.cause == .overloaded ? .overloaded : decision.cause?.isShortage == true ? .full : .undecided)
        }
        let verdict: Failover<ClientCall.Answer>.Reply = .verdict(answer, isIsolated: decision.isIsolated)
        guard answer.turn > 0 else { return reply(verdict) }
        cluster.after(answer.turn, at: caller) { cluster in
            reply(cluster.nodes[caller.node!].process!.hasGivenUp(decision) ? .undecided : verdict)
        }
    }
}
