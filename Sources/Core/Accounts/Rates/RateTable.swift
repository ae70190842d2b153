import MillraceBasics
import MillraceLimiterCore

/// The buckets of the rules that live in the log, by their keys' accounts. A full bucket needs no entry.
///
/// Replicas remove full buckets at different moments, so nothing may depend on whether one is still there.
struct RateTable: Sendable {
    private var cells: ShardedTable<RateCell> = ShardedTable()
    /// The pledges of a key count only while it has a cell.
    private var pledges: [BucketID: Pledges] = [:]
    private var pledgeCount: Int = 0
    /// The number of cells that this replica has of each rule.
    private var cellsByRule = WorkTable<UInt64, Int>()
    /// The rules that have changed since the last batch. Their keys get their new rates with the next one, because
    /// only a batch has a time.
    var changedRules: Set<UInt64> = []

    /// The maximum number of pledges. Beyond it, no key lends or gives a turn, and the rest of a reservation stays
    /// used.
    private static let maximumPledges: Int = 1 << 19

    var count: Int { cells.count }
    var hasRoomForPledges: Bool { pledgeCount < RateTable.maximumPledges }
    func count(ofRule rule: UInt64) -> Int { cellsByRule[rule] ?? 0 }
    func prefetch(_ account: BucketID, _ step: LookUpStep) { cells.prefetch(account, step) }

    /// Nil if the key's bucket is full.
    func bucket(of account: BucketID, at now: Int64) -> LoggedBucket? {
        guard let cell = cells[account], cell.keptUntil > now else { return nil }
        return LoggedBucket(cell, pledges.isEmpty ? Pledges() : pledges[account] ?? Pledges(), at: now)
    }

    mutating func store(_ bucket: LoggedBucket?, as account: BucketID) {
        store(bucket?.stored, as: account)
        let new: Int = bucket?.pledges.count ?? 0
        guard new > 0 || !pledges.isEmpty else { return }
        pledgeCount += new - (pledges[account]?.count ?? 0)
        pledges[account] = new > 0 ? bucket!.pledges : nil
    }

    private mutating func store(_ cell: RateCell?, as account: BucketID) {
        let old: UInt64? = cells.set(account, to: cell)?.rule
        guard old != cell?.rule else { return }
        if let old { cellsByRule.add(-1, to: old) }
        if let cell { cellsByRule.add(1, to: cell.rule) }
    }

    /// Changes a key's bucket, unless that is full.
    mutating func update(_ account: BucketID, at now: Int64, _ change: (inout LoggedBucket) -> Void) {
        guard var bucket = bucket(of: account, at: now) else { return }
        change(&bucket)
        store(bucket, as: account)
    }

    /// Visits the keys of some rules whose buckets are not full.
    func forEachKey(of rules: Set<UInt64>, at now: Int64, _ body: (BucketID, RateCell) -> Void) {
        guard rules.contains(where: { cellsByRule[$0] != nil }) else { return }
        cells.forEach { id, cell in if cell.keptUntil > now, rules.contains(cell.rule) { body(id, cell) } }
    }

    /// Removes some full buckets. Every 17 s, at the same entry on all replicas, it also removes their pledges.
    mutating func sweep(_ steps: Int, from before: Int64, to now: Int64) {
        cells.sweep(steps, where: { $0.keptUntil <= now }, removed: { cellsByRule.add(-1, to: $0.rule) })
        guard !pledges.isEmpty, before >> 34 != now >> 34 else { return }
        for account in Array(pledges.keys) { store(bucket(of: account, at: now), as: account) }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at now: Int64) {
        writer.write(cells, where: { $0.keptUntil > now }) { writer, cell in
            writer.write(cell.tat)
            writer.write(cell.keptUntil)
            writer.write(varying: cell.rate.interval - 1)
            writer.write(varying: cell.rate.unit - 1)
            writer.write(cell.rule)
            writer.write(cell.plan)
            writer.write(cell.wasReset)
        }
        writer.write(each: pledges.sorted { $0.key < $1.key }) { writer, entry in
            writer.write(entry.key)
            entry.value.encode(into: &writer)
        }
        writer.write(each: changedRules.sorted()) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 47, for: &cells)) {
            let account: BucketID = try reader.readBucketID()
            let cell = try RateCell(
                tat: reader.readRefillTime(), keptUntil: reader.readRefillTime(),
                rate: TokenTime(
                    interval: reader.readVarying(upTo: Limit.maximumTolerance) + 1,
                    unit: reader.readVarying(upTo: .max - 1) + 1), rule: reader.read(), plan: reader.read(),
                wasReset: reader.readBool())
            store(cell, as: account)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 32)) {
            let (account, own): (BucketID, Pledges) = (try reader.readBucketID(), try Pledges(from: &reader))
            pledgeCount += own.count - (pledges.updateValue(own, forKey: account)?.count ?? 0)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 8)) { changedRules.insert(try reader.read()) }
    }
}
