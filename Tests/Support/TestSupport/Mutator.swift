internal import MillraceBasics

/// Changes valid inputs a little, so that they are wrong but pass the first checks.
public struct Mutator {
    private let corpus: [[UInt8]]
    private let words: [[UInt8]]
    private let nests: Bool
    private var generator: SplitMix64

    /// How many bytes nested values may add. Longer requests are refused before anything parses them.
    private static let maximumNesting = 60_000

    /// It inserts some of the `words`, and extreme numbers.
    ///
    /// - Parameter nests: whether some inputs have values within values, up to thousands of levels. Use it for JSON and
    ///   YAML.
    public init(corpus: [String], words: [String], seed: UInt64, nests: Bool = false) {
        self.nests = nests
        self.corpus = corpus.map { Array($0.utf8) }
        let numbers = [
            "0", "-1", "65536", "2147483648", "4294967295", "9223372036854775807", "9223372036854775808",
            "-9223372036854775808", "18446744073709551616", "99999999999999999999999",
        ]
        self.words = (words + numbers).map { Array($0.utf8) }
        generator = SplitMix64(seed: seed)
    }

    /// A number from 0 to `bound - 1`.
    public mutating func below(_ bound: Int) -> Int { generator.below(bound) }

    /// The next input. One in five is valid, for receivers that need valid input to get into all their states.
    public mutating func next() -> [UInt8] { next(minimumChanges: 0) }

    /// The next input for a parser without state, which learns nothing from the same valid input again.
    public mutating func nextChanged() -> [UInt8] { next(minimumChanges: 1) }

    private mutating func next(minimumChanges: Int) -> [UInt8] {
        var bytes = corpus[below(corpus.count)]
        if nests, generator.chance(oneIn: 200) { generator.nest(&bytes, adding: Self.maximumNesting) }
        for _ in 0..<max(minimumChanges, below(5)) {
            let at = below(bytes.count + 1)
            let end = min(bytes.count, at + 1 + below(12))
            switch below(7) {
            case 0 where at < bytes.count: bytes[at] = UInt8(below(256))
            case 1 where at < bytes.count: bytes[at] ^= 1 << UInt8(below(8))
            case 2: bytes.removeSubrange(at..<end)
            case 3: bytes.insert(contentsOf: bytes[at..<end], at: at)
            case 4: bytes.replaceSubrange(at..<end, with: words[below(words.count)])
            case 5: bytes.removeSubrange(at...)
            default:
                let other = corpus[below(corpus.count)]
                bytes.insert(contentsOf: other[below(other.count + 1)...], at: at)
            }
        }
        return bytes
    }
}
