public import MillraceClient

// Names of earlier releases. `.ci/releases` fails if one of them is removed.

extension OutgoingLimiter {
    /// The former name of ``maximumPause``.
    @available(*, deprecated, renamed: "maximumPause")
    public static var longestPause: Duration { maximumPause }

    /// The former spelling of ``init(_:rule:key:maximumWait:)``.
    @available(*, deprecated, renamed: "init(_:rule:key:maximumWait:)")
    @_disfavoredOverload
    public convenience init(_ limiter: some RateLimiting, rule: String, key: Key, patience: Duration = .seconds(5)) {
        self.init(limiter, rule: rule, key: key, maximumWait: patience)
    }

    /// The former spelling of ``init(_:rule:key:maximumWait:clock:)``.
    @available(*, deprecated, renamed: "init(_:rule:key:maximumWait:clock:)")
    public convenience init<C: Clock>(
        _ limiter: some RateLimiting, rule: String, key: Key, patience: Duration, clock: C
    ) where C.Duration == Duration {
        self.init(limiter, rule: rule, key: key, maximumWait: patience, clock: clock)
    }
}
