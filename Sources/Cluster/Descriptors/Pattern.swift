/// A wildcard pattern in which each `*` matches any number of bytes.
struct Pattern: Sendable {
    /// The bytes between the stars. The first and the last piece may be empty: then the pattern begins or ends with a
    /// star.
    private let pieces: [[UInt8]]

    init(_ text: String) {
        pieces = text.utf8.split(separator: UInt8(ascii: "*"), omittingEmptySubsequences: false).map { Array($0) }
    }

    /// Whether the whole string matches.
    ///
    /// Each middle piece takes its earliest match. If a later match would work, the earliest one does too.
    func matches(_ text: String) -> Bool {
        let text = Array(text.utf8)
        guard let first = pieces.first, let last = pieces.last, pieces.count > 1 else { return text == pieces.first }
        guard text.count >= first.count + last.count, text.starts(with: first), text.suffix(last.count) == last[...]
        else { return false }
        var rest = text[first.count..<text.count - last.count]
        for piece in pieces[1..<pieces.count - 1] {
            guard let end = Pattern.end(ofFirst: piece, in: rest) else { return false }
            rest = rest[end...]
        }
        return true
    }

    /// The index just past the first occurrence of `piece`; nil if there is none.
    private static func end(ofFirst piece: [UInt8], in text: ArraySlice<UInt8>) -> Int? {
        var start = text.startIndex
        while start + piece.count <= text.endIndex {
            if text[start...].starts(with: piece) { return start + piece.count }
            start += 1
        }
        return nil
    }
}
