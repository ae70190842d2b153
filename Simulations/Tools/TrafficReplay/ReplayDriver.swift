import MillraceHolders
import MillraceLimiterCore
import MillraceRunReports
import MillraceSimulator

/// Makes the requests of a recording at the nodes and times at which they were made.
final class ReplayDriver {
    /// How long the last requests may wait for their decisions, in nanoseconds.
    static let timeout: Int64 = 20_000_000_000
    /// How long buckets are charged before the first request: a second, and 50 µs for each key.
    var preparation: Int64 { 1_000_000_000 + 50_000 * Int64(recording.keys.count) }

    private let recording: Recording
    private let replay: Replay
    private let told: (Int) -> Void
    /// Maps the number of a recorded node to the index of the simulated one.
    private let places: [Int: Int]
    private(set) var outcomes: [Recording.Outcome]
    /// Requests whose decisions have not been read, by the cluster's number.
    private var waiting: [UInt64: Int] = [:]
    /// The keys that were looked up, by node and key.
    private var known: [[SimulatedCluster.KnownKey?]]
    /// The rules with quotas, plans or lock-outs, and how many of their requests wait.
    private let withAccounts: [String: (rule: Rule, policy: AccountPolicy)]
    private var waitingForAccounts: Int = 0
    private var next = 0
    /// The cluster's time at the start of the recording.
    private(set) var start: Int64 = 0
    var otherUsage: [OtherUsage.Name: OtherUsage] = [:]

    init(_ replay: Replay, _ told: @escaping (Int) -> Void) {
        self.replay = replay
        self.told = told
        recording = replay.recording
        withAccounts = Dictionary(replay.rules.filter(\.hasAccounts).map { ($0.name, ($0, AccountPolicy($0))) }) {
            first, _ in first
        }
        // Nodes may have left and joined during the recording.
        let nodes = Set(recording.requests.map(\.node)).sorted()
        places = Dictionary(uniqueKeysWithValues: nodes.enumerated().map { ($1, $0 % replay.recording.nodes) })
        outcomes = Array(repeating: .unanswered, count: recording.requests.count)
        known = Array(
            repeating: Array(repeating: nil, count: recording.keys.count), count: recording.nodes)
    }

    // MARK: Requests

    /// Starts replaying the recorded requests.
    func start(_ cluster: SimulatedCluster) {
        start = cluster.time
        cluster.after(recording.requests[0].at) { self.ask($0) }
    }

    private func ask(_ cluster: SimulatedCluster) {
        while next < recording.requests.count, start + recording.requests[next].at <= cluster.time {
            let request = recording.requests[next]
            if let number = make(request, at: places[request.node]!, cluster) { waiting[number] = next }
            next += 1
            if next % 4_096 == 0 {
                readDecisions(cluster)
                told(next)
            }
        }
        guard next < recording.requests.count else { return told(next) }
        cluster.after(start + recording.requests[next].at - cluster.time) { self.ask($0) }
    }

    /// Makes a request, and returns the cluster's number for it. It is nil if nobody decides the request.
    private func make(_ request: Recording.Request, at node: Int, _ cluster: SimulatedCluster) -> UInt64? {
        if request.isCharge {
            otherUsage[name(ofKey: request.key), default: OtherUsage()].charges.append((cluster.time, request.cost))
        }
        if let limits = ruleWithAccounts(ofKey: request.key) {
            make(request, under: limits, at: node, cluster)
            return nil
        }
        guard let key = key(request.key, at: node, cluster) else {
            let name: OtherUsage.Name = name(ofKey: request.key)
            if !request.isCharge { cluster.see(rule: name.rule, key: name.key, cost: request.cost, of: nil) }
            return nil
        }
        guard request.isCharge else {
            return cluster.request(
                node, key, cost: request.cost, wait: Rule.maximumDelay,
                priority: request.isCritical ? .critical : .normal)
        }
        if request.cost > 0 { cluster.charge(node: node, key, cost: request.cost) }
        outcomes[next] = .allowed
        return nil
    }

    private func name(ofKey number: Int) -> OtherUsage.Name {
        let rule: String? = recording.keys[number].rule.map { recording.rules[$0].name }
        return OtherUsage.Name(rule: rule ?? SeenRequest.callersLimit, key: replay.names[key: number])
    }

    private func ruleWithAccounts(ofKey number: Int) -> (rule: Rule, policy: AccountPolicy)? {
        recording.keys[number].rule.flatMap { withAccounts[recording.rules[$0].name] }
    }

    private func make(
        _ request: Recording.Request, under limits: (rule: Rule, policy: AccountPolicy), at node: Int,
        _ cluster: SimulatedCluster
    ) {
        let (key, index) = (replay.names[key: request.key], next)
        // A request that nobody has decided does not show its plan.
        let plan: String? =
            request.plan ?? (request.outcome == .unanswered ? recording.keys[request.key].account.plan : nil)
        guard !request.isCharge else {
            guard let bucket = cluster.bucket(node, rule: limits.rule.name, key: key, plan: plan) else { return }
            if request.cost > 0 { cluster.charge(node, request.cost, to: bucket, key: key) }
            outcomes[index] = .allowed
            return
        }
        let priority: Priority = request.isCritical ? .critical : .normal
        let isAsked: Bool = cluster.ask(
            node, for: request.cost, under: limits, key: key, plan: plan, priority: priority
        ) {
            self.waitingForAccounts -= 1
            self.outcomes[index] = Recording.Outcome($0)
        }
        if isAsked { waitingForAccounts += 1 }
    }

    /// A key under the rules that a node has; nil if the node is down.
    private func key(_ number: Int, at node: Int, _ cluster: SimulatedCluster) -> SimulatedCluster.KnownKey? {
        if let found = known[node][number], found.isValid(at: node, cluster) { return found }
        let key = recording.keys[number]
        let name = replay.names[key: number]
        let found =
            if let rule = key.rule {
                cluster.known(node, rule: recording.rules[rule].name, key: name)
            } else {
                cluster.known(node, limit: key.limit, key: name)
            }
        known[node][number] = found
        return found
    }

    /// Whether all requests have been decided.
    func isSettled(_ cluster: SimulatedCluster) -> Bool {
        readDecisions(cluster)
        return next == recording.requests.count && waiting.isEmpty && waitingForAccounts == 0
    }

    private func readDecisions(_ cluster: SimulatedCluster) {
        for (number, decision) in cluster.takeDecisions() {
            guard let request = waiting.removeValue(forKey: number) else { continue }
            outcomes[request] = Recording.Outcome(decision)
        }
    }

    // MARK: What was spent before

    /// Charges the buckets so that each has its recorded tokens when its first request comes.
    ///
    /// The tokens that a bucket regains before then are charged too, as a debt. So all buckets can be charged in
    /// advance.
    func spendWhatWasSpent(_ cluster: SimulatedCluster) {
        let (begin, start) = (cluster.time, cluster.time + preparation)
        let first: [Int64?] = recording.firstTimes
        for (number, key) in recording.keys.enumerated() {
            guard let at = first[number], let node = cluster.living.first,
                let rate = rate(ofKey: number, at: node, cluster),
                case let spent = rate.terms.time(spent: key), spent > 0
            else { continue }
            // The last charges take a moment.
            let soon = begin + 900_000_000 + 50_000 * Int64(number)
            let (charge, tokens) = rate.terms.charge(spent, at: start + at, from: soon, since: begin)
            guard tokens > 0 else { continue }
            otherUsage[name(ofKey: number), default: OtherUsage()].ofRate = (charge, tokens)
            cluster.after(charge - begin) { rate.charge($0, tokens) }
        }
        cluster.run(until: start)
    }

    /// The terms of a key's bucket, and how to charge it without its quotas.
    private func rate(ofKey number: Int, at node: Int, _ cluster: SimulatedCluster) -> (
        terms: BucketTerms, charge: (SimulatedCluster, Int64) -> Void
    )? {
        guard let rule = ruleWithAccounts(ofKey: number)?.rule else {
            guard let known = key(number, at: node, cluster) else { return nil }
            return (known.terms, { $0.charge(node: node, known, cost: $1) })
        }
        let key: String = replay.names[key: number]
        let plan: PlanID = recording.keys[number].account.plan.map { PlanID(name: $0) } ?? .none
        guard let account = cluster.bucket(node, rule: rule.name, key: key),
            let rate = cluster.nodes[node].process?.directory?.rate(of: account, key: Array(key.utf8), plan: plan)
        else { return nil }
        return (rate.terms, { $0.charge(node, $1, to: rate, key: key) })
    }
}

extension Recording.Outcome {
    fileprivate init(_ decision: Decision) {
        self =
            switch decision.outcome {
            case .allowed: decision.isShadowed ? .shadowed : decision.isIsolated ? .admittedAlone : .allowed
            case .limited: .refused
            case .unavailable: .unanswered
            }
    }
}

extension BucketTerms {
    /// How much of this bucket's virtual time a key had used before its first request, in nanoseconds.
    ///
    /// Under another limit it has used as many tokens as under the old one, as when a rule changes.
    fileprivate func time(spent key: Recording.Key) -> Int64 {
        let tokens = Double(key.limit.burst) - key.tokens
        let time = tokens / Double(unit) * Double(emissionInterval)
        let isSame = BucketTerms(key.limit).emissionInterval == emissionInterval && key.limit.tolerance == tolerance
        return Int64(max(0, min(time, Double(isSame ? maximumDebt : tolerance))))
    }

    /// When to charge a full bucket, and for how many tokens, so that it is `spent` behind at the time `due`.
    ///
    /// Only whole tokens can be charged. So the time makes up for the fraction: it is `soon`, or up to a token earlier,
    /// but not before `earliest`.
    fileprivate func charge(
        _ spent: Int64, at due: Int64, from soon: Int64, since earliest: Int64
    ) -> (time: Int64, tokens: Int64) {
        let behind = spent + due - soon
        let tokens = (behind + emissionInterval - 1) / emissionInterval
        let time = soon - (tokens * emissionInterval - behind)
        guard time < earliest else { return (time, self.tokens(inUnits: tokens)) }
        // A token takes seconds to refill, so the error is at most half a token.
        return (soon, self.tokens(inUnits: (behind + emissionInterval / 2) / emissionInterval))
    }

    private func tokens(inUnits count: Int64) -> Int64 {
        let (tokens, isTooMany) = count.multipliedReportingOverflow(by: unit)
        return isTooMany ? .max : tokens
    }
}
