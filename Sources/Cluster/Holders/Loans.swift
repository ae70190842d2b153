package import MillraceLimiterCore

/// The buckets whose allowances a holder settles with their owners, span by span (design, section 5).
package struct Loans {
    struct Loan {
        var bucket: RequestedBucket
        var key: [UInt8]
        /// The spans last seen in the table.
        var spans: [HeldSpan] = []
        /// When what is left goes back, unless another allowance comes before.
        var due: ClockTime
    }

    /// How long a holder keeps what is left after the last allowance, in nanoseconds.
    static let keepingTime: Int64 = 500_000_000
    /// By when it is back with its owner, even if a node has lent it on to a client at the last moment.
    package static let returningTime: Int64 = 2 * (keepingTime + 2 * lookInterval)
    /// By when nobody can spend it, even if its holders were paused.
    package static let longestLife: Int64 = returningTime + 2 * AllowanceTable.freshTime
    /// How often it looks for loans that are due, in nanoseconds.
    private static let lookInterval: Int64 = 100_000_000

    private var loans: [BucketID: Loan] = [:]
    private var nextLook = ClockTime(ns: .min)
    /// No further bucket gets a long allowance while this many have one.
    private let capacity: Int

    init(capacity: Int) { self.capacity = capacity }

    /// How long to wait for a bucket of which so much is borrowed. That is too short if those tokens get spent.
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
