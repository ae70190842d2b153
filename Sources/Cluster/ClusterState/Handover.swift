package import LimiterCore

/// What a release tells the next owner beside the bounds. The state does not keep it: an owner that has missed the
/// entry assumes the worst, as after a crash.
package struct Handover: Hashable, Sendable {
    /// When the tokens of an open reservation will have drained.
    package struct Reservation: Hashable, Sendable {
        package var key: BucketID
        package var id: UInt64
        /// When they would have drained if nothing were ahead of them.
        package var soonest: AxisTime
        package var end: AxisTime
        /// When the reservation has certainly ended.
        package var expiry: AxisTime

        package init(key: BucketID, id: UInt64, soonest: AxisTime, end: AxisTime, expiry: AxisTime) {
            (self.key, self.id, self.soonest, self.end, self.expiry) = (key, id, soonest, end, expiry)
        }
    }

    /// Those of one key come oldest first.
    package var reservations: [Reservation]
    /// From this time on, nobody can spend an allowance of the range.
    package var lentUntil: AxisTime

    /// They must fit into a log entry beside its bounds.
    package static let maximumReservations: Int = 8_192

    package init(reservations: [Reservation], lentUntil: AxisTime) {
        (self.reservations, self.lentUntil) = (reservations, lentUntil)
    }
}
