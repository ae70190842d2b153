/// The result of one attempt.
public enum Attempt<Success: Sendable>: Sendable {
    /// The attempt succeeded.
    case done(Success)
    /// The attempt was refused. Another one may follow after this time, if it is known.
    case again(after: Duration?)
}
