/// When ``retrying(_:limits:budget:_:)`` gives up.
public struct RetryLimits: Sendable, Hashable {
    /// The maximum number of attempts, including the first.
    public var attempts: Int
    /// How long after the first attempt the last one may begin.
    public var time: Duration

    /// Allows `attempts` attempts, all of which begin within `time`.
    public init(attempts: Int = 5, time: Duration = .seconds(30)) {
        precondition(attempts >= 1, "at least one attempt")
        self.attempts = attempts
        self.time = time
    }
}
