import Foundation
import TestSupport
import Testing

/// A load that runs while an operator works on a cluster. It says what callers noticed of each step.
final class MaintenanceLoad {
    private struct Step {
        var name: String
        var isCrash: Bool
        var time: Range<Int64>
    }

    /// Keys that ask for less than they may have, and drained ones that would fill in a second and in a minute.
    private let streams = (0..<(Tier.isLong ? 8 : 3)).flatMap { i in
        [
            Stream(name: "ample-\(i)", tokens: 200, period: 1_000_000_000, burst: 200, perSecond: 40),
            Stream(name: "drained-fast-\(i)", tokens: 20, period: 1_000_000_000, burst: 20, perSecond: 40),
            Stream(name: "drained-slow-\(i)", tokens: 2, period: 1_000_000_000, burst: 120, perSecond: 40),
        ]
    }
    private let cluster: ClusterHarness
    private let load: LoadGenerator
    private var steps: [Step] = []

    /// Starts the load at two or three nodes.
    init(at nodes: [ClusterHarness.Node], of cluster: ClusterHarness) throws {
        self.cluster = cluster
        load = LoadGenerator(streams + [.ping], at: nodes)
        // Until then, the slow keys live on their bursts.
        pause(seconds: Tier.isLong ? 5 : 2)
        try step("nothing happens") {}
    }

    deinit { _ = load.stop() }

    /// Runs `body`, and waits until the ranges have moved.
    func step(_ name: String, isCrash: Bool = false, _ body: () throws -> Void) throws {
        let start = MachineClock.now()
        try body()
        try cluster.waitUntilWhole()
        // A node that has joined gets its ranges a few at a time.
        pause(seconds: Tier.isLong ? 6 : 1)
        steps.append(Step(name: name, isCrash: isCrash, time: start..<MachineClock.now()))
    }

    /// Stops the load, checks the promise, and prints the figures of each step and of all together.
    func finish() throws {
        let record = load.stop()
        let violations = try PromiseChecker.violations(cluster.admissions()) + record.violations
        #expect(violations.isEmpty)
        for step in steps {
            let (pause, key) = longestPause(in: record, during: step.time)
            let outcomes = record.outcomes.filter { step.time.contains($0.sent) }
            let ping = outcomes.filter { $0.kind == .echoed }.map { $0.answered - $0.sent }.max() ?? 0
            print(
                "  \(step.name): longest pause beyond a key's interval \(milliseconds(pause)) (\(key)), "
                    + "\(outcomes.count { $0.kind == .error }) errors, \(outcomes.count { $0.kind == .lost }) "
                    + "unanswered, slowest PING \(milliseconds(ping))")
            #expect(pause < (step.isCrash ? generousPause : generousPlannedPause), "\(step.name)")
            // A long run has a quiet machine, so the promised pauses hold without any allowance.
            if Tier.isLong { #expect(pause <= (step.isCrash ? 1_200_000_000 : 100_000_000), "\(step.name)") }
        }
        let uses = streams.indices.map { record.use(of: $0, from: 0, to: .max, startsFull: true) }
        let ideal = uses.reduce(0) { $0 + $1.idealAtSending }
        let refused = uses.reduce(0) { $0 + max(0, $1.idealAtSending - $1.granted) }
        let percent = String(format: "%.2f", 100 * Double(refused) / Double(ideal))
        print(
            "  in all: \(violations.count) buckets over their limits; \(refused) refused of \(ideal) requests that "
                + "ideal buckets admit (\(percent) %)")
        // A short run consists of little else than its disturbances.
        if Tier.isLong { #expect(refused * 100 <= ideal) }
    }

    private func longestPause(in record: LoadRecord, during time: Range<Int64>) -> (pause: Int64, key: String) {
        streams.enumerated().map { i, stream in
            // The pause may have begun with the last admission before the step.
            let from = time.lowerBound - stream.emissionInterval
            let pause = record.longestPause(of: i, from: from, to: time.upperBound)
            return (pause: pause - stream.emissionInterval, key: stream.name)
        }.max { $0.pause < $1.pause }!
    }
}
