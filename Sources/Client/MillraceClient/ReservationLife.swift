import MillraceLimiterCore

/// How long a reservation lasts.
enum ReservationLife {
    /// Its caller has named the time.
    case named(Duration)
    /// It is made for this time, and renewed while its caller keeps it.
    case renewed(first: Duration = .milliseconds(Call.defaultTTL))

    /// The time for which it is made.
    var first: Duration {
        switch self {
        case .named(let time), .renewed(let time): time
        }
    }

    /// The time after which it has expired in any case, in nanoseconds.
    var longest: Int64 {
        switch self {
        case .named(let time): time.nanoseconds
        case .renewed: JointCall.maximumLife
        }
    }
}
