// A caller that lives keeps its reservation.

extension Model {
    /// How long a reservation lasts after a renewal, and the age beyond which none takes it.
    static let (renewedLife, longestRenewedLife): (Double, Double) = (60, 3_600)

    /// Puts off the expiry of an open reservation. That changes no row, no balance and no rate.
    mutating func renew(_ id: Int) -> Answer {
        guard !parts(of: id).isEmpty else { return notOpen(id) }
        for part in parts(of: id) {
            let held: Reservation = reservations[part]!
            let wanted: Double = min(now + Model.renewedLife, held.takenAt + Model.longestRenewedLife)
            reservations[part]!.deadline = max(held.deadline, wanted)
        }
        return Answer(.ok)
    }
}
