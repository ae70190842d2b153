/// A list that usually has one element, and then needs no memory of its own.
public struct ShortList<Element>: RandomAccessCollection, MutableCollection, ExpressibleByArrayLiteral {
    @usableFromInline var head: Element?
    /// Nil is cheaper to copy than an empty array.
    @usableFromInline var tail: [Element]?

    @inlinable public init() {}
    @inlinable public init(one element: Element) { head = element }
    @inlinable public init(_ elements: some Sequence<Element>) { for element in elements { append(element) } }
    @inlinable public init(arrayLiteral elements: Element...) { self.init(elements) }

    @inlinable public var startIndex: Int { 0 }
    @inlinable public var endIndex: Int { count }
    @inlinable public var count: Int { head == nil ? 0 : 1 + (tail?.count ?? 0) }

    @inlinable public subscript(index: Int) -> Element {
        @inline(__always) get { index == 0 ? head! : tail![index - 1] }
        @inline(__always) _modify { if index == 0 { yield &head! } else { yield &tail![index - 1] } }
    }

    @inlinable public mutating func append(_ element: consuming Element) {
        if head == nil {
            head = consume element
        } else {
            if tail == nil { tail = [] }
            tail!.append(element)
        }
    }
}

extension ShortList: Sendable where Element: Sendable {}
extension ShortList: Equatable where Element: Equatable {}
extension ShortList: Hashable where Element: Hashable {}
