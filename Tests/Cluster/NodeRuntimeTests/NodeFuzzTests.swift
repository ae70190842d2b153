import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import MillraceSimulator
import MillraceSlots
import Raft
import TestSupport
import Testing

/// Whole nodes that also get changed copies of the messages of their own cluster, while an owner dies and comes back.
@Suite struct NodeFuzzTests {
    /// Who sends the changed messages.
    enum Liar: CaseIterable {
        /// Embedded clients. No node may trap, and all must still serve their callers.
        case clients
        /// Clients and nodes. Nodes believe each other, so here no node may trap, but the cluster may stop working.
        case nodes
    }

    /// A cluster, and the lies that it is told.
    private final class Fuzzer {
        let cluster: SimulatedCluster
        private let liar: Liar
        private var random: SplitMix64
        private(set) var taken = 0

        init(seed: UInt64, _ liar: Liar) throws {
            self.liar = liar
            random = SplitMix64(seed: seed)
            let rules = try [
                Rule(name: "r", limit: limit(100, burst: 20), onLimit: .delay(second)),
                Rule(name: "slots", limit: .unlimited).limiting(to: Concurrency(slots: 2, lease: second)),
            ]
            cluster = NodeRuntimeTests.cluster(seed: seed, rules)
            cluster.toleratesRefusals = true
            cluster.eavesdropper = { [unowned self] _, message, sender, target in
                if case .coordination(.report(let report)) = message {
                    for _ in 0..<3 { lie(report, to: target) }
                }
                if liar == .nodes, random.chance(percent: 10) { lie(message, from: sender, to: target) }
            }
        }

        /// Requests at all nodes for `time`, with usual and extreme limits.
        func run(for time: Int64) throws {
            let limits = try [
                limit(5, per: 365 * 86_400 * second, burst: 5), limit(1, per: Limit.maximumTolerance, burst: 1),
                limit(1 << 50, per: millisecond, burst: .max), limit(10, burst: 10),
            ]
            let end = cluster.time + time
            while cluster.time < end {
                for node in cluster.living {
                    let key = "k\(random.below(4))"
                    cluster.request(node, rule: "r", key: key, wait: random.pick([0, second]))
                    if let bucket = cluster.bucket(node, limit: random.pick(limits), key: key) {
                        cluster.request(node, bucket, key: key, cost: random.pick([0, 1, 5, .max]))
                    }
                }
                settle(at: random.pick(cluster.living), limit: random.pick(limits))
                lieAboutSlots(to: random.pick(cluster.living))
                cluster.run(for: 25 * millisecond)
            }
        }

        /// A caller reserves tokens, charges a bucket or gives tokens back, so that there are such reports to change.
        private func settle(at node: Int, limit: Limit) {
            let key = "k\(random.below(4))"
            if random.chance(oneIn: 2) {
                let use = SimulatedCluster.Use.reserve(actual: random.pick([0, 1, .max]), after: 50 * millisecond)
                return cluster.gather(node: node, [("r", key, 3)], use)
            }
            let known = random.pick([
                cluster.known(node, rule: "r", key: key), cluster.known(node, limit: limit, key: key),
            ])
            if let known { cluster.charge(node: node, known, cost: random.pick([1, 50, .max, -1, .min])) }
        }

        /// An embedded client asks about a slot that may be somebody else's, or leaves without waiting for answers.
        private func lieAboutSlots(to target: Int) {
            let client = ClientID(1_000_000 + random.next(below: 4))
            if random.chance(oneIn: 10) { return tell(target) { runtime, _ in runtime.clientDisconnected(client) } }
            var bytes = ClientCodec.encode(.slotRequest(number: random.number(), random.slotRequest()))
            if random.chance(oneIn: 2) { random.change(&bytes) }
            guard let message = try? ClientCodec.decode(bytes[...]) else { return }
            tell(target) { runtime, now in try runtime.receive(message, from: client, now: now) }
        }

        /// Sends a changed report in the name of an embedded client.
        private func lie(_ report: Report, to target: Int) {
            var report = report
            report.conversation &+= random.next(below: 3)
            for i in report.items.indices {
                report.items[i].predecessors = []
                report.items[i].weight = min(report.items[i].weight, Report.maximumClientWeight)
                name(&report.items[i], at: target)
            }
            var bytes = ClientCodec.encode(.report(report))
            random.change(&bytes)
            guard let changed = try? ClientCodec.decode(bytes[...]) else { return }
            let client = ClientID(1_000_000 + random.next(below: 4))
            tell(target) { runtime, now in try runtime.receive(changed, from: client, now: now) }
        }

        /// A node serves only buckets that match their names. This one becomes the rule's, or a caller's own.
        private func name(_ item: inout ReportItem, at node: Int) {
            let key = Array("k1".utf8)
            item.name = ItemName(rule: [], version: 0, key: key)
            if let bucket = cluster.bucket(node, rule: "r", key: "k1"), bucket.terms == item.terms {
                item.name = ItemName(rule: Array("r".utf8), version: bucket.ruleVersion, key: key)
                (item.range, item.id) = (bucket.range, bucket.id)
            } else if let directory = cluster.nodes[node].process?.directory {
                (item.range, item.id) = directory.bucket(terms: item.terms, key: key)
            }
        }

        /// Sends a changed copy of a node's message.
        private func lie(_ message: PeerMessage, from sender: Int, to target: Int) {
            var bytes = PeerCodec.encode(message)
            random.change(&bytes)
            guard let changed = try? PeerCodec.decode(bytes[...]) else { return }
            let peer = NodeID(UInt32(sender + 1))
            tell(target) { runtime, now in try runtime.receive(changed, from: peer, now: now) }
        }

        private func tell(_ node: Int, _ event: @escaping (inout NodeRuntime<TableStore>, ClockTime) throws -> Void) {
            cluster.after(100_000) { [unowned self] cluster in
                guard cluster.nodes[node].process != nil else { return }
                cluster.act(node) { runtime, now in if (try? event(&runtime, now)) != nil { self.taken += 1 } }
            }
        }
    }

    @Test("Nodes survive changed messages through a failover", arguments: Liar.allCases)
    func changedMessages(liar: Liar) throws {
        var taken = 0
        for seed in FuzzRun("clusters with lying \(liar)", usually: 6) {
            let fuzzer = try Fuzzer(seed: UInt64(seed), liar)
            defer { withExtendedLifetime(fuzzer) {} }
            let cluster = fuzzer.cluster
            try fuzzer.run(for: 200 * millisecond)
            cluster.crash(seed % 3, restartingAfter: 900 * millisecond)
            try fuzzer.run(for: 1_200 * millisecond)
            taken += fuzzer.taken
            guard liar == .clients else { continue }
            cluster.eavesdropper = nil
            #expect(cluster.run(atMost: 5 * second) { $0.isServedOnce }, "seed \(seed)")
            for node in cluster.living {
                let decision = cluster.decide(node, rule: "r", key: "new \(node)")
                #expect(decision?.isAllowed == true, "seed \(seed): node \(node + 1) does not serve a new key")
            }
        }
        #expect(taken > FuzzRun.share(of: 450), "too few of the changed messages pass the checks")
    }
}
