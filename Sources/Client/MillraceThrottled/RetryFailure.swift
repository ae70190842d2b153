/// Why ``retrying(_:limits:budget:_:)`` gave up.
public enum RetryFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// All attempts were refused. The last refusal may say when the request could pass.
    case attemptsExhausted(attempts: Int, retryAfter: Duration?)
    /// The next attempt would have begun after the time limit, so there was no point in waiting for it.
    case outOfTime(attempts: Int, retryAfter: Duration?)
    /// The retry budget is used up.
    case budgetExhausted(attempts: Int, retryAfter: Duration?)

    /// How many attempts were made.
    public var attempts: Int {
        switch self {
        case .attemptsExhausted(let attempts, _), .outOfTime(let attempts, _), .budgetExhausted(let attempts, _):
            attempts
        }
    }

    public var description: String {
        switch self {
        case .attemptsExhausted(let attempts, _):
            "the request was refused \(attempts) times: try again later, or ask for less"
        case .outOfTime(let attempts, let after):
            "the request was refused \(attempts) times, and the next attempt would be too late"
                + (after.map { " (in \($0))" } ?? "")
        case .budgetExhausted(let attempts, _):
            "the request was refused \(attempts) times and the retry budget is used up: the service is overloaded, so send less"
        }
    }
}
