/// How a reservation that is no longer open came to its end.
public enum ReservationEnd: UInt8, Sendable {
    /// It was committed or cancelled.
    case settled = 1
    /// Its time ran out, so all its tokens count as used.
    case expired
}
