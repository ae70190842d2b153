package import MillraceLimiterCore

/// The buckets whose allowances a holder settles with their owners, span by span (docs/internals/owners.md, "Holders").
///
/// At `1/min`, an allowance of 10 tokens ends at least ten minutes ahead of the axis, so it does not expire soon. If
/// the holder spends 3, it returns the other 7 half a second after its last allowance of that bucket.
package struct Loans {
    struct Loan {
        var bucket: RequestedBucket
        var key: [UInt8]
        /// The spans last seen in the table.
        var spans: [HeldSpan] = []
        /// When the rest goes back, unless another allowance comes first.
        var due: ClockTime
    }

    /// How long a holder keeps what is left after the last allowance, in nanoseconds.
    static let keepingTime: Int64 = 500_000_000
    /// The time in which a loan is back with its owner, even if a node has lent it on to a client at the last moment.
    package static let returningTime: Int64 = 2 * (keepingTime + 2 * lookInterval)
    /// The time after which nobody can spend a loan, even if its holders were paused.
    package static let longestLife: Int64 = returningTime + 2 * AllowanceTable.freshTime
    /// How often the holder looks for loans that are due, in nanoseconds.
    private static let lookInterval: Int64 = 100_000_000

    private var loans: [BucketID: Loan] = [:]
    private var nextLook = ClockTime(ns: .min)
    /// No further bucket gets a long allowance while this many have one.
    private let capacity: Int

    init(capacity: Int) { self.capacity = capacity }

    /// Shortens a refused caller's `wait` by the `borrowed` time, which may come back, but not below ``returningTime``.
    /// The result is too short if the borrowed tokens get spent.
    package static func wait(_ wait: Int64, borrowed: Int64) -> Int64 {
        max(wait - borrowed, min(wait, returningTime))
    }

    var isEmpty: Bool { loans.isEmpty }

    subscript(id: BucketID) -> Loan? {
        get { loans.isEmpty ? nil : loans[id] }
        set { loans[id] = newValue }
    }

    func hasRoom(for id: BucketID) -> Bool { loans.count < capacity || loans[id] != nil }

    /// The buckets of all loans, in ascending order.
    var all: [BucketID] { loans.keys.sorted() }

    /// Lets the rest of a bucket's allowances go back with the next tick, even if they are short.
    mutating func end(_ bucket: RequestedBucket, key: [UInt8]) {
        guard hasRoom(for: bucket.id) else { return }
        nextLook = ClockTime(ns: .min)
        loans[bucket.id] = Loan(bucket: bucket, key: key, spans: loans[bucket.id]?.spans ?? [], due: nextLook)
    }

    /// The buckets whose loans are due, in ascending order.
    mutating func due(at now: ClockTime) -> [BucketID] {
        guard !loans.isEmpty, now >= nextLook else { return [] }
        nextLook = now + Loans.lookInterval
        return loans.compactMap { $0.value.due <= now ? $0.key : nil }.sorted()
    }
}

extension AxisSpan {
    /// Whether this allowance is long: see ``HeldSpan/longLife``.
    package func isLong(at axis: AxisTime) -> Bool { end - axis > HeldSpan.longLife }
}
