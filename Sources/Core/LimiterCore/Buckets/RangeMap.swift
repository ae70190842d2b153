extension RangeID {
    /// The bit of the range in a mask.
    @inlinable public var bit: UInt64 { 1 << UInt64(rawValue) }
}

/// The ranges of a mask, in ascending order.
public struct RangeMask: Sequence, IteratorProtocol {
    @usableFromInline var mask: UInt64
    /// The ranges that follow after the last one.
    @usableFromInline var wrapped: UInt64 = 0

    @inlinable public init(_ mask: UInt64) { self.mask = mask }

    /// The ranges of a mask, starting with `start`. Those before it come last.
    @inlinable public init(_ mask: UInt64, from start: RangeID) {
        wrapped = mask & (start.bit - 1)
        self.mask = mask ^ wrapped
    }

    @inlinable public mutating func next() -> RangeID? {
        if mask == 0 { swap(&mask, &wrapped) }
        guard mask != 0 else { return nil }
        defer { mask &= mask - 1 }
        return RangeID(mask.trailingZeroBitCount)
    }
}

/// A value for each of the 64 ranges. The values need not be copyable.
public struct RangeMap<Element: ~Copyable>: ~Copyable {
    @usableFromInline let elements: UnsafeMutablePointer<Element>

    @inlinable public init(_ make: (RangeID) -> Element) {
        elements = .allocate(capacity: RangeID.count)
        for i in 0..<RangeID.count { (elements + i).initialize(to: make(RangeID(i))) }
    }

    @inlinable deinit {
        elements.deinitialize(count: RangeID.count)
        elements.deallocate()
    }

    @inlinable public subscript(range: RangeID) -> Element {
        unsafeAddress { address(of: range) }
        unsafeMutableAddress { elements + range.index }
    }

    /// Where a range's value is stored. The address is valid for as long as this map exists.
    @inlinable package func address(of range: RangeID) -> UnsafePointer<Element> {
        UnsafePointer(elements + range.index)
    }
}
