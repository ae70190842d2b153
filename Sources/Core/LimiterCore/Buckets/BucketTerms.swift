package import MillraceBasics

/// What a bucket's arithmetic depends on: the same numbers in the allowance table, in messages and at the owner.
public struct BucketTerms: Hashable, Sendable, BitwiseCopyable {
    /// `T`: the nanoseconds of virtual time that one unit takes.
    public var emissionInterval: Int64
    /// `tau`: the nanoseconds of virtual time in a full bucket.
    public var tolerance: Int64
    /// Tokens that the arithmetic counts as one.
    public var unit: Int64
    /// Whether every grant must be in the log.
    public var isExact: Bool
    /// The part of ``tolerance`` that is kept for critical requests, in nanoseconds; 0 for none.
    public var criticalReserve: Int64

    public init(emissionInterval: Int64, tolerance: Int64, unit: Int64, isExact: Bool, criticalReserve: Int64 = 0) {
        self.emissionInterval = emissionInterval
        self.tolerance = tolerance
        self.unit = unit
        self.isExact = isExact
        self.criticalReserve = criticalReserve
    }

    /// A bucket with this limit; `criticalReserve` nanoseconds of it are kept for critical requests.
    public init(_ limit: Limit, isExact: Bool = false, criticalReserve: Int64 = 0) {
        self.init(
            emissionInterval: limit.emissionInterval, tolerance: limit.tolerance, unit: limit.unit, isExact: isExact,
            criticalReserve: criticalReserve)
    }

    /// What requests of this priority can use of the bucket, in nanoseconds of virtual time.
    @inline(__always)
    public func room(for priority: Priority) -> Int64 {
        priority == .critical ? tolerance : tolerance &- criticalReserve
    }

    /// The `tat` of a bucket that is exactly empty at `axis`. A later one means debt, or requests that wait.
    @inline(__always)
    package func emptyTat(at axis: AxisTime) -> AxisTime { axis + tolerance }

    /// How far charges can take a bucket into debt, in nanoseconds of virtual time: an hour, or a whole bucket if that
    /// is more.
    public var maximumDebt: Int64 { max(Rule.maximumDelay, tolerance) }

    /// The tokens that a full bucket can pay and owe together.
    package var largestCharge: Int64 { tokens(in: tolerance + maximumDebt) }

    /// How far a busy key's bound may be ahead of its usage, in nanoseconds.
    package var longestLookAhead: Int64 { tolerance / 10 }

    /// The virtual time of tokens that were used already; nil if they exceed a full bucket plus the maximum debt (or
    /// `cost` is negative).
    public func time(ofCharge cost: Int64) -> Int64? {
        guard cost >= 0 else { return nil }
        let units = cost / unit + (cost % unit == 0 ? 0 : 1)
        let (time, overflow) = units.multipliedReportingOverflow(by: emissionInterval)
        return overflow || time > tolerance + maximumDebt ? nil : time
    }

    /// The virtual time that `cost` tokens take, or nil if requests of this priority can never have that many (or
    /// `cost` is negative).
    @inline(__always)
    public func time(of cost: Int64, for priority: Priority) -> Int64? {
        guard cost >= 0 else { return nil }
        let units = unit == 1 ? cost : cost / unit &+ (cost % unit == 0 ? 0 : 1)
        let (time, overflow) = units.multipliedReportingOverflow(by: emissionInterval)
        return overflow || time > room(for: priority) ? nil : time
    }

    /// The whole tokens in `time` nanoseconds of virtual time; 0 if `time` is negative.
    @inline(__always)
    public func tokens(in time: Int64) -> Int64 { time <= 0 ? 0 : time / emissionInterval &* unit }

    /// Two words that are equal only for terms with the same arithmetic, as part of a bucket's identity.
    package var identity: (UInt64, UInt64) { identity(burst: tolerance / emissionInterval * unit) }

    /// The burst and the interval alone are not enough: 50 and 60 million tokens a second both take 100 ns a unit.
    /// Where a unit is more than one token, the interval is at most 200 ns, so it fits below the unit in one word.
    @inline(__always)
    func identity(burst: Int64) -> (UInt64, UInt64) {
        let interval = UInt64(emissionInterval)
        return (unit == 1 ? interval : 1 << 63 | UInt64(unit) << 8 | interval, UInt64(burst))
    }

    /// Whether a token takes over five seconds. Then a crash that cost a few tokens would cost minutes or hours.
    package var hasRareTokens: Bool { emissionInterval > 5_000_000_000 }

    /// Whether a caller's own ``Limit`` can have these terms. Other terms could share their ``identity``.
    var canBeOfCaller: Bool {
        !isExact && criticalReserve == 0 && tolerance % emissionInterval == 0
            && (unit == 1 || emissionInterval <= 2 * Limit.minimumInterval && unit < 1 << 54)
    }

    /// Whether the terms are equal apart from the reserve. Changing the reserve does not create a new version of a
    /// rule.
    package func hasSameArithmetic(as other: BucketTerms) -> Bool {
        var other = other
        other.criticalReserve = criticalReserve
        return self == other
    }

    /// Throws if no owner can compute with these terms, which came from the network.
    package func validate() throws(InvalidValue) {
        guard emissionInterval > 0, tolerance >= emissionInterval, tolerance <= Limit.maximumTolerance, unit > 0,
            !(tolerance / emissionInterval).multipliedReportingOverflow(by: unit).overflow
        else {
            throw InvalidValue("emission interval \(emissionInterval), tolerance \(tolerance), unit \(unit)")
        }
        guard criticalReserve >= 0, criticalReserve <= tolerance - emissionInterval,
            criticalReserve % emissionInterval == 0
        else {
            throw InvalidValue("a reserve of \(criticalReserve) ns of \(tolerance) ns")
        }
    }
}
