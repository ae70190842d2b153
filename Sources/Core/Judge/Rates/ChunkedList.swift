/// A list whose copies share most of their memory, also after one of them has changed.
///
/// The judge changes a copy of each key. With an array, each of 16,000 waiting calls would copy all those before it.
struct ChunkedList<Element: Sendable>: Sendable, RandomAccessCollection, MutableCollection, RangeReplaceableCollection {
    /// All but the last one are full, and none is empty.
    private var chunks: [[Element]] = []
    private(set) var endIndex: Int = 0

    private static var chunkSize: Int { 128 }

    var startIndex: Int { 0 }

    subscript(place: Int) -> Element {
        get { chunks[place / Self.chunkSize][place % Self.chunkSize] }
        set { chunks[place / Self.chunkSize][place % Self.chunkSize] = newValue }
    }

    mutating func append(_ element: Element) {
        if endIndex % Self.chunkSize == 0 { chunks.append([element]) } else { chunks[chunks.count - 1].append(element) }
        endIndex += 1
    }

    /// It takes as long as there are elements from the range's beginning on.
    mutating func replaceSubrange(_ range: Range<Int>, with new: some Collection<Element>) {
        let rest: [Element] = Array(new) + Array(self[range.upperBound...])
        let (whole, part): (Int, Int) = range.lowerBound.quotientAndRemainder(dividingBy: Self.chunkSize)
        if part > 0 { chunks[whole].removeSubrange(part...) }
        chunks.removeSubrange((part > 0 ? whole + 1 : whole)...)
        endIndex = range.lowerBound
        precondition(chunks.count == (endIndex + Self.chunkSize - 1) / Self.chunkSize, "a chunk is missing or empty")
        for element in rest { append(element) }
    }

    /// Faster than a search by the subscript.
    func firstIndex(where isWanted: (Element) -> Bool) -> Int? {
        for (number, chunk) in chunks.enumerated() {
            if let place = chunk.firstIndex(where: isWanted) { return number * Self.chunkSize + place }
        }
        return nil
    }
}

extension ChunkedList: ExpressibleByArrayLiteral {
    init(arrayLiteral elements: Element...) { self.init(elements) }
}
