/// A list of numbers that knows its best suffix: the one with the largest sum, plus the bonus of its first number.
///
/// It is a segment tree, since a busy key has too many admissions to try each pair of them.
struct SuffixSums {
    private struct Part {
        var sum: Int128 = 0
        var best: Int128 = SuffixSums.lowest
    }

    /// Far below all sums, and far from an overflow.
    private static let lowest: Int128 = .min / 2

    /// The root is at 1, and the list is the second half.
    private var tree: [Part]

    /// A list of zeros without a bonus.
    init(count: Int) { tree = Array(repeating: Part(), count: 2 << (Int.bitWidth - count.leadingZeroBitCount)) }

    var best: Int128 { tree[1].best }

    /// A suffix cannot begin with a number that has no bonus.
    mutating func set(_ index: Int, to number: Int128, bonus: Int128?) {
        var at: Int = tree.count / 2 + index
        tree[at] = Part(sum: number, best: number + (bonus ?? Self.lowest))
        while at > 1 {
            at /= 2
            let (left, right) = (tree[2 * at], tree[2 * at + 1])
            tree[at] = Part(sum: left.sum + right.sum, best: max(left.best + right.sum, right.best))
        }
    }
}
