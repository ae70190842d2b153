package import MillraceLimiterCore

/// A call for several permits, or a reservation. The log counts all of it or nothing.
public struct LoggedCall: Hashable, Sendable {
    /// Each has the call's idempotency key, if there is one.
    package var permits: [AccountRequest]
    package var reservation: Reserved?

    /// What the log has decided about it.
    public struct Outcome: Hashable, Sendable {
        /// In the order of the call's permits.
        package var permits: [AccountAnswer]
        /// Nil if the call reserves nothing.
        package var reservation: CallResult?

        package init(permits: [AccountAnswer], reservation: CallResult?) {
            (self.permits, self.reservation) = (permits, reservation)
        }

        /// The same result for all of a call.
        package init(_ result: CallResult, of call: LoggedCall) {
            self.init(
                permits: call.permits.map { _ in AccountAnswer(result) },
                reservation: call.reservation.map { _ in result })
        }
    }

    /// See ``AccountOperation/records``.
    package var records: Int { permits.count + (reservation.map { _ in 1 } ?? 0) }

    package init(_ permits: [AccountRequest], reserving reservation: Reserved? = nil) {
        (self.permits, self.reservation) = (permits, reservation)
    }
}
