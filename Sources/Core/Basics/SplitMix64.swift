/// A small generator whose whole state is one integer, so that it can be part of a value (Steele, Lea and Flood,
/// "Fast splittable pseudorandom number generators", 2014).
///
/// A run must replay from its seed with every version of Swift. So decision logic uses ``next(below:)`` rather than the
/// standard library's functions, which may change how they map a generator to a range.
package struct SplitMix64: RandomNumberGenerator, Sendable {
    private var state: UInt64

    package init(seed: UInt64) { state = seed }

    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        return SplitMix64.mix(state)
    }

    /// A number in `0..<bound`; the bias is below `bound / 2^64`.
    package mutating func next(below bound: UInt64) -> UInt64 {
        next().multipliedFullWidth(by: bound).high
    }

    /// Spreads the bits of `value`: different values give different results that look random.
    @inlinable package static func mix(_ value: UInt64) -> UInt64 {
        var z = value
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
}
