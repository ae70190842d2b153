// A key was reset or blocked, so what a holder has of its bucket is void.

extension AllowanceTable {
    /// The maximum number of resets that a shard remembers. Then it forgets the older half.
    static let maximumResets: Int = 1_024

    /// Drops a bucket's allowances and its known `tat`. After a reset, tokens that were held before do not go back:
    /// the reset has returned them already.
    package mutating func forget(_ id: BucketID, isReset: Bool, now: ClockTime) {
        if let at = table.find(id) {
            (table[at].end, table[at].tat) = (table[at].start, AxisTime.never.ns)
            var index: UInt16 = table[at].extra
            while index != 0 {
                extras[Int(index) - 1].end = AxisTime.never.ns
                index = extras[Int(index) - 1].next
            }
        }
        guard isReset else { return }
        settled.removeAll { $0.bucket.id == id }
        if resets.count >= AllowanceTable.maximumResets {
            let median: ClockTime = resets.values.sorted()[resets.count / 2]
            resets = resets.filter { $0.value > median }
        }
        resets[id] = now
    }

    func wasReset(_ id: BucketID, since: ClockTime) -> Bool { !resets.isEmpty && resets[id].map { $0 > since } == true }
}
