/// A system with the callers that drive it.
struct Entrant {
    /// The result of one measurement.
    struct Round {
        /// All calls that were admitted, also those outside the measured time.
        let calls: Int
        let perSecond: Double
        /// The callers' processor time for one call, in microseconds; nil if they do not tell.
        let callerTime: Double?
    }

    let name: String
    let system: any Biller
    /// The tokens that one call bills.
    var tokens: Int = 1
    /// Sends calls for so many seconds, and waits for all their answers.
    let run: (Double) throws -> Round
}
