/// Nanoseconds of virtual time, or tokens, that are added up or multiplied.
///
/// The operands come from messages, from callers and from outages of any length. The arithmetic saturates, because
/// external input must never crash the process.
public struct Amount: Hashable, Comparable, Sendable, BitwiseCopyable {
    public var value: Int64

    @inlinable public init(_ value: Int64) { self.value = value }

    @inlinable public static var zero: Amount { Amount(0) }

    @inlinable public static func < (a: Amount, b: Amount) -> Bool { a.value < b.value }

    @inlinable public static func + (a: Amount, b: Int64) -> Amount {
        let (sum, overflow) = a.value.addingReportingOverflow(b)
        return Amount(overflow ? (b > 0 ? .max : .min) : sum)
    }

    @inlinable public static func - (a: Amount, b: Int64) -> Amount {
        let (difference, overflow) = a.value.subtractingReportingOverflow(b)
        return Amount(overflow ? (b < 0 ? .max : .min) : difference)
    }

    @inlinable public static func * (a: Amount, b: Int64) -> Amount {
        let (product, overflow) = a.value.multipliedReportingOverflow(by: b)
        return Amount(overflow ? ((a.value < 0) == (b < 0) ? .max : .min) : product)
    }

    @inlinable public static func += (a: inout Amount, b: Int64) { a = a + b }

    /// `part / total` of it, rounded towards zero: exact, since the intermediate product has 128 bits.
    ///
    /// `part` is from 0 to `total`, and `total` is at least 1.
    @inlinable public func share(_ part: Int64, of total: Int64) -> Int64 {
        total.dividingFullWidth(value.multipliedFullWidth(by: part)).quotient
    }
}
