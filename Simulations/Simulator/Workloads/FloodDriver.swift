import MillraceLimiterCore
import MillraceNodeRuntime

/// The callers of a ``Flood``, and those of a quiet rule beside it.
///
/// Each caller of the flood sends a batch to its node, and the next one as soon as that is answered, whatever the
/// answers say. It needs the cluster's ``SimulatedCluster/scriptAnswers``.
final class FloodDriver {
    /// A call that has been answered.
    struct Answered {
        let isQuiet: Bool
        let sent: Int64
        let heard: Int64
        let decision: Decision
    }

    private final class Batch {
        let node: Int
        /// The number of its caller at its node; nil for the quiet rule's.
        let caller: Int?
        let sent: Int64
        var missing: Int

        init(node: Int, caller: Int?, sent: Int64) {
            (self.node, self.caller, self.sent) = (node, caller, sent)
            missing = caller == nil ? 1 : FloodDriver.batchSize
        }
    }

    static let (floodedRule, quietRule): (String, String) = ("flooded", "quiet")
    /// Under a meter. A rate gets a new key with each call.
    static let customers: Int = 50
    static let quota: Int64 = 1_000_000_000
    /// So many batches at each node keep the cluster busy.
    private static let saturatingCallers: Int = 4
    private static let batchSize: Int = 64

    private let kind: Flood.Kind
    private var callersPerNode: Int = 0
    /// For each node, the callers that wait for an answer, and the batches that the node has not read yet.
    private var busy: [Set<Int>]
    private var unread: [[Batch]]
    private var incarnations: [UInt64?]
    private var open: [Int: Batch] = [:]
    private var nextNumber: Int = 0
    private var isStopped: Bool = false
    private(set) var answered: [Answered] = []
    /// The calls of the flood whose node has crashed before it answered.
    private(set) var lostCount: Int = 0

    var openCount: Int { open.count }

    /// An outage would let all calls pass, so one that is mistaken for it shows.
    static func rules(_ kind: Flood.Kind) throws -> [Rule] {
        try [floodedRule, quietRule].map { name in
            let limit = try Limit(tokens: 1_000_000, per: 1_000_000_000, burst: 100_000)
            let rule = try Rule(name: name, limit: limit, onIsolation: .allow)
            guard kind == .meter else { return rule }
            return try rule.with(quotas: [Quota(tokens: quota, per: .duration(86_400_000_000_000))])
        }
    }

    init(_ kind: Flood.Kind, _ cluster: SimulatedCluster) {
        self.kind = kind
        busy = cluster.nodes.map { _ in [] }
        unread = cluster.nodes.map { _ in [] }
        incarnations = cluster.nodes.map { $0.process?.incarnation }
        step(0, cluster)
    }

    /// Sets the number of callers, as a multiple of those that keep the cluster busy.
    func setLoad(times: Int) { callersPerNode = times * FloodDriver.saturatingCallers }

    /// Makes no more calls, but still takes the answers.
    func stop() { (callersPerNode, isStopped) = (0, true) }

    /// Runs every millisecond.
    private func step(_ number: Int, _ cluster: SimulatedCluster) {
        takeAnswers(cluster)
        guard !isStopped || !open.isEmpty || unread.contains(where: { !$0.isEmpty }) else { return }
        for node in cluster.nodes.indices {
            if incarnations[node] != cluster.nodes[node].process?.incarnation { forgetCalls(at: node, cluster) }
            guard cluster.nodes[node].process?.directory != nil else { continue }
            for caller in 0..<callersPerNode where busy[node].insert(caller).inserted {
                send(Batch(node: node, caller: caller, sent: cluster.time), cluster)
            }
            if !isStopped, number % 10 == node { send(Batch(node: node, caller: nil, sent: cluster.time), cluster) }
        }
        cluster.after(1_000_000) { [self] in step(number + 1, $0) }
    }

    private func takeAnswers(_ cluster: SimulatedCluster) {
        let answers: [Int: Call.Answer] = cluster.scriptAnswers!.decided
        cluster.scriptAnswers!.decided = [:]
        for number in answers.keys.sorted() {
            guard let batch = open.removeValue(forKey: number) else {
                cluster.failures.append("call \(number) was answered twice")
                continue
            }
            let decision: Decision = answers[number]!.decision
            answered.append(
                Answered(isQuiet: batch.caller == nil, sent: batch.sent, heard: cluster.time, decision: decision))
            cluster.trace.fold(UInt64(number) << 2 | UInt64(decision.outcome.rawValue))
            batch.missing -= 1
            if batch.missing == 0, let caller = batch.caller { busy[batch.node].remove(caller) }
        }
    }

    private func forgetCalls(at node: Int, _ cluster: SimulatedCluster) {
        lostCount += open.values.count { $0.node == node && $0.caller != nil }
        open = open.filter { $0.value.node != node }
        (busy[node], unread[node], incarnations[node]) = ([], [], cluster.nodes[node].process?.incarnation)
    }

    private func send(_ batch: Batch, _ cluster: SimulatedCluster) {
        unread[batch.node].append(batch)
        if unread[batch.node].count == 1 { read(at: batch.node, cluster) }
    }

    /// Gives a node all its unread batches, as soon as it is free.
    private func read(at i: Int, _ cluster: SimulatedCluster) {
        guard cluster.nodes[i].process?.incarnation == incarnations[i], !unread[i].isEmpty else { return }
        guard cluster.nodes[i].pausedUntil <= cluster.time else {
            return cluster.after(cluster.nodes[i].pausedUntil - cluster.time) { [self] in read(at: i, $0) }
        }
        var calls: [Call] = []
        for batch in unread[i].takeAll() {
            for _ in 0..<batch.missing {
                open[nextNumber + calls.count] = batch
                let rule: String = batch.caller == nil ? FloodDriver.quietRule : FloodDriver.floodedRule
                calls.append(call(nextNumber + calls.count, under: rule, at: i, cluster))
            }
        }
        cluster.begin(calls, from: nextNumber, at: i)
        nextNumber += calls.count
    }

    private func call(_ number: Int, under rule: String, at node: Int, _ cluster: SimulatedCluster) -> Call {
        let key: String = "k\(kind == .meter ? number % FloodDriver.customers : number)"
        let call = Call(taking: 1, from: cluster.bucket(node, rule: rule, key: key)!, key: Array(key.utf8))
        return kind == .meter ? call.idempotent(by: IdempotencyKey("\(number)")?.automatic) : call
    }
}
