// A key was reset or blocked, so what a holder has of its bucket is void.

extension AllowanceTable {
    /// The maximum number of such buckets that a shard remembers. Then it forgets the older half.
    static let maximumForgotten: Int = 1_024

    /// Drops a bucket's allowances and its known `tat`. Tokens that were held before must not come back here: a
    /// reset has returned them already, and those of a blocked key go to its owner.
    package mutating func forget(_ id: BucketID, isReset: Bool, now: ClockTime) {
        if let at = table.find(id) {
            (table[at].end, table[at].tat) = (table[at].start, AxisTime.never.ns)
            var index: UInt16 = table[at].extra
            while index != 0 {
                extras[Int(index) - 1].end = AxisTime.never.ns
                index = extras[Int(index) - 1].next
            }
        }
        if isReset { settled.removeAll { $0.bucket.id == id } }
        if forgotten.count >= AllowanceTable.maximumForgotten {
            let median: ClockTime = forgotten.values.map(\.at).sorted()[forgotten.count / 2]
            forgotten = forgotten.filter { $0.value.at > median }
        }
        forgotten[id] = (now, isReset ? now : forgotten[id]?.resetAt)
    }

    func wasForgotten(_ id: BucketID, since: ClockTime) -> Bool {
        !forgotten.isEmpty && forgotten[id].map { $0.at > since } == true
    }

    func wasReset(_ id: BucketID, since: ClockTime) -> Bool {
        !forgotten.isEmpty && forgotten[id]?.resetAt.map { $0 > since } == true
    }
}
