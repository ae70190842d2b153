package import MillraceLimiterCore

/// What weighs on a key beside its requests: charges, and what it had before a recording began. Times are true time.
package struct OtherUsage: Sendable {
    package struct Name: Hashable, Sendable {
        package var rule: String
        package var key: String

        package init(rule: String, key: String) { (self.rule, self.key) = (rule, key) }
    }

    package typealias Tokens = (time: Int64, tokens: Int64)

    /// What its rate alone was charged at the start.
    package var ofRate: Tokens?
    /// What its quotas had counted at the start, in order. A grant is negative.
    package var ofQuotas: [(period: Period, counted: Tokens)] = []
    package var blockedUntil: Int64 = 0
    /// In order. A fault may have lost any of them.
    package var charges: [Tokens] = []

    /// How long after its time any of this may have come to count, in nanoseconds.
    package static let delay: Int64 = 20_000_000

    package init() {}
}
