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

    /// Removes all elements. It keeps its memory, unless a flood has made that large.
    @inlinable
    package mutating func clear() { if !isEmpty { removeAll(keepingCapacity: capacity <= 2_048) } }

    /// Takes back the memory of a list from ``takeAll()``.
    @inlinable
    package mutating func reuse(_ taken: inout [Element]) {
        guard isEmpty, capacity < taken.capacity else { return }
        taken.clear()
        swap(&taken, &self)
    }

    /// Takes all of a list that will soon be as long again. It would grow there in many steps.
    @inlinable
    package mutating func takeBatch() -> [Element] {
        guard !isEmpty else { return [] }
        let taken: [Element] = takeAll()
        if taken.count > 2 { reserveCapacity(Swift.min(taken.count, 256)) }
        return taken
    }
}
