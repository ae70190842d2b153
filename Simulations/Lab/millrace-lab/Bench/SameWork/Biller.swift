/// A system of three servers that bills calls.
protocol Biller: AnyObject {
    var name: String { get }

    /// Makes the same ``Books/earlyCalls`` calls each time, with the same idempotency keys.
    func makeEarlyCalls() throws

    func books() throws -> Books

    /// Ends servers that would leave something behind if they were killed.
    func stop()
}

extension Biller {
    func stop() {}
}

/// The tokens that a system has billed.
struct Books {
    /// The calls before the first round, which are repeated after the last. Their customer is in no round.
    static let earlyCalls: Int = 100

    /// The sum of all customers' usage.
    let usage: Int
    /// The sum of all lines of the journal.
    let journal: Int
}
