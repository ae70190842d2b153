import MillraceLimiterCore
import MillraceNodeRuntime

/// The log takes every bound that an owner proposes, in their order (docs/internals/proof.md, "Bounds that fall").
///
/// So while an owner has none on their way, each key has the bound that it proposed last.
final class LoggedBounds: Invariant {
    /// The check reads all records, so it is made only this often, in nanoseconds.
    private static let interval: Int64 = 250_000_000

    private var nextLook: Int64 = 0

    init() { super.init("LoggedBounds") }

    override func looked(_ cluster: SimulatedCluster) {
        guard cluster.time >= nextLook else { return }
        nextLook = cluster.time + LoggedBounds.interval
        for node in cluster.living {
            let now: ClockTime = cluster.nodes[node].clock(at: cluster.time)
            for range in cluster.nodes[node].process!.runtime.rangesWithLostBounds(now: now) {
                violated("the log lacks bounds of node \(node + 1) in range \(range)", at: cluster.time)
            }
        }
    }
}
