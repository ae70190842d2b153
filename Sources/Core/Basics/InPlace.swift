/// Keeps the large struct that contains it in one place in memory.
///
/// Swift 6.3 may copy a whole struct to the stack just to call one of its getters. For a node's state, that is
/// kilobytes, several times for each event. The compiler always passes a struct by its address if it contains an
/// existential. An array of none counts too, and takes neither memory nor time.
package struct InPlace: Sendable {
    private let existentials = InlineArray<0, any Sendable>(repeating: ())

    package init() {}
}

extension Span where Element: ~Copyable {
    /// Calls `body` with each index and element. A loop would copy the elements, which is slow for large ones.
    @inlinable @inline(__always)
    package func forEachInPlace(_ body: (Int, borrowing Element) -> Void) { for i in indices { body(i, self[i]) } }

    /// The same for one element.
    @inlinable @inline(__always)
    package func inPlace<Result>(at index: Int, _ body: (borrowing Element) -> Result) -> Result { body(self[index]) }
}
