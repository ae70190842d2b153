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

extension KeyBytes {
    /// A key without a reference: up to 39 bytes and their number, or a mark that they are too many.
    package struct Short: BitwiseCopyable, Sendable {
        fileprivate var words: (UInt64, UInt64, UInt64, UInt64, UInt64)

        package var isTooLong: Bool { words.4 == .max }
    }

    package var short: Short {
        guard count < MemoryLayout<Short>.size else { return Short(words: (0, 0, 0, 0, .max)) }
        if let stored { return stored.withUnsafeBytes { KeyBytes(copying: $0).short } }
        // The last word has nothing but the number of bytes, and the word before it has room for that.
        return Short(words: (words.0, words.1, words.2, words.3, words.4 | words.5))
    }

    /// Nil if the key was too long.
    package init?(_ short: Short) {
        guard !short.isTooLong else { return nil }
        let (all, lastByte) = (short.words, (UInt64(0xFF) << 56).littleEndian)
        (words, stored) = ((all.0, all.1, all.2, all.3, all.4 & ~lastByte, all.4 & lastByte), nil)
    }
}
