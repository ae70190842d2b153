public import MillraceLimiterCore

/// Why an operation that should end a reservation, or note its progress, has changed nothing.
public enum IneffectiveEnd: Hashable, Sendable {
    /// The reservation has ended before, in this way; nil if that was long ago, or if it was never made.
    case notOpen(ReservationEnd?)
    /// The reservation has expired, and has billed this progress for each permit.
    case expired(billed: [Int64])
    /// The reservation has so many permits, and the list of actual costs has another length.
    case wrongLength(permits: Int)
    /// With the labels of its commit, the reservation would have more than a call can have.
    case tooManyLabels
    /// An earlier call with the same idempotency key has ended the reservation, and had these results.
    case replayed([EndedReservation.Result])
}
