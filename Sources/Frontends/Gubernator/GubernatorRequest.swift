/// One request in a call of gubernator's `GetRateLimits`, which brings its own limit.
package struct GubernatorRequest: Equatable, Sendable {
    /// How a limit counts. Any number may arrive.
    package struct Algorithm: Equatable, Sendable {
        package var rawValue: Int64

        /// Despite its name, a window that begins with the key's first request.
        package static let tokenBucket = Algorithm(rawValue: 0)
        /// What Millrace calls a token bucket.
        package static let leakyBucket = Algorithm(rawValue: 1)

        package init(rawValue: Int64) { self.rawValue = rawValue }
    }

    /// The options of a request, as a bit mask. Gubernator's other bits mean nothing to Millrace: they say how
    /// gubernator's nodes share their counts.
    package struct Behavior: OptionSet, Sendable {
        package var rawValue: Int64

        /// The duration is the number of a calendar unit.
        package static let durationIsGregorian = Behavior(rawValue: 4)
        /// The key's usage is forgotten.
        package static let resetRemaining = Behavior(rawValue: 8)
        /// A request over the limit takes what is left.
        package static let drainOverLimit = Behavior(rawValue: 32)

        package init(rawValue: Int64) { self.rawValue = rawValue }
    }

    package var name: [UInt8] = []
    package var uniqueKey: [UInt8] = []
    /// The number of tokens. 0 only looks, and a negative number gives tokens back.
    package var hits: Int64 = 0
    package var limit: Int64 = 0
    /// In milliseconds.
    package var duration: Int64 = 0
    package var algorithm: Algorithm = .tokenBucket
    /// 0 means the limit.
    package var burst: Int64 = 0
    package var behavior: Behavior = []

    package init() {}
}
