import Builtin

extension UnsafeRawPointer {
    /// Asks the processor to fetch this memory, without waiting for it. It has no other effect.
    ///
    /// With many keys, most look-ups wait for memory. A batch can ask for all of it first, and then waits only once.
    @inlinable @inline(__always)
    public func prefetch() {
        // For reading, into all caches, as data.
        Builtin.int_prefetch_RawPointer(_rawValue, Int32(0)._value, Int32(3)._value, Int32(1)._value)
    }
}

extension Array {
    /// Prefetches what an `append` reads first.
    @inlinable @inline(__always)
    package func prefetchCount() {
        // An array keeps its count just before its elements. A prefetch of any address is harmless.
        withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress)?.advanced(by: -16).prefetch() }
    }
}
