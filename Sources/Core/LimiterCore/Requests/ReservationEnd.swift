/// How a reservation that is no longer open came to its end.
public enum ReservationEnd: UInt8, Sendable {
    /// It was committed or cancelled.
    case settled = 1
    /// Its time ran out, and that has billed its progress or all its tokens.
    case expired
}
