import MillraceLimiterCore

/// Tokens that a caller has got or given back. The caller cannot tell the moment, only that it lies between two times.
struct TokenUse {
    enum Kind {
        case take(Priority)
        /// It took effect when its turn came.
        case turn
        /// It took effect when its debt was paid.
        case charge
        case giveBack
    }

    var kind: Kind
    var tokens: Int64
    /// In true time. Without an answer, tokens that are given back may arrive at any later time.
    var earliest: Int64
    var latest: Int64
    /// Whether the caller knew that the rule was in the log, so that no owner has decided.
    var isOfLog: Bool = false
    /// What a reservation has not used, and when its caller said so.
    var rest: (tokens: Int64, since: Int64)?

    var isGiveBack: Bool { if case .giveBack = kind { true } else { false } }
}

extension [TokenUse] {
    /// The interval that has admitted the most beyond its refill, with that many tokens; nil if nothing was admitted.
    ///
    /// An admission counts in the intervals that contain all its possible times. A reservation's rest counts too, if
    /// the interval ends before the reservation does. Tokens that were given back are subtracted in the intervals that
    /// contain any of their times.
    func fullestInterval(refillPerNanosecond rate: Double) -> (tokens: Double, end: Int64)? {
        // Each step changes the intervals that begin by `start` and do not end before `end`.
        var steps: [(start: Int64, end: Int64, tokens: Double)] = []
        for use in self {
            guard !use.isGiveBack else {
                steps.append((use.latest, use.earliest, -Double(use.tokens)))
                continue
            }
            steps.append((use.earliest, use.latest, Double(use.tokens)))
            if let rest = use.rest { steps.append((use.earliest, rest.since, -Double(rest.tokens))) }
        }
        steps.sort { ($0.start, $1.tokens) < ($1.start, $0.tokens) }
        var starts = SuffixSums(count: steps.count)
        var fullest: (tokens: Double, end: Int64)?
        for i in steps.indices.sorted(by: { (steps[$0].end, steps[$0].tokens) < (steps[$1].end, steps[$1].tokens) }) {
            let (start, end, tokens) = steps[i]
            starts.set(i, to: tokens, bonus: tokens > 0 ? rate * Double(start) : -.infinity)
            guard tokens > 0, case let level = starts.best - rate * Double(end), level > fullest?.tokens ?? -.infinity
            else { continue }
            fullest = (level, end)
        }
        return fullest
    }
}

/// A list of numbers that knows its best suffix: the one with the largest sum, plus the bonus of its first number.
///
/// It is a segment tree, since a busy key has too many admissions to try each pair of them.
private struct SuffixSums {
    /// The root is at 1, and the list is the second half.
    private var tree: [(sum: Double, best: Double)]

    init(count: Int) {
        let leaves: Int = 1 << (Int.bitWidth - count.leadingZeroBitCount)
        tree = Array(repeating: (0, -.infinity), count: 2 * leaves)
    }

    var best: Double { tree[1].best }

    mutating func set(_ index: Int, to number: Double, bonus: Double) {
        var at: Int = tree.count / 2 + index
        tree[at] = (number, number + bonus)
        while at > 1 {
            at /= 2
            let (left, right) = (tree[2 * at], tree[2 * at + 1])
            tree[at] = (left.sum + right.sum, max(left.best + right.sum, right.best))
        }
    }
}
