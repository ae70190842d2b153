import LimiterCore
import Simulator

/// Makes the requests of a recording at the nodes and times at which they were made.
final class ReplayDriver {
    /// How long the last requests may wait for their decisions, in nanoseconds.
    static let timeout: Int64 = 20_000_000_000
    /// How long buckets are charged before the first request: a second, and 50 µs for each key.
    private var preparation: Int64 { 1_000_000_000 + 50_000 * Int64(recording.keys.count) }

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
    private var next = 0
    private var start: Int64 = 0

    init(_ replay: Replay, _ told: @escaping (Int) -> Void) {
        self.replay = replay
        self.told = told
        recording = replay.recording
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
        guard let key = key(request.key, at: node, cluster) else { return nil }
        guard request.isCharge else {
            return cluster.request(
                node, key, cost: request.cost, wait: Rule.maximumDelay,
                priority: request.isCritical ? .critical : .normal)
        }
        if request.cost > 0 { cluster.charge(node: node, key, cost: request.cost) }
        outcomes[next] = .allowed
        return nil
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
        return next == recording.requests.count && waiting.isEmpty
    }

    private func readDecisions(_ cluster: SimulatedCluster) {
        for (number, decision) in cluster.takeDecisions() {
            guard let request = waiting.removeValue(forKey: number) else { continue }
            outcomes[request] =
                switch decision.outcome {
                case .allowed: decision.isShadowed ? .shadowed : decision.isIsolated ? .admittedAlone : .allowed
                case .limited: .refused
                case .unavailable: .unanswered
                }
        }
    }

    // MARK: What was spent before

    /// Charges the buckets so that each has its recorded tokens when its first request comes.
    ///
    /// The tokens that a bucket regains before then are charged too, as a debt. So all buckets can be charged in
    /// advance.
    func spendWhatWasSpent(_ cluster: SimulatedCluster) {
        let (begin, start) = (cluster.time, cluster.time + preparation)
        var first: [Int64?] = Array(repeating: nil, count: recording.keys.count)
        for request in recording.requests where first[request.key] == nil { first[request.key] = request.at }
        for (number, key) in recording.keys.enumerated() {
            guard let at = first[number], let node = cluster.living.first,
                let known = self.key(number, at: node, cluster),
                case let spent = known.terms.time(spent: key), spent > 0
            else { continue }
            // The last charges take a moment.
            let soon = begin + 900_000_000 + 50_000 * Int64(number)
            let (charge, tokens) = known.terms.charge(spent, at: start + at, from: soon, since: begin)
            guard tokens > 0 else { continue }
            cluster.after(charge - begin) { $0.charge(node: node, known, cost: tokens) }
        }
        cluster.run(until: start)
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
