import MillraceLimiterCore
import MillraceNodeRuntime

/// What a log that crawls costs keys (docs/internals/proof.md, "Known limits").
///
/// Stamps arrive late, so an axis may fall back at a takeover. Owners that lag, or stop too slowly, lose their ranges
/// without a release. This measures both, so that the ``Audit`` can still judge every other loss.
struct SlowLog {
    private let cluster: SimulatedCluster
    private let since: Int64
    private let axes: [Int64?]
    private let floors: [AxisTime]
    private let takeovers: [Int]

    /// Measures from now on.
    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        since = cluster.time
        axes = RangeID.all.map(cluster.axis)
        floors = SlowLog.floors(cluster)
        takeovers = cluster.takeovers
    }

    /// The most that a key of this range has lost, in nanoseconds of its refill. Between two owners, nobody can tell.
    func cost(in range: RangeID, ofEachFault fault: Double) -> Double {
        guard let before = axes[range.index], let now = cluster.axis(of: range) else { return .infinity }
        let fallback = max(0, (cluster.time - since) - (now - before))
        // Only a tenure that ends without a release raises the floor.
        let isReleased = SlowLog.floors(cluster)[range.index] == floors[range.index]
        let faults = isReleased ? 0 : cluster.takeovers[range.index] - takeovers[range.index]
        return Double(fallback) + Double(faults) * fault
    }

    /// The highest floor of each range that a node has applied.
    private static func floors(_ cluster: SimulatedCluster) -> [AxisTime] {
        var floors = [AxisTime](repeating: .never, count: RangeID.count)
        for node in cluster.living {
            cluster.nodes[node].process!.runtime.forEachRange { range, _, floor in
                floors[range.index] = max(floors[range.index], floor)
            }
        }
        return floors
    }
}
