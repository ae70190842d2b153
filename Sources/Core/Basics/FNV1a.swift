/// The 64-bit FNV-1a hash (Fowler, Noll and Vo). It gives the same value in every process and on every machine.
///
/// It has no secret, so anybody can construct collisions. Do not use it for keys that callers choose.
@usableFromInline package struct FNV1a: Sendable {
    /// The hash of all input so far.
    @usableFromInline package var value: UInt64 = 0xCBF2_9CE4_8422_2325

    package init() {}

    /// Adds a whole number in one step. For numbers below 256, this is the standard step for one byte.
    @inlinable package mutating func combine(_ number: UInt64) { value = (value ^ number) &* 0x100_0000_01B3 }

    /// Returns the hash of `bytes`.
    package static func hash(_ bytes: [UInt8]) -> UInt64 {
        var hash = FNV1a()
        for byte in bytes { hash.combine(UInt64(byte)) }
        return hash.value
    }
}
