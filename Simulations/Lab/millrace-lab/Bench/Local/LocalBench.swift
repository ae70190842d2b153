import CMillraceTableWalk
import MillraceLimiterCore
import Synchronization

/// Measures local decisions, and references in the same run.
///
/// The variants take turns, so that a busy machine affects them all, and each figure is the median over all rounds.
/// Time is the thread's own processor time, so that interruptions do not count.
enum LocalBench {
    /// The medians, in nanoseconds per operation.
    struct Results: Sendable {
        /// One hot key: a clock reading, the rule by its name, the keyed hash, and the decision from an allowance.
        var hotDecision: Double
        /// A clock reading, an uncontended lock around one addition, and the same keyed hash.
        var hotReference: Double
        /// Many keys in random order, hashed beforehand: shard, lock, walk, spend, answer.
        var manyDecision: Double
        /// The same records, order, probing and spending in C, under a `pthread_mutex_t`.
        var manyReference: Double
        /// The number of keys in the measurement of many keys.
        var keys: Int

        /// The goal is at most 2, and if possible 1.3.
        var hotRatio: Double { hotDecision / hotReference }
        /// The goal is at most 1.3, and if possible 1.1.
        var manyRatio: Double { manyDecision / manyReference }
    }

    /// Why there is no report.
    struct Failure: Error, CustomStringConvertible {
        var description: String
    }

    /// Runs all measurements. This takes a few seconds, and 300 MB for a million keys.
    ///
    /// `rounds` rounds of `hotOperations` operations on the hot key and one pass over all `keys` keys, per variant.
    /// Throws if the tables cannot be filled.
    static func run(rounds: Int = 15, hotOperations: Int = 1_000_000, keys: Int = 1_000_000) throws(Failure)
        -> Results
    {
        let hot = try HotKeyBenchmark()
        let many = try ManyKeys(count: keys)
        var samples: [[Double]] = Array(repeating: [], count: 4)
        for round in 0...max(1, rounds) {
            // The first one only warms up.
            Bench.tell("all variants", round: max(0, round - 1), of: max(1, rounds))
            samples[0].append(perOperation(hotOperations) { hot.decide(hotOperations) })
            samples[1].append(perOperation(hotOperations) { hot.reference(hotOperations) })
            samples[2].append(perOperation(keys) { many.decide() })
            samples[3].append(perOperation(keys) { many.reference() })
        }
        // The first round only warms up.
        let medians = samples.map { median(Array($0.dropFirst())) }
        guard hot.isSound, many.isSound else {
            throw Failure(description: "a decision went wrong: the figures mean nothing")
        }
        return Results(
            hotDecision: medians[0], hotReference: medians[1], manyDecision: medians[2], manyReference: medians[3],
            keys: keys)
    }

    private static func perOperation(_ count: Int, _ body: () -> Void) -> Double {
        let start = table_walk_thread_ns()
        body()
        return Double(table_walk_thread_ns() - start) / Double(count)
    }

    private static func median(_ samples: [Double]) -> Double {
        let sorted = samples.sorted()
        return sorted[sorted.count / 2]
    }
}

extension LocalBench.Results: CustomStringConvertible {
    var description: String {
        func figure(_ value: Double) -> String { "\((value * 100).rounded() / 100)" }
        return """
            hot key:   \(figure(hotDecision)) ns a decision, reference \(figure(hotReference)) ns, ratio \(figure(hotRatio))
            \(keys) keys: \(figure(manyDecision)) ns a decision, in C \(figure(manyReference)) ns, ratio \(figure(manyRatio))
            """
    }
}
