package import MillraceLimiterCore
import MillraceSimulator

/// **Gossip**: every machine has a copy of the bucket, and counts how much each machine has spent since the start. Once
/// per period, it sends all counts to one random machine (the "push" variant of Demers and others, "Epidemic algorithms
/// for replicated database maintenance", 1987).
///
/// Counts only grow, so lost, repeated and late messages do no harm. With more machines, there are more messages, and
/// they are larger. A new count needs about `log2 n` periods to reach all machines. Until then, its tokens may be spent
/// twice.
package final class Gossip: Coordinator {
    package struct Message: Sendable {
        var counts: [Int64]

        /// The bucket's identity, plus a number and a count for each machine that has spent tokens.
        var bytes: Int { 16 + counts.count { $0 > 0 } * (4 + 8) }
    }

    private let place: Int
    private let period: Int64
    private var bucket: LocalBucket
    private var counts: [Int64]
    private var draws: Draws
    private var next: ClockTime?

    init(_ limit: Limit, place: Int, machines: Int, period: Int64, seed: UInt64) {
        bucket = LocalBucket(limit)
        self.place = place
        self.period = period
        counts = Array(repeating: 0, count: machines)
        draws = Draws(seed: seed)
    }

    package func request(_ request: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        let isAllowed = bucket.spend(1, now: now)
        orders.answers.append((request, isAllowed ? .allowed : .limited))
        guard isAllowed else { return }
        orders.spent.append(1)
        counts[place] += 1
    }

    package func receive(_ message: Message, from: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        var news: Int64 = 0
        for i in counts.indices where message.counts[i] > counts[i] {
            news += message.counts[i] - counts[i]
            counts[i] = message.counts[i]
        }
        if news > 0 { bucket.charge(news, now: now) }
    }

    package func tick(now: ClockTime, _ orders: inout Orders<Message>) {
        guard let due = next else {
            // Machines must not all send at the same time.
            next = now + draws.within(0...period, .delay, place)
            return
        }
        guard now >= due, counts.count > 1 else { return }
        next = due + period
        var other = draws.below(counts.count - 1, .key, place)
        if other >= place { other += 1 }
        let message = Message(counts: counts)
        orders.sends.append((other, message, message.bytes))
    }
}
