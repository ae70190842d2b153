package import MillraceLimiterCore

/// **Tell everyone everything**: every machine has a copy of the bucket, decides from that copy, and tells all others
/// about each admission.
///
/// Decisions are immediate. The number of messages grows with the square of the number of machines. If a message is
/// late, lost or blocked by a partition, its tokens may be spent twice.
package final class TellEveryone: Coordinator {
    package struct Message: Sendable {
        var tokens: Int64

        /// The bucket's identity, and the tokens.
        static let bytes = 16 + 4
    }

    private let place: Int
    private let machines: Int
    private var bucket: LocalBucket

    init(_ limit: Limit, place: Int, machines: Int) {
        bucket = LocalBucket(limit)
        self.place = place
        self.machines = machines
    }

    package func request(_ request: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        let isAllowed = bucket.spend(1, now: now)
        orders.answers.append((request, isAllowed ? .allowed : .limited))
        guard isAllowed else { return }
        orders.spent.append(1)
        for other in 0..<machines where other != place {
            orders.sends.append((other, Message(tokens: 1), Message.bytes))
        }
    }

    package func receive(_ message: Message, from: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        bucket.charge(message.tokens, now: now)
    }
}
