/// A system with the callers that drive it.
struct Entrant {
    /// The result of one measurement.
    struct Round: Sendable {
        /// All calls that were admitted, also those outside the measured time.
        let calls: Int
        /// The processor time is that of the callers.
        let figures: ResultTable.Round
    }

    let name: String
    let system: any Biller
    /// How it calls. Entrants with the same name differ in this, and only the fastest of them counts.
    var way: String?
    /// The tokens that one call bills.
    var tokens: Int = 1
    /// Sends calls for so many seconds, and waits for all their answers.
    let run: (Double) throws -> Round
}
