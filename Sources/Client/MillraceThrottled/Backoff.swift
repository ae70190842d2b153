import MillraceClient

/// How long to wait before the next attempt: exponential backoff with full jitter, and never shorter than the limiter
/// asks.
///
/// Attempt `n` (from 0) waits for the time that the limiter asked for, plus a random time of up to `min(maximum, base *
/// 2^n)`. So callers that were refused together do not come back together (Brooker, "Exponential backoff and jitter",
/// 2015).
///
/// ```swift
/// var generator = SystemRandomNumberGenerator()
/// let pause = Backoff().delay(attempt: 2, retryAfter: decision.retryAfter, using: &generator)
/// ```
public struct Backoff: Sendable, Hashable {
    /// The upper limit of the first random wait.
    public var base: Duration
    /// The upper limit of all random waits.
    public var maximum: Duration

    /// Makes a backoff whose random waits have an upper limit that grows from `base` to `maximum`.
    public init(base: Duration = .milliseconds(50), maximum: Duration = .seconds(10)) {
        precondition(base > .zero && maximum >= base, "a backoff from \(base) to \(maximum)")
        self.base = base
        self.maximum = maximum
    }

    /// How long to wait after attempt `attempt` (from 0): at least `retryAfter`, if the limiter gave one.
    public func delay(
        attempt: Int, retryAfter: Duration?, using generator: inout some RandomNumberGenerator
    ) -> Duration {
        let ceiling = ceiling(of: attempt)
        let nanoseconds = UInt64(clamping: ceiling.nanoseconds)
        // Not `Duration.random`, so that a seeded generator gives the same waits with every version of the standard
        // library.
        let jitter = generator.next().multipliedFullWidth(by: nanoseconds &+ 1).high
        return max(.zero, retryAfter ?? .zero) + .nanoseconds(Int64(clamping: jitter))
    }

    /// The upper limit of the random wait after attempt `attempt`.
    public func ceiling(of attempt: Int) -> Duration {
        var ceiling = base
        for _ in 0..<max(0, attempt) {
            // Doubling stops at the maximum, so it cannot overflow.
            guard ceiling < maximum else { break }
            ceiling = ceiling * 2
        }
        return min(ceiling, maximum)
    }
}
