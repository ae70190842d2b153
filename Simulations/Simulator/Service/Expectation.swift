/// The most that a scenario accepts of one figure of its answer.
package struct Expectation: Equatable, Sendable {
    /// The figures, by their names in a scenario.
    package enum Subject: String, CaseIterable, Sendable {
        case failed, wronglyRefused, overLimit, wronglyBilled, medianWait, p99Wait, longestWait
    }

    package enum Maximum: Equatable, Sendable {
        /// A number of calls, or of tokens on the bill.
        case count(Int64)
        /// A part of all calls.
        case perMillion(Int64)
        /// In nanoseconds.
        case time(Int64)
    }

    package var subject: Subject
    package var maximum: Maximum

    package init(_ subject: Subject, atMost maximum: Maximum) { (self.subject, self.maximum) = (subject, maximum) }
}
