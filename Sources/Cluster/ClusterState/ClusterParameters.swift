public import MillraceBasics
public import MillraceLimiterCore

/// Everything that safety depends on besides rules and ranges. It is agreed once, in the log, and is never part of a
/// node's own configuration (design, section 3). All times are in nanoseconds.
public struct ClusterParameters: Hashable, Sendable {
    /// The maximum difference between the rates of two clocks, in parts per billion; 500 ppm by default.
    public var rho: Int64 = DriftBound.standard.partsPerBillion
    /// How long after a cover's stamp the owner may hand out slack.
    public var horizon: Int64 = 750_000_000
    /// How long after the horizon it may still hand out what the log covers.
    public var grace: Int64 = 10_000_000_000
    /// How far any bucket may run ahead of the axis without a log record, in virtual time.
    public var minimumSlack: Int64 = 250_000_000
    /// Beyond ``minimumSlack``, a bucket's slack is its tolerance divided by this, up to ``quietTime``.
    public var slackDivisor: Int64 = 10
    /// The maximum number of bounds of a legacy tenure. Beyond that, the log's state forgets some by raising a floor.
    public var boundsPerRange: Int = 65_536
    /// The number of live keys per range until the log has a budget.
    public var bucketsPerRange: Int = 65_536

    /// The most that the log covers ahead of a quiet key, in virtual time. A crash costs it that, and the horizon.
    @inlinable public static var quietTime: Int64 { 5_000_000_000 }

    public init() {}

    public var drift: DriftBound { DriftBound(partsPerBillion: rho) }

    /// How far clocks may drift apart while a process that has lost its range still spends what it had: `2 rho (horizon
    /// + grace)`.
    @inlinable public var margin: Int64 {
        let product = (horizon + grace).multipliedFullWidth(by: 2 * rho)
        // Owners ask several times for each request, and the wide division is slow.
        if product.high == 0 { return Int64(product.low / 1_000_000_000) + 1 }
        return Int64(1_000_000_000).dividingFullWidth(product).quotient + 1
    }

    /// The log counts the memory for keys in units of this many bytes.
    package static let bytesPerKey: Int = 512

    var initialKeys: Int { bucketsPerRange * RangeID.count }

    /// How far the log may cover a quiet key ahead of need. It is 0 if that would not be enough for one token.
    @inlinable public static func quietTime(emissionInterval: Int64) -> Int64 {
        emissionInterval <= quietTime ? quietTime : 0
    }

    /// How far a bucket may run ahead of `min(axis, horizon)` without a log record.
    @inlinable public func slack(of terms: BucketTerms) -> Int64 {
        min(
            wideSlack(tolerance: terms.tolerance, exact: terms.isExact),
            ClusterParameters.quietTime(emissionInterval: terms.emissionInterval))
    }

    /// The slack that owners of earlier releases use, for a bucket with tolerance `tau`.
    @inlinable public func wideSlack(tolerance tau: Int64, exact: Bool) -> Int64 {
        if exact { return 0 }
        return tau <= minimumSlack ? tau : max(minimumSlack, tau / slackDivisor)
    }

    /// Throws if these parameters cannot be used.
    public func validate() throws(InvalidValue) {
        if !(0...100_000_000).contains(rho) { throw InvalidValue("rho must be from 0 to 100,000,000 ppb, not \(rho)") }
        if !(1_000_000...75_000_000_000).contains(horizon) {
            throw InvalidValue("the horizon must be from 1 ms to 75 s")
        }
        if !(0...600_000_000_000).contains(grace) { throw InvalidValue("the grace must be from 0 to 600 s") }
        if minimumSlack < 0 || slackDivisor < 1 {
            throw InvalidValue("slack must not be negative, and its divisor must be at least 1")
        }
        if !(16...16_777_216).contains(boundsPerRange) {
            throw InvalidValue("boundsPerRange must be from 16 to 16,777,216")
        }
        if !(16...16_777_216).contains(bucketsPerRange) {
            throw InvalidValue("bucketsPerRange must be from 16 to 16,777,216")
        }
    }
}
