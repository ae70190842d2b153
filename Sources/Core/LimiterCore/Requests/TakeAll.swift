extension Array {
    /// Returns all elements and leaves the array empty.
    ///
    /// Nothing is copied. Keeping the capacity instead would allocate new storage each time, since the caller holds the
    /// old one.
    @inlinable
    package mutating func takeAll() -> [Element] {
        var taken: [Element] = []
        swap(&taken, &self)
        return taken
    }
}
