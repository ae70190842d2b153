/// The bytes of a key, which need no array if they are few.
///
/// A front end would allocate that array for each request, and the runtime would free it on another thread.
@usableFromInline
package struct KeyBytes: Hashable, Sendable {
    @usableFromInline typealias Words = (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64)

    /// The bytes of a short key. The last byte is their number.
    @usableFromInline private(set) var words: Words = (0, 0, 0, 0, 0, 0)
    @usableFromInline let stored: [UInt8]?

    /// Shares the array.
    package init(_ array: [UInt8]) { stored = array }

    package init(copying bytes: UnsafeRawBufferPointer) {
        guard bytes.count < MemoryLayout<Words>.size else {
            stored = Array(bytes)
            return
        }
        stored = nil
        withUnsafeMutableBytes(of: &words) { words in
            words.copyMemory(from: bytes)
            words[words.count - 1] = UInt8(bytes.count)
        }
    }

    package var count: Int { stored?.count ?? Int(words.5.littleEndian >> 56) }

    @usableFromInline package static func == (a: KeyBytes, b: KeyBytes) -> Bool {
        a.withBytes { own in b.withBytes { $0.elementsEqual(own) } }
    }
    @usableFromInline package func hash(into hasher: inout Hasher) { withBytes { hasher.combine(bytes: $0) } }

    /// This may allocate.
    package var array: [UInt8] { stored ?? withBytes { Array($0) } }

    @inlinable package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        if let stored { return stored.withUnsafeBytes(body) }
        return withUnsafeBytes(of: words) { body(UnsafeRawBufferPointer(rebasing: $0.prefix(Int($0[$0.count - 1])))) }
    }
}
