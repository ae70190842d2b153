import Basics
import LimiterCore

/// How many tokens a node may buy of a bucket that data planes of other nodes want, too.
///
/// Nodes tell each other what their data planes ask for. Each of them gets credit for its part of the tokens that come
/// back. So nobody has to be the first to ask, and a bucket with a single token is divided like any other.
struct NodeShare: Sendable {
    private struct Other {
        let node: NodeID
        /// Requests in a second.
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
    /// All credit together grows a little faster than the bucket fills, so that no tokens are left over.
    private static let surplus = 1.125
    /// So many tokens may seem to be in a busy bucket only because this node has not asked for a while.
    private static let uncertainty = 64.0
    /// The time in which the tokens that a bucket has saved become credit, in seconds.
    private static let releaseTime = 2.0

    mutating func hear(_ demand: Double, from node: NodeID, at now: ClockTime) {
        others.removeAll { $0.node == node }
        guard demand > 0, others.count < NodeShare.maximumOthers else { return }
        others.append(Other(node: node, demand: demand, heardAt: now))
    }

    /// The number of tokens that this node may buy now. Its data planes have this demand, and the bucket gets `rate`
    /// tokens in a second. It probably has `level` tokens.
    mutating func limit(demand: Double, rate: Double, burst: Int64, level: Double, at now: ClockTime) -> Double {
        others.removeAll { $0.heardAt.seconds(until: now) >= NodeShare.memory }
        guard !others.isEmpty else {
            creditedAt = nil
            return .infinity
        }
        let part = demand / others.reduce(demand) { $0 + $1.demand }
        // Credit for tokens that are not there would let this node keep its part after its demand has fallen.
        let maximum = 1 + min(Double(burst), level + 2 * rate) / 2 * part
        let saved = max(0, level - rate - NodeShare.uncertainty)
        let growth = NodeShare.surplus * rate + saved / NodeShare.releaseTime
        let new = creditedAt.map { growth * part * $0.seconds(until: now) } ?? maximum
        credit = min(maximum, credit + new)
        creditedAt = now
        return credit
    }

    mutating func spend(_ tokens: Int64) { if creditedAt != nil { credit -= Double(tokens) } }
}
