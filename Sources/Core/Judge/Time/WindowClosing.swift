package import MillraceLimiterCore

/// Says when a window takes no more tokens back. Otherwise no bill would ever be final.
package struct WindowClosing: Sendable {
    /// The cluster's time before its last outage.
    package var haltedAt: Int64 = 0
    /// The steady time until which that outage keeps windows open.
    package var heldUntil: Int64 = 0

    /// How long the cluster runs after a window's end before it closes, in nanoseconds. Meanwhile its calls may wait
    /// for their turn and be given up, and nodes bring their ``LeftoverBatches``.
    private static let delay: Int64 = Rule.maximumDelay + ClusterClock.tolerance

    /// Takes a step of the clock. Steady time stands still in an outage, and loses a little to drift.
    package mutating func follow(from old: ClusterClock, to new: ClusterClock) {
        let passed: Int64 = new.steady - old.steady
        guard new.time - old.time - passed > ClusterClock.tolerance + passed / 100 else { return }
        if old.steady >= heldUntil { haltedAt = old.time }
        heldUntil = new.steady + WindowClosing.delay
    }

    /// Whether it takes back only the rest of reservations.
    package func isClosed(_ end: Int64, of period: Period?, at clock: ClusterClock) -> Bool {
        (clock.steady < heldUntil ? min(haltedAt, clock.time) : clock.time) - end >= WindowClosing.delay
            || isClosedToReservations(end, of: period, at: clock)
    }

    /// Whether it takes back nothing. It must close in time for its export, which ends with the next window.
    package func isClosedToReservations(_ end: Int64, of period: Period?, at clock: ClusterClock) -> Bool {
        clock.time - end >= (period?.length ?? 0) / 2
    }
}
