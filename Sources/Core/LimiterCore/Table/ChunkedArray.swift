public import MillraceBasics

/// An array in chunks. If it has a copy, the first change copies one chunk and not all elements.
@usableFromInline
struct ChunkedArray<Element: Sendable>: Sendable {
    @usableFromInline var chunks: [[Element]] = []
    @usableFromInline var count: Int = 0

    @inlinable static var chunkSize: Int { 32 }

    @inlinable init() {}

    @inlinable init(repeating element: Element, count: Int) { for _ in 0..<count { append(element) } }

    @inlinable subscript(index: Int) -> Element {
        @inline(__always) get { address(of: index).pointee }
        @inline(__always) _modify { yield &chunks[index / Self.chunkSize][index % Self.chunkSize] }
    }

    @inlinable @inline(__always)
    mutating func change(_ index: Int, _ body: (inout Element) -> Void) {
        body(&chunks[index / Self.chunkSize][index % Self.chunkSize])
    }

    /// Where an element is, until the array changes. Reading it from there counts no references.
    @inlinable @inline(__always)
    func address(of index: Int) -> UnsafePointer<Element> {
        precondition(index >= 0 && index < count, "no such element")
        let chunk: UnsafePointer<[Element]> = chunks.withUnsafeBufferPointer {
            $0.baseAddress! + index / Self.chunkSize
        }
        return chunk.pointee.withUnsafeBufferPointer { $0.baseAddress! + index % Self.chunkSize }
    }

    /// Prefetches the address of an element's chunk.
    @inlinable @inline(__always)
    func prefetchList(for index: Int) {
        chunks.withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress! + index / Self.chunkSize).prefetch() }
    }

    /// Prefetches an element, and the header of its chunk, which a change reads.
    @inlinable @inline(__always)
    func prefetch(_ index: Int) {
        let element = UnsafeRawPointer(address(of: index))
        element.prefetch()
        (element - index % Self.chunkSize * MemoryLayout<Element>.stride - 24).prefetch()
    }

    @inlinable mutating func append(_ element: Element) {
        if count % Self.chunkSize == 0 { chunks.append([]) }
        if count % Self.chunkSize == 2 { chunks[chunks.count - 1].reserveCapacity(Self.chunkSize) }
        chunks[chunks.count - 1].append(element)
        count += 1
    }

    @inlinable mutating func removeLast() -> Element {
        let last: Element = chunks[chunks.count - 1].removeLast()
        count -= 1
        if count % Self.chunkSize == 0 { chunks.removeLast() }
        return last
    }
}
