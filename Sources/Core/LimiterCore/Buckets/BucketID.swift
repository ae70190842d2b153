import MillraceBasics

/// The identity of a bucket: a keyed 128-bit hash of everything its arithmetic depends on
/// (docs/internals/owners.md, "Records").
///
/// The lowest six bits are not part of the hash. They are the bucket's *tolerance class*, the power of two that covers
/// its `tau`. So a table that forgets a bucket knows which floor to raise without storing anything else.
public struct BucketID: Hashable, Comparable, Sendable, BitwiseCopyable, CustomStringConvertible {
    public let high: UInt64
    public let low: UInt64

    /// How many tolerance classes there are.
    public static let classes = 64

    /// The identity as read from a message or a log entry. No identity has a `high` of 0; it is read as 1.
    @inlinable public init(high: UInt64, low: UInt64) {
        self.high = high == 0 ? 1 : high
        self.low = low
    }

    @inlinable init(uncheckedHigh high: UInt64) {
        self.high = high
        low = 0
    }

    /// The mark of an empty cell in a table.
    @inlinable package static var none: BucketID { BucketID(uncheckedHigh: 0) }

    /// The identity for a hash of a bucket with tolerance `tau`.
    @inline(__always)
    init(hash: (UInt64, UInt64), tau: Int64) {
        // 0 marks an empty cell in a table, so one hash value in 2^64 is remapped.
        high = hash.0 == 0 ? 1 : hash.0
        low = (hash.1 & ~63) | UInt64(BucketID.toleranceClass(of: tau))
    }

    /// The class of a tolerance: `ceil(log2(tau))`.
    @inline(__always)
    static func toleranceClass(of tau: Int64) -> Int { tau <= 1 ? 0 : 64 - (tau - 1).leadingZeroBitCount }

    /// The class of this bucket's tolerance: `tau` is at most `1 << toleranceClass`.
    @inlinable public var toleranceClass: Int { Int(low & 63) }

    /// `time` nanoseconds of virtual time as a fraction of a full bucket of this class, in units of 2^-40. The result
    /// is clamped to between zero and four full buckets.
    public func part(of time: Int64) -> Int64 {
        let kind = toleranceClass
        let time = min(max(0, time), kind < 61 ? 4 << kind : .max)
        return kind <= 40 ? time << (40 - kind) : time >> (kind - 40)
    }

    @inlinable public static func == (a: BucketID, b: BucketID) -> Bool { a.high == b.high && a.low == b.low }

    /// One word of a keyed hash is enough to tell buckets apart in a dictionary.
    @inlinable public func hash(into hasher: inout Hasher) { hasher.combine(low) }

    @inlinable public static func < (a: BucketID, b: BucketID) -> Bool {
        a.high != b.high ? a.high < b.high : a.low < b.low
    }

    public var description: String { high.hexadecimal() + low.hexadecimal() }
}

/// One of the 64 fixed parts of the key space. Each has one owner at a time (design, section 3).
public struct RangeID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable, CustomStringConvertible {
    public let rawValue: UInt8

    /// The number of ranges. It never changes.
    public static let count = 64

    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    @inlinable public init(_ index: Int) { rawValue = UInt8(index) }

    @inlinable public var index: Int { Int(rawValue) }

    public static let all: [RangeID] = (0..<count).map { RangeID($0) }

    @inlinable public static func < (a: RangeID, b: RangeID) -> Bool { a.rawValue < b.rawValue }

    public var description: String { String(rawValue) }
}
