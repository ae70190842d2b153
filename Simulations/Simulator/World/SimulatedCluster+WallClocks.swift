import MillraceAccounts
import MillraceNodeRuntime

/// The machines' wall clocks, and what the cluster's clock may show by them.
extension SimulatedCluster {
    /// Moves a machine's wall clock by `ns`. Its other clock is not affected.
    package func jumpWallClock(of i: Int, by ns: Int64) {
        nodes[i].wallOffset += ns
        trace.fold(UInt64(bitPattern: ns))
    }

    /// What the slowest wall clock would show if no jump had taken it ahead again.
    var earliestWall: Int64 { time + nodes.reduce(Int64.max) { min($0, $1.wallOffsets.lowerBound) } }

    /// Whether the cluster's clock may have missed an outage. While it ignores a leap of the wall clocks, it has only
    /// the clock of rates. That measures no outage in which machines reboot, or their wall clocks go back.
    var mayHaveMissedAnOutage: Bool {
        hasStartedSinceJump && nodes.contains { $0.process?.runtime.clockOffset ?? 0 < -ClusterClock.tolerance }
    }

    /// What a majority of the wall clocks would have reached if none had jumped back. Once members have left, any
    /// machine may have been a majority.
    var latestWall: Int64 {
        let offsets = nodes.map(\.wallOffsets.upperBound).sorted(by: >)
        return time + offsets[marks[.memberLeft] > 0 ? 0 : nodes.count / 2]
    }
}
