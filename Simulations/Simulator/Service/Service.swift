import MillraceLimiterCore

/// A user's service: it makes the calls of a scenario's loads through clients, and notes what it sees.
final class Service {
    /// A load, with the rule of each of its parts, and the processes that share its calls.
    private struct Source {
        let load: Workload.Load
        let parts: [(load: Workload.Load, rule: Rule)]
        let clients: [any ServiceClient]
    }

    unowned let cluster: SimulatedCluster
    private(set) var calls: [SeenCall] = []
    /// The number of calls without an end, and of reservations without a commit.
    var unsettled: Int = 0

    private let sources: [Source]
    private let policies: [String: AccountPolicy]
    /// The newest rules that a node was seen to have.
    private var directory: RuleDirectory?
    private var end: Int64 = 0

    /// Starts the clients. The cluster must have been formed.
    init(_ workload: Workload, _ cluster: SimulatedCluster) {
        let rules = Dictionary(cluster.options.rules.map { ($0.name, $0) }) { first, _ in first }
        self.cluster = cluster
        policies = rules.mapValues { AccountPolicy($0) }
        sources = workload.loadsWithTrials(under: cluster.options.rules).map { load in
            let embedded: [any ServiceClient]? = load.service?.embedded.map { processes in
                (0..<processes.count).map { _ in EmbeddedClient(cluster, weight: processes.weight) }
            }
            return Source(
                load: load, parts: load.parts.map { ($0, rules[$0.rule]!) },
                clients: embedded ?? [HTTPClient(cluster, home: load.onlyNode)])
        }
    }

    /// Whether all calls have ended, and all that follows from them has reached the cluster.
    var isSettled: Bool { unsettled == 0 && sources.allSatisfy { $0.clients.allSatisfy(\.isIdle) } }

    /// Makes calls at random times until `end`.
    func start(until end: Int64) {
        self.end = end
        for (number, source) in sources.enumerated() {
            if source.load.perSecond > 0 {
                cluster.load(perSecond: source.load.perSecond, until: end) { [self] _ in call(load: number) }
            }
            guard case .bursts(let every, let count) = source.load.pattern else { continue }
            cluster.again(in: every / 2...every * 3 / 2, entity: 2 * sources.count + number, until: end) { [self] _ in
                for _ in 0..<count { call(load: number) }
            }
        }
    }

    private func call(load number: Int) {
        let source: Source = sources[number]
        let client: any ServiceClient = source.clients[cluster.draws.below(source.clients.count, .callers)]
        guard client.isRunning else { return }
        let permits: [ClientCall.Permit] = source.parts.map { part, rule in
            let (key, cost) = part.drawKeyAndCost(number, &cluster.draws)
            return ClientCall.Permit(rule: rule, key: part.key(key), plan: part.plan, cost: cost)
        }
        calls.append(SeenCall(load: number, asked: cluster.time, ended: cluster.time, outcome: .failed, requests: []))
        unsettled += 1
        ServiceJob(
            permits, priority: source.load.drawPriority(number, &cluster.draws), of: source.load,
            number: calls.count - 1, by: client, in: self
        ).goOn()
    }

    // MARK: For its jobs

    func end(call number: Int, as outcome: SeenCall.Outcome) {
        (calls[number].ended, calls[number].outcome) = (cluster.time, outcome)
        unsettled -= 1
        cluster.trace.fold(UInt64(cluster.time) << 2 | UInt64(outcome.rawValue))
    }

    /// How long work that begins now takes. All work ends with the load.
    func time(ofWork work: Int64) -> Int64 { max(0, min(work, end - cluster.time)) }

    func newID() -> IdempotencyKey { IdempotencyKey(automatic: cluster.draws.next(.callers)) }

    /// Notes a call's request for tokens, and returns its index in ``SimulatedCluster/seen``.
    func see(_ permit: ClientCall.Permit, priority: Priority, call number: Int) -> Int {
        directory = cluster.nodes.lazy.compactMap { $0.process?.directory }.first ?? directory
        let request = SeenRequest(
            under: policies[permit.rule.name]!, key: permit.key, plan: permit.plan, cost: permit.cost,
            priority: priority, asked: cluster.time, in: directory)
        return add(request, to: number)
    }

    func see(slotOf permit: ClientCall.Permit, call number: Int) -> Int {
        add(SeenRequest(rule: permit.rule.name, key: permit.key, cost: 1, asked: cluster.time), to: number)
    }

    private func add(_ request: SeenRequest, to number: Int) -> Int {
        calls[number].requests.append(cluster.seen.count)
        cluster.seen.append(request)
        return cluster.seen.count - 1
    }
}
