package import MillraceLimiterCore

/// **Local share**: each of `N` machines has a bucket with an `N`-th of the burst and the rate. They exchange no
/// messages.
///
/// It never admits too much and needs no network. But if a load balancer sends more requests to one machine than to
/// others, it refuses some of them although the others have tokens left.
package final class LocalShare: Coordinator {
    package enum Message: Sendable {}

    private var bucket: LocalBucket

    /// Throws if the limit has less than one token for each machine.
    init(_ limit: Limit, machines: Int) throws(LimitError) {
        let n = Int64(machines)
        bucket = LocalBucket(try Limit(tokens: limit.tokens, per: limit.period * n, burst: limit.burst / n))
    }

    package func request(_ request: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        let isAllowed = bucket.spend(1, now: now)
        if isAllowed { orders.spent.append(1) }
        orders.answers.append((request, isAllowed ? .allowed : .limited))
    }

    package func receive(_ message: Message, from: Int, now: ClockTime, _ orders: inout Orders<Message>) {}
}
