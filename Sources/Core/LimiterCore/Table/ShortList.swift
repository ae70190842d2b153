/// A list that usually has one element, and then needs no memory of its own. Its iterator copies it, so
/// hot loops use its indices.
public struct ShortList<Element>: RandomAccessCollection, MutableCollection, ExpressibleByArrayLiteral {
    @usableFromInline var head: Element?
    /// Nil is cheaper to copy than an empty array.
    @usableFromInline var tail: [Element]?
    @usableFromInline var used: Int = 0

    @inlinable public init() {}
    @inlinable public init(one element: Element) { (head, used) = (element, 1) }
    @inlinable public init(_ elements: some Sequence<Element>) { for element in elements { append(element) } }
    @inlinable @inline(__always) public init(arrayLiteral elements: Element...) {
        for i in 0..<elements.count { append(elements[i]) }
    }

    @inlinable public var startIndex: Int { 0 }
    @inlinable public var endIndex: Int { count }
    @inlinable public var count: Int { used }

    // A `_read` or `_modify` with two yields is never inlined, and allocates its frame at each use.
    @inlinable public subscript(index: Int) -> Element {
        @inline(__always) get { index == 0 ? head! : tail![index - 1] }
        set { if index == 0 { head = newValue } else { tail![index - 1] = newValue } }
    }

    @inlinable public mutating func append(_ element: consuming Element) {
        used += 1
        if used == 1 {
            head = consume element
        } else {
            if tail == nil { tail = [] }
            tail!.append(element)
        }
    }

    /// Returns all elements and leaves the list empty.
    @inlinable public mutating func takeAll() -> ShortList {
        var taken = ShortList()
        swap(&taken, &self)
        return taken
    }

    @inlinable public func mapped<Result>(_ transform: (Element) -> Result) -> ShortList<Result> {
        var results = ShortList<Result>()
        for i in 0..<used { results.append(transform(self[i])) }
        return results
    }

    @inlinable public static func + (first: ShortList, second: ShortList) -> ShortList {
        var both: ShortList = first
        for element in second { both.append(element) }
        return both
    }
}

extension ShortList: Sendable where Element: Sendable {}
extension ShortList: Equatable where Element: Equatable {}
extension ShortList: Hashable where Element: Hashable {}
