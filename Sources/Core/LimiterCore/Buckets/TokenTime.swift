/// What virtual time is worth under one rate: `unit` tokens take `interval` nanoseconds.
package struct TokenTime: Hashable, Sendable, BitwiseCopyable {
    package let interval: Int64
    package let unit: Int64

    package init(interval: Int64, unit: Int64) { (self.interval, self.unit) = (interval, unit) }

    package init(_ terms: BucketTerms) { self.init(interval: terms.emissionInterval, unit: terms.unit) }

    /// The virtual time of so many tokens. It is rounded up, and at most 36 years.
    package func time(of tokens: Int64) -> Int64 {
        guard tokens > 0 else { return 0 }
        return min(Limit.maximumTolerance, (Amount((tokens - 1) / unit + 1) * interval).value)
    }

    /// The same for tokens that come back. It is rounded down.
    package func time(ofReturned tokens: Int64) -> Int64 { time(of: tokens - tokens % unit) }

    /// The virtual time that the tokens in `time` take under another rate. It is rounded up, and at most 36 years.
    package func convert(_ time: Int64, to other: TokenTime) -> Int64 {
        guard time > 0 else { return 0 }
        let product = (UInt128(time) * UInt128(unit)).multipliedFullWidth(by: UInt128(other.interval))
        let divisor = UInt128(interval) * UInt128(other.unit)
        guard product.high < divisor else { return Limit.maximumTolerance }
        let (quotient, remainder) = divisor.dividingFullWidth(product)
        guard quotient < UInt128(Limit.maximumTolerance) else { return Limit.maximumTolerance }
        return Int64(quotient) + (remainder > 0 ? 1 : 0)
    }
}
