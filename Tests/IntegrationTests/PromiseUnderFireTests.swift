import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// All nodes get more requests than the limit allows, while nodes are killed, frozen and restarted.
    @Suite(.timeLimit(.minutes(10)))
    struct PromiseUnderFireTests {
        @Test("Three nodes keep the promise while they are killed, restarted and frozen")
        func three() throws {
            let (calm, rest) = Tier.isLong ? (6.0, 4.0) : (4, 3)
            try ClusterHarness.run(nodes: 3) { try Ordeal($0, calm: calm, rest: rest).run() }
        }

        @Test(
            "Five nodes keep the promise while they are killed, restarted and frozen",
            .long)
        func five() throws {
            try ClusterHarness.run(nodes: 5) { try Ordeal($0, calm: 4, rest: 3).run() }
        }
    }
}

/// One run: a calm phase, the leader killed and restarted late, an owner killed and restarted at once, a node frozen
/// for three seconds, and another calm phase.
private struct Ordeal {
    let cluster: ClusterHarness
    /// The duration of each calm phase, and of the time after each fault, in seconds.
    let calm: Double
    let rest: Double
    let streams: [Stream]
    /// The streams that show the effects of a node's death.
    private let fast: [Int]
    private let slow: [Int]

    private static let second: Int64 = 1_000_000_000

    init(_ cluster: ClusterHarness, calm: Double, rest: Double) throws {
        self.cluster = cluster
        self.calm = calm
        self.rest = rest
        let coldKeys = Tier.isLong ? 50_000 : 2_000
        let share = 3.0 / Double(cluster.nodes.count)

        let file = try cluster.folder.write(
            "rules.yaml", "rules:\n  - name: hot\n    rate: {tokens: 200, per: 1s}\n    burst: 150\n")
        let applied = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(cluster.nodes[0].httpPort)")
        guard applied.code == 0 else { throw HarnessError("the rules were not applied: \(applied)") }

        let second = Ordeal.second
        var streams = [
            Stream(name: "tiny", tokens: 1000, period: second, burst: 2, perSecond: 500 * share),
            Stream(name: "single", tokens: 1, period: second, burst: 1, perSecond: 20 * share),
            Stream(name: "whole", tokens: 100, period: second, burst: 50, cost: 50, perSecond: 40 * share),
            Stream(name: "hot", tokens: 200, period: second, burst: 150, perSecond: 150 * share, rule: "hot"),
            Stream(
                name: "cold", tokens: 1, period: 60 * second, burst: 4,
                perSecond: (Tier.isLong ? 2_500 : Double(coldKeys) / 12) * share, keys: coldKeys, repeats: 2),
        ]
        var (fast, slow): ([Int], [Int]) = ([], [])
        // Each node owns a fast and a slow key. Its own death affects them, and the death of others does not.
        for key in try cluster.keys("fast").values {
            fast.append(streams.count)
            streams.append(Stream(name: key, tokens: 100, period: second, burst: 100, perSecond: 60 * share))
        }
        for key in try cluster.keys("slow").values {
            slow.append(streams.count)
            streams.append(Stream(name: key, tokens: 60, period: 60 * second, burst: 30, perSecond: 8 * share))
        }
        streams.append(.ping)
        self.streams = streams
        (self.fast, self.slow) = (fast, slow)
    }

    // MARK: Faults

    /// A fault and its time.
    private struct Moments {
        var firstCalm: Range<Int64>
        var lastCalm: Range<Int64>
        var deaths: [Death] = []
    }

    private struct Death {
        var what: String
        var node: Int
        /// The streams whose keys the node owned.
        var own: Set<Int>
        var at: Int64
    }

    /// Records who owns which key, and then runs `body`, which does something to the node.
    private func death(_ what: String, of node: ClusterHarness.Node, _ body: () throws -> Void) throws -> Death {
        let other = try #require(cluster.nodes.first { $0.id != node.id && $0.isRunning })
        let own = try (fast + slow).filter {
            try cluster.owner(ofKey: streams[$0].name, askedAt: other).id == node.id
        }
        let death = Death(what: what, node: node.id, own: Set(own), at: MachineClock.now())
        try body()
        return death
    }

    func run() throws {
        let load = LoadGenerator(streams, at: cluster.nodes)
        var moments = Moments(firstCalm: phase(calm), lastCalm: 0..<1)

        let leader = try cluster.leader()
        moments.deaths.append(try death("the leader, restarted late,", of: leader) { cluster.kill(leader) })
        pause(seconds: rest)
        try cluster.start(leader)
        pause(seconds: rest)

        // This node does not lead, so only an owner dies.
        let newLeader = try cluster.leader()
        let owner = try #require(cluster.nodes.first { $0.id != newLeader.id && $0.id != leader.id })
        moments.deaths.append(
            try death("an owner, restarted at once,", of: owner) {
                cluster.kill(owner)
                try cluster.start(owner)
            })
        pause(seconds: rest)

        let frozen = try #require(cluster.nodes.last { $0.id != owner.id })
        moments.deaths.append(try death("a frozen node,", of: frozen) { cluster.freeze(frozen) })
        pause(seconds: 3)
        cluster.thaw(frozen)
        pause(seconds: rest)

        try cluster.waitUntilWhole()
        pause(seconds: 1)
        moments.lastCalm = phase(calm)
        _ = eventually(within: Tier.isLong ? 120 : 5) { load.isDone }
        let record = load.stop()
        #expect(cluster.fallen.isEmpty)
        try judgePromise(record)
        judgeUse(record, moments)
        judgePauses(record, moments)
    }

    private func phase(_ seconds: Double) -> Range<Int64> {
        let start = MachineClock.now()
        pause(seconds: seconds)
        return start..<MachineClock.now()
    }

    // MARK: Checks

    /// Checks every window of every bucket, by the nodes' decision logs and by the clients' answers.
    private func judgePromise(_ record: LoadRecord) throws {
        let noted = try cluster.admissions()
        let violations = PromiseChecker.violations(noted)
        #expect(violations.isEmpty, "by the nodes' notes: \(violations.prefix(10))")
        #expect(record.violations.isEmpty, "by the clients: \(record.violations.prefix(10))")
        // The decision logs must have every admission that clients have seen.
        var sums: [LoadRecord.Terms: Int64] = [:]
        for admission in noted {
            let terms = LoadRecord.Terms(
                emissionInterval: admission.emissionInterval, tolerance: admission.tolerance)
            sums[terms, default: 0] += admission.time
        }
        for (terms, time) in record.admittedTime() {
            #expect(sums[terms, default: 0] >= time, "clients were granted what no node noted: \(terms)")
        }
        let buckets = Set(noted.map(\.bucket)).count
        print(
            "\(cluster.nodes.count) nodes: \(noted.count) admissions noted in \(buckets) buckets; clients saw "
                + "\(record.count(.admitted)) admitted, \(record.count(.refused)) refused, \(record.count(.error)) errors, "
                + "\(record.count(.lost)) lost with their connection")
        for (text, count) in record.errors.sorted(by: { $0.value > $1.value }) { print("  \(count) x \(text)") }
    }

    /// Under excess demand and without faults, each key must get at least 0.98 of its limit, less one request.
    ///
    /// A busy machine delays requests. If one request in a hundred is late by a good part of the bucket's `tolerance`,
    /// the bucket cannot reach its limit, so half of it is enough. If even one `PING` in a hundred takes 10 ms, only
    /// the promise is checked. `DemandTests` makes the same check exactly, in virtual time.
    private func judgeUse(_ record: LoadRecord, _ moments: Moments) {
        // At first, the bucket is full, and its content counts, too. The second time, it is empty.
        for (name, phase, startsFull) in [("first", moments.firstCalm, true), ("last", moments.lastCalm, false)] {
            let ping = record.latency(of: streams.count - 1, in: phase)
            print(
                "  the \(name) calm phase: a PING takes \(microseconds(ping.median)), 99 of 100 \(microseconds(ping.p99))"
            )
            let isOverloaded = ping.p99 > 10_000_000
            if isOverloaded { print("    others have this machine: use and error replies are not judged") }
            for (i, stream) in streams.enumerated() where !stream.hasEnd && !stream.isPing {
                let use = record.use(of: i, from: phase.lowerBound, to: phase.upperBound, startsFull: startsFull)
                let latency = record.latency(of: i, in: phase)
                print(
                    "    \(stream.name): \(use.granted) of \(use.idealAtSending) (\(use.idealAtAnswer)), "
                        + String(format: "%.3f", use.ratio)
                        + "; a request takes \(microseconds(latency.median)), 99 of 100 \(microseconds(latency.p99))")
                let least = 20 * latency.p99 > stream.tolerance ? 0.5 : 0.98
                #expect(
                    isOverloaded || Double(use.granted + stream.cost) >= least * Double(use.ideal),
                    "\(stream.name) in the \(name) calm phase: \(use)")
            }
            let errors = record.outcomes.filter { $0.kind == .error && phase.contains($0.sent) }.map { outcome in
                "\(streams[outcome.stream].name) at node \(outcome.node), sent after "
                    + "\(milliseconds(outcome.sent - phase.lowerBound)), answered after "
                    + milliseconds(outcome.answered - outcome.sent)
            }
            #expect(isOverloaded || errors.isEmpty, "in the \(name) calm phase: \(errors.prefix(20))")
        }
    }

    private func judgePauses(_ record: LoadRecord, _ moments: Moments) {
        for death in moments.deaths {
            let until = death.at + Int64(rest * 1e9)
            func pause(_ stream: Int) -> Int64 {
                record.longestPause(of: stream, from: death.at, to: until)
            }
            func first(_ stream: Int) -> String {
                record.firstAdmission(of: stream, after: death.at).map(milliseconds) ?? "never"
            }
            var line = "  \(death.what) node \(death.node):"
            for (name, streams) in [("fast", fast), ("slow", slow)] {
                let own = streams.filter { death.own.contains($0) }
                let others = streams.filter { !death.own.contains($0) }
                line += " its \(name) keys pause for \(own.map { milliseconds(pause($0)) }), first grants after "
                line += "\(own.map(first)); others' \(name) keys for \(others.map { milliseconds(pause($0)) });"
                #expect(streams.allSatisfy { pause($0) < generousPause })
                #expect(own.allSatisfy { record.firstAdmission(of: $0, after: death.at) != nil })
            }
            print(line)
        }
    }
}
