import MillraceBasics
import MillraceLimiterCore

/// This node's share of a bucket that other nodes also draw from.
///
/// Nodes exchange the demand of their data planes. Each node earns credit for its share of the refill. So it does not
/// matter who asks first, and a bucket with a single token is divided like any other.
struct NodeShare: Sendable {
    private struct Other {
        let node: NodeID
        /// Requests per second.
        var demand: Double
        var heardAt: ClockTime
    }

    private var others: [Other] = []
    private var credit = 0.0
    private var creditedAt: ClockTime?

    /// The maximum number of other nodes.
    static let maximumOthers = 32
    /// How long the demand of another node counts, in seconds. It is repeated after every report, and so at least every
    /// five seconds.
    static let memory = 12.0
    /// The total credit grows a little faster than the bucket fills, so that no tokens are left over.
    private static let surplus = 1.03125
    /// How many tokens a stale estimate may show in a busy bucket.
    private static func uncertainty(burst: Int64) -> Double { min(64, max(16, Double(burst) / 4)) }
    /// How long it takes to turn a bucket's saved tokens into credit, in seconds.
    private static let releaseTime = 2.0

    /// The total request rate of the other nodes' data planes, per second.
    var othersDemand: Double { others.reduce(0) { $0 + $1.demand } }

    mutating func hear(_ demand: Double, from node: NodeID, at now: ClockTime) {
        others.removeAll { $0.node == node }
        guard demand > 0, others.count < NodeShare.maximumOthers else { return }
        others.append(Other(node: node, demand: demand, heardAt: now))
    }

    /// The number of tokens that this node may buy now. `demand` is its data planes' request rate. The bucket refills
    /// at `rate` tokens per second and holds an estimated `level` tokens.
    mutating func limit(demand: Double, rate: Double, burst: Int64, level: Double, at now: ClockTime) -> Double {
        others.removeAll { $0.heardAt.seconds(until: now) >= NodeShare.memory }
        guard !others.isEmpty else {
            creditedAt = nil
            return .infinity
        }
        let part = demand / (demand + othersDemand)
        // Credit for tokens that are not there would let this node keep its part after its demand has fallen.
        let maximum = 1 + min(Double(burst), level + 2 * rate) / 2 * part
        let saved = max(0, level - rate - NodeShare.uncertainty(burst: burst))
        let growth = NodeShare.surplus * rate + saved / NodeShare.releaseTime
        let new = creditedAt.map { growth * part * $0.seconds(until: now) } ?? maximum
        credit = min(maximum, credit + new)
        creditedAt = now
        return credit
    }

    mutating func spend(_ tokens: Int64) { if creditedAt != nil { credit -= Double(tokens) } }
}
