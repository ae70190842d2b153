package import MillraceLimiterCore

/// A message on its way to its reply, which may take several rounds of calls.
package protocol Exchange: Sendable {
    /// Submits the next calls, and returns those that only the runtime can answer. Call it again when all of them are
    /// answered. If it returns none, the reply is ready.
    mutating func proceed(on path: SharedAllowances) -> [PendingRequest]
    /// Takes the answer to the request with this number.
    mutating func take(_ answer: Call.Answer, to number: UInt64)
    /// Says that nobody waits for the reply. The exchange still proceeds to its end.
    mutating func abandon()
    func reply() throws(CallFailure) -> [UInt8]
}
