/// The text of a source file. Searches in it ignore line breaks.
struct SourceText {
    let bytes: [UInt8]
    /// The bytes that are not spaces, and where they are.
    private let solid: [UInt8]
    private let positions: [Int]

    init(_ text: String) {
        bytes = Array(text.utf8)
        positions = bytes.indices.filter { [bytes] in !SourceText.isSpace(bytes[$0]) }
        solid = positions.map { [bytes] in bytes[$0] }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\n") }

    subscript(range: Range<Int>) -> String { String(decoding: bytes[range], as: UTF8.self) }

    /// Whether a place begins or ends inside a name, such as `b.c` in `a.b.c`.
    func splitsName(_ place: Range<Int>) -> Bool {
        func isLetter(_ i: Int) -> Bool {
            bytes.indices.contains(i) && Character(Unicode.Scalar(bytes[i])).isLetter
        }
        let (start, end): (Int, Int) = (place.lowerBound, place.upperBound)
        let isMember: Bool =
            start >= 2 && bytes[start - 1] == UInt8(ascii: ".") && bytes[start - 2] != UInt8(ascii: ".")
        return isLetter(start) && (isLetter(start - 1) || isMember) || isLetter(end - 1) && isLetter(end)
    }

    /// Where a piece of code occurs, within a part of the text.
    func places(of code: String, within part: Range<Int>? = nil) -> [Range<Int>] {
        let wanted = code.utf8.filter { !SourceText.isSpace($0) }
        guard let first = wanted.first, wanted.count <= solid.count else { return [] }
        var found: [Range<Int>] = []
        for start in 0...(solid.count - wanted.count) where solid[start] == first {
            guard solid[start..<start + wanted.count].elementsEqual(wanted) else { continue }
            let place = positions[start]..<positions[start + wanted.count - 1] + 1
            if part == nil || part!.lowerBound <= place.lowerBound && place.upperBound <= part!.upperBound {
                found.append(place)
            }
        }
        return found
    }
}
