extension UnsafeRawBufferPointer {
    /// Whether it is this word, in upper or lower case. The word must have only the letters a to z.
    @inline(__always)
    func spells(_ word: StaticString) -> Bool {
        guard count == word.utf8CodeUnitCount else { return false }
        for i in 0..<word.utf8CodeUnitCount where self[i] | 0x20 != word.utf8Start[i] { return false }
        return true
    }
}
