import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime

/// Checks that the cluster is useful again once the faults are over.
///
/// It must have one leader and one owner for each range. Every key must get grants if an ideal bucket would give some.
/// The limits must be used well, and equal holders must get equal shares. A limiter that refuses everything fails here.
package struct Liveness {
    /// After this long without faults, every range must be served.
    package static let recovery: Int64 = 3_000_000_000
    /// How long utilisation and fairness are measured after that.
    package static let measured: Int64 = 6_000_000_000

    private var problems: [(time: Int64, what: String)] = []

    /// Runs the healed cluster and judges it. The `loads` continue by themselves.
    package static func judge(
        _ cluster: SimulatedCluster, _ workload: Workload, isPromised: Bool = true
    ) -> [Invariant.Violation] {
        var liveness = Liveness()
        // The rest of a slow write counts as a fault, and so does the rest of a pause.
        let disks = cluster.nodes.map { $0.disk.busyUntil }.max() ?? 0
        let pauses = cluster.living.map { cluster.nodes[$0].pausedUntil }.max() ?? 0
        cluster.run(until: max(cluster.time, min(disks, cluster.time + recovery), pauses))
        let healed = cluster.time
        let recovery = recovery + timeToCatchUp(cluster) + takeoverPause(cluster) + timeToReturn(cluster)
        if !cluster.run(atMost: recovery, until: { $0.leader != nil && $0.isServedOnce }) {
            liveness.problems.append(
                (
                    cluster.time,
                    "\(recovery / 1_000_000) ms after healing: leader \(cluster.leader.map { "\($0 + 1)" } ?? "none"), "
                        + "ranges served \(cluster.servedCounts)"
                ))
        }
        let debts = workload.loads.filter(\.isOverDemand).map { Liveness.timeToPay($0, cluster) }
        cluster.run(until: healed + recovery + (debts.max() ?? 0))
        if crawls(cluster), cluster.marks[.memberLeft] > 0 { _ = cluster.run(atMost: slowReturn, until: isWhole) }
        let start = cluster.time
        let due = liveness.lag(cluster)
        cluster.run(for: measured)
        liveness.judgeFollowers(cluster, due)
        // Clocks beyond their bound may cost any number of tokens.
        guard isPromised else { return liveness.violations }
        for load in workload.loads where load.isOverDemand { liveness.judge(load, cluster, from: start) }
        for load in workload.loads where load.keys == 1 { liveness.judgeGrants(load, cluster, workload, since: healed) }
        return liveness.violations
    }

    /// How long the node furthest behind needs to catch up if entries are sent and synced one at a time. If the
    /// majority needs this node, nothing is committed until then.
    private static func timeToCatchUp(_ cluster: SimulatedCluster) -> Int64 {
        guard cluster.options.conditions.tinyBatches else { return 0 }
        let last = cluster.living.map { cluster.nodes[$0].process!.runtime.lastIndex }
        guard let highest = last.max(), let lowest = last.min() else { return 0 }
        return Int64(highest - lowest) * (cluster.options.timeToSync.upperBound + 2 * cluster.options.delay.upperBound)
    }

    /// How long a node that was removed just before healing needs to leave, to join again, and to get its share of the
    /// ranges.
    private static func timeToReturn(_ cluster: SimulatedCluster) -> Int64 {
        cluster.marks[.memberLeft] > 0 ? 4_000_000_000 : 0
    }

    /// How long the same may take if the log crawls. Each release is an entry, and the new disk copies all entries.
    private static let slowReturn: Int64 = 60_000_000_000

    /// Whether all nodes are members, and the living ones are close behind the leader.
    private static func isWhole(_ cluster: SimulatedCluster) -> Bool {
        guard let leader = cluster.leader else { return false }
        let commit = cluster.nodes[leader].process!.runtime.commitIndex
        return cluster.living.allSatisfy { cluster.nodes[$0].process!.runtime.appliedIndex + 4 >= commit }
            && cluster.view(leader).members.all.count == cluster.nodes.count
    }

    /// How long a bucket waits after its range has changed hands, beyond what every profile allows for. The margin
    /// between tenures is 24 s if clocks drift by 2 % and a lost owner may go on for ten minutes.
    private static func takeoverPause(_ cluster: SimulatedCluster) -> Int64 {
        let margin = cluster.parameters.margin
        return margin > recovery / 3 ? margin : 0
    }

    /// How long a key may need to drain what it has used above its burst under earlier versions of its rule.
    private static func timeToPay(_ load: Workload.Load, _ cluster: SimulatedCluster) -> Int64 {
        guard let ledger = cluster.knownLedger(rule: load.rule, key: load.key(0)) else { return 0 }
        // A crash takes a bucket up to a second past the point where it is empty.
        let earlier = cluster.books.versions(of: ledger).filter { $0.terms != ledger.terms }
        let most = earlier.reduce(0) { max($0, $1.terms.worth(of: $1.terms.tolerance + 1_000_000_000)) }
        let time = most / ledger.terms.worth(of: 1) - Double(ledger.terms.tolerance)
        return Int64(min(max(0, time), 1e18))
    }

    /// The last entry that each living node has applied, and the last one that it should apply.
    private func lag(_ cluster: SimulatedCluster) -> [Int: (applied: UInt64, commit: UInt64)] {
        guard let leader = cluster.leader else { return [:] }
        let commit = cluster.nodes[leader].process!.runtime.commitIndex
        return cluster.living.reduce(into: [:]) {
            $0[$1] = (cluster.nodes[$1].process!.runtime.appliedIndex, commit)
        }
    }

    /// No node is left behind: after healing, every living node follows its leader, and a node that lacked entries has
    /// received some.
    private mutating func judgeFollowers(
        _ cluster: SimulatedCluster, _ due: [Int: (applied: UInt64, commit: UInt64)]
    ) {
        guard let leader = cluster.leader else { return }
        let term = cluster.nodes[leader].process!.runtime.term
        for node in cluster.living {
            let runtime = cluster.nodes[node].process!
            if runtime.runtime.term != term || runtime.runtime.leader == nil {
                problems.append(
                    (
                        cluster.time,
                        "node \(node + 1) does not follow the leader of term \(term): it is in term \(runtime.runtime.term)"
                    ))
            } else if let due = due[node], due.applied < due.commit, runtime.runtime.appliedIndex == due.applied {
                problems.append(
                    (
                        cluster.time,
                        "node \(node + 1) has applied nothing after entry \(due.applied), \(due.commit) is committed"
                    ))
            }
        }
    }

    private var violations: [Invariant.Violation] {
        problems.map { Invariant.Violation(time: $0.time, invariant: "Liveness", what: $0.what) }
    }

    /// The fraction of the limit that must be used: 0.95. Drifting clocks, slow disks, commands of two bounds, and
    /// a table of allowances that is smaller than the number of keys lower it. A small budget for keys does not.
    private static func minimumUse(_ cluster: SimulatedCluster) -> Double {
        let options = cluster.options
        let clocks = 2 * Double(cluster.parameters.rho) / 1e9
        let disk = crawls(cluster) ? 0.25 : isSlow(cluster) ? 0.05 : 0
        let commands = options.conditions.boundsPerCommand < 100 ? 0.1 : 0
        let isSmall = options.conditions.tableCapacity < cluster.bucketsAsked
        return 0.95 - clocks - disk - commands - (isSmall ? 0.15 : 0)
    }

    private static func isSlow(_ cluster: SimulatedCluster) -> Bool {
        cluster.options.timeToSync.upperBound > 5_000_000
    }

    private static func crawls(_ cluster: SimulatedCluster) -> Bool { cluster.options.conditions.crawls }

    /// The terms in force. The reserve for critical requests may have changed since a key's ledger began.
    private static func terms(of load: Workload.Load, _ cluster: SimulatedCluster) -> BucketTerms? {
        cluster.living.lazy.compactMap { cluster.bucket($0, rule: load.rule, key: load.key(0))?.terms }.first
    }

    /// Checks that the limit is used, and that nodes with equal demand get equal shares.
    private mutating func judge(_ load: Workload.Load, _ cluster: SimulatedCluster, from: Int64) {
        guard let ledger = cluster.knownLedger(rule: load.rule, key: load.key(0)) else {
            problems.append((cluster.time, "no node accepted a request for '\(load.rule)'"))
            return
        }
        let terms = Liveness.terms(of: load, cluster) ?? ledger.terms
        let room = terms.room(for: load.criticalPercent ?? 0 > 0 ? .critical : .normal)
        let used = ledger.comparison(from: from, room: room)
        // Of two tokens, one is closed to a holder that is ahead. It waits for a full bucket, which stores no more.
        let minimum = Liveness.minimumUse(cluster) - (room == 2 * ledger.terms.emissionInterval ? 0.05 : 0)
        // Demand is random, and with nodes lost for good it may be below the limit. Expect no more than an ideal bucket
        // would have granted.
        let ideal = min(ledger.terms.tokensPerNanoseconds(Liveness.measured), Double(used.ideal))
        let granted = used.granted
        if Double(granted) < minimum * ideal - 2 {
            problems.append((cluster.time, "'\(load.rule)' granted \(granted) of \(Int64(ideal)) tokens after healing"))
        }
        // Shares are not equal if a node also asks for clients, or if a holder without room for its allowances has to
        // ask for every request.
        guard load.onlyNode == nil, cluster.clients.isEmpty,
            cluster.options.conditions.tableCapacity >= cluster.bucketsAsked,
            !Liveness.crawls(cluster)
        else { return }
        let parts = cluster.living.map { ledger.granted(node: $0, from: from) }
        let mean = Double(parts.reduce(0, +)) / Double(parts.count)
        if mean >= 100, parts.contains(where: { abs(Double($0) - mean) > 0.1 * mean + 10 }) {
            problems.append((cluster.time, "'\(load.rule)' was divided unequally among equal holders: \(parts)"))
        }
    }

    /// Checks that a key has been granted tokens since healing, if its bucket has refilled in that time.
    private mutating func judgeGrants(
        _ load: Workload.Load, _ cluster: SimulatedCluster, _ workload: Workload, since healed: Int64
    ) {
        guard let terms = workload.rules.first(where: { $0.name == load.rule }), load.perSecond * 9 >= 10,
            let ledger = cluster.knownLedger(rule: load.rule, key: load.key(0))
        else { return }
        // The token itself takes time to refill. The span that the log covered may be lost, but it ends soon after the
        // point where the bucket is empty, except with exact rules.
        let reserved = ledger.terms.isExact ? ledger.terms.tolerance / 25 : 0
        let debt = Liveness.timeToPay(load, cluster)
        let due = (Amount(ledger.terms.emissionInterval) * load.maximumCost + reserved + debt + 2_000_000_000).value
        guard due < Liveness.recovery + Liveness.measured, terms.tokens > 0,
            (Liveness.terms(of: load, cluster) ?? ledger.terms).time(of: load.minimumCost, for: .normal) != nil
        else { return }
        if ledger.firstGrant(after: healed) == nil {
            problems.append((cluster.time, "no grant for '\(load.rule)' since healing"))
            problems.append((cluster.time, cluster.describe(rule: load.rule, key: load.key(0))))
        }
    }
}

extension BucketTerms {
    /// How many tokens a bucket regains in `ns` nanoseconds.
    fileprivate func tokensPerNanoseconds(_ ns: Int64) -> Double { Double(ns) / Double(emissionInterval) }
}
