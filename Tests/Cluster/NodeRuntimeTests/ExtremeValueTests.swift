import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft
import TestSupport
import Testing

@testable import MillraceSimulator

/// Clusters that get valid requests and reports with extreme numbers, while owners die, restart, or are away for
/// minutes. No node may trap, send messages that others refuse, or stop working.
@Suite struct ExtremeValueTests {
    private static let year: Int64 = 365 * 86_400 * second
    private static let numbers: [Int64] = [0, 1, -1, 2, 5, 1 << 31, 1 << 60, .max, .min, year]

    private static func limits() throws -> [Limit] {
        [
            try limit(5, per: year, burst: 5),
            try limit(1, per: Limit.maximumTolerance, burst: 1),
            try limit(1, per: 40 * second, burst: 5),
            try limit(1, per: 3_600 * second, burst: 5),
            try limit(1_000, burst: 1 << 40),
            try limit(1 << 50, per: millisecond, burst: .max),
            try limit(1, per: 1, burst: 1 << 31),
        ]
    }

    /// The random load of one seed.
    private final class Storm {
        let cluster: SimulatedCluster
        let limits: [Limit]
        /// The number of requests with a cost of 0.
        var reads: [UInt64] = []
        private var reports: UInt64 = 0

        init(_ cluster: SimulatedCluster) throws {
            self.cluster = cluster
            limits = try ExtremeValueTests.limits()
        }

        private func pick<Element>(_ elements: [Element]) -> Element {
            elements[cluster.draws.below(elements.count, .tests)]
        }

        func run(for time: Int64, every step: Int64 = 20 * millisecond) {
            let end = cluster.time + time
            while cluster.time < end {
                for node in cluster.living {
                    for _ in 0..<6 { ask(node) }
                    if cluster.draws.chance(permille: 200, .tests) { report(to: node) }
                }
                cluster.run(for: step)
            }
        }

        private func ask(_ node: Int) {
            // The promise holds between changes of a key's limit. Only the reports below mix limits.
            let number = cluster.draws.below(4 * limits.count, .tests)
            let (limit, key) = (limits[number / 4], "own \(number)")
            guard let bucket = cluster.bucket(node, limit: limit, key: key) else { return }
            let cost = pick([0, 1, 1, limit.burst, pick(ExtremeValueTests.numbers)])
            let request = cluster.request(node, bucket, key: key, cost: cost, wait: pick(ExtremeValueTests.numbers))
            if cost == 0, let request { reads.append(request) }
        }

        /// Sends a report of an embedded client with extreme numbers. One bucket may even have two different limits.
        private func report(to node: Int) {
            reports += 1
            let key = "k\(cluster.draws.below(4, .tests))"
            guard let bucket = cluster.bucket(node, limit: pick(limits), key: key),
                let directory = cluster.nodes[node].process?.directory
            else { return }
            var ticket = reports << 20
            let items = (0..<3).map { _ in
                let limit = pick(limits)
                var terms = BucketTerms(
                    emissionInterval: limit.emissionInterval, tolerance: limit.tolerance, unit: limit.unit,
                    isExact: false
                )
                if cluster.draws.chance(permille: 300, .tests) { terms.unit = max(1, pick(ExtremeValueTests.numbers)) }
                let waiting = [0, limit.emissionInterval, limit.tolerance].map { time in
                    ticket += 10
                    var group = WaitingGroup(
                        firstTicket: ticket, count: 9, time: time, maximumWait: pick([0, Rule.maximumDelay]))
                    group.mayRefund = cluster.draws.chance(permille: 300, .tests)
                    group.priority = pick(Priority.allCases)
                    return group
                }
                // Where the identity does not fit the limit, the node refuses to decide.
                let (range, id) =
                    cluster.draws.chance(permille: 200, .tests) || (try? terms.validate()) == nil
                    ? (bucket.range, bucket.id) : directory.bucket(terms: terms, key: Array(key.utf8))
                var item = ReportItem(range: range, id: id, terms: terms, used: max(0, pick(ExtremeValueTests.numbers)))
                item.refused = pick([0, 1, .max])
                item.want = max(0, pick(ExtremeValueTests.numbers))
                item.weight = pick([1, 100])
                item.waiting = ShortList(waiting)
                item.name = ItemName(rule: [], version: 0, key: Array(key.utf8))
                return item
            }
            let report = Report(conversation: 1_000 + reports % 8, number: reports, verdictsSeen: 0, items: items)
            cluster.act(node) { runtime, now in
                // The node may also refuse the report.
                try? runtime.receive(.report(report), from: ClientID(1_000 + self.reports % 8), now: now)
            }
        }
    }

    @Test(.slow) func noNumberEndsOrSilencesANode() throws {
        for seed in FuzzRun("clusters with extreme numbers", usually: 1) { try attack(seed: UInt64(seed)) }
    }

    private func attack(seed: UInt64) throws {
        // Requests wait for up to an hour here, and a clock that drifts would move their turns (proof, "Waiting").
        let cluster = cluster(seed: seed, []) { $0.conditions.drift = 0 }
        cluster.keepsDecisions = true
        let storm = try Storm(cluster)
        storm.run(for: second)
        let victim = Int(seed % 3)
        cluster.crash(victim, restartingAfter: 800 * millisecond)
        storm.run(for: 2 * second)
        for other in [0, 1, 2] where other != victim { cluster.crash(other) }
        storm.run(for: 60 * second, every: second)
        for other in [0, 1, 2] where other != victim { cluster.start(other) }
        storm.run(for: second)
        cluster.run(for: 3 * second)

        // The reports have changed their keys' limits all the time, and the promise holds only between such changes.
        cluster.books.unnamed = [:]
        #expect(cluster.problems().isEmpty, "seed \(seed): \(cluster.problems().prefix(3))")
        #expect(storm.reads.allSatisfy { cluster.decisions[$0].map { $0.dueIn == 0 } ?? true }, "a read was delayed")
        #expect(storm.reads.contains { cluster.decisions[$0]?.isAllowed == true })
        for node in 0..<3 {
            for i in 0..<8 {
                let key = "new \(node) \(i)"
                let bucket = try #require(cluster.bucket(node, limit: limit(10, burst: 10), key: key))
                let number = try #require(cluster.request(node, bucket, key: key, cost: 1))
                cluster.run(for: 100 * millisecond)
                #expect(cluster.decisions[number]?.isAllowed == true, "seed \(seed): \(key) is not served")
            }
        }
    }
}
