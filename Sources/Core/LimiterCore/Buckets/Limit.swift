/// Why a limit is invalid. The text says what to change.
public struct LimitError: Error, Equatable, CustomStringConvertible {
    public var description: String

    public init(_ description: String) { self.description = description }
}

/// The limit of a token bucket: a burst and a refill rate, also as GCRA's emission interval and burst tolerance.
///
/// All arithmetic uses whole nanoseconds of virtual time. The emission interval is rounded *up*, and the tolerance is a
/// multiple of it. So a full bucket holds exactly its burst, and rounding never admits more (ATM Forum Traffic
/// Management 4.1, section 4.4.2; design, section 2).
public struct Limit: Hashable, Sendable, BitwiseCopyable {
    /// The number of tokens refilled per ``period``.
    public let tokens: Int64
    /// The time to refill ``tokens`` tokens, in nanoseconds.
    public let period: Int64
    /// Tokens in a full bucket.
    public let burst: Int64
    /// Tokens that the arithmetic counts as one: 1 up to ten million tokens a second, more above.
    public let unit: Int64
    /// `T`: nanoseconds of virtual time that one unit takes.
    public let emissionInterval: Int64
    /// `tau`: nanoseconds of virtual time in a full bucket.
    public let tolerance: Int64

    /// The longest tolerance: 2^60 ns, about 36 years.
    public static let maximumTolerance: Int64 = 1 << 60
    /// The shortest emission interval of a unit: 100 ns, that is ten million units a second.
    static let minimumInterval: Int64 = 100

    /// A bucket of `burst` tokens that refills at `tokens` tokens per `period` nanoseconds.
    ///
    /// Throws if a number is not positive, or if the bucket would take more than 36 years to fill.
    public init(tokens: Int64, per period: Int64, burst: Int64) throws(LimitError) {
        guard tokens > 0 else { throw LimitError("the rate's tokens must be at least 1, not \(tokens)") }
        guard period > 0 else { throw LimitError("the rate's period must be longer than 0, not \(period) ns") }
        guard burst > 0 else { throw LimitError("the burst must be at least 1 token, not \(burst)") }
        // How many tokens fit into the shortest interval at this rate, rounded up.
        let (high, low) = tokens.multipliedFullWidth(by: Limit.minimumInterval)
        // That number stays below 2^54, so that identities can hold it beside the interval (see ``identity``).
        guard high << 10 | Int64(truncatingIfNeeded: low >> 54) < period else {
            throw LimitError("the rate is too fast to be counted: allow fewer tokens, or count in larger units")
        }
        let perShortest = period.dividingFullWidth((high, low))
        let unit = max(1, perShortest.quotient + (perShortest.remainder > 0 ? 1 : 0))
        let units = burst / unit
        guard units > 0 else {
            throw LimitError("at this rate the burst must be at least \(unit) tokens, not \(burst)")
        }
        let product = period.multipliedFullWidth(by: unit)
        guard product.high < tokens else {
            throw LimitError("the rate is too slow to be counted: use a shorter period")
        }
        let interval = tokens.dividingFullWidth(product)
        let emission = interval.quotient + (interval.remainder > 0 ? 1 : 0)
        let (tolerance, overflow) = emission.multipliedReportingOverflow(by: units)
        guard !overflow, tolerance <= Limit.maximumTolerance else {
            throw LimitError("a burst of \(burst) tokens would take more than 36 years to refill: lower it")
        }
        self.tokens = tokens
        self.period = period
        self.burst = burst
        self.unit = unit
        self.emissionInterval = emission
        self.tolerance = tolerance
    }

    /// `percent` of a full bucket as virtual time: in whole units, rounded up, and at least one unit less than the
    /// whole. Nil if the bucket holds only one unit, which cannot be divided.
    package func part(percent: Int) -> Int64? {
        guard percent > 0 else { return 0 }
        let units = tolerance / emissionInterval
        guard units > 1 else { return nil }
        let part = units / 100 * Int64(percent) + (units % 100 * Int64(percent) + 99) / 100
        return min(part, units - 1) * emissionInterval
    }

    /// The virtual time that `cost` tokens take, or nil if no bucket can ever hold that many (or `cost` is negative).
    public func time(of cost: Int64) -> Int64? { BucketTerms(self).time(of: cost, for: .critical) }

    /// The whole tokens in `time` nanoseconds of virtual time; 0 if `time` is negative.
    public func tokens(in time: Int64) -> Int64 { BucketTerms(self).tokens(in: time) }

    /// ``BucketTerms/identity`` without its division, which would slow down every request that brings a limit.
    @inline(__always)
    package var identity: (UInt64, UInt64) {
        BucketTerms(self).identity(burst: unit == 1 ? burst : burst / unit * unit)
    }

    /// The tokens per second, for display.
    public var ratePerSecond: Double { Double(tokens) * 1e9 / Double(period) }
}
