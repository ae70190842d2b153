import MillraceBasics
import MillraceLimiterCore

/// The buckets of the rules that live in the log, by their keys' accounts. It has their pledges, and the ``KeyStore``
/// has their cells. A full bucket needs neither.
///
/// Replicas remove full buckets at different moments, so nothing may depend on whether one is still there.
struct RateTable: Sendable {
    /// The pledges of a key count only while it has a cell.
    private var pledges: [BucketID: Pledges] = [:]
    private var pledgeCount: Int = 0
    /// The rules that have changed since the last batch. Their keys get their new rates with the next one, because
    /// only a batch has a time.
    var changedRules: Set<UInt64> = []

    /// The maximum number of pledges. Beyond it, no key lends or gives a turn, and the rest of a reservation stays
    /// used.
    private static let maximumPledges: Int = 1 << 19

    var hasRoomForPledges: Bool { pledgeCount < RateTable.maximumPledges }

    func hasPledges(of account: BucketID) -> Bool { !pledges.isEmpty && pledges.index(forKey: account) != nil }

    /// Nil if the key's bucket is full.
    func bucket(of account: BucketID, in keys: borrowing KeyStore, at now: Int64) -> LoggedBucket? {
        guard let cell = keys.rate(of: account), cell.keptUntil > now else { return nil }
        return LoggedBucket(cell, pledges.isEmpty ? Pledges() : pledges[account] ?? Pledges(), at: now)
    }

    mutating func store(_ bucket: LoggedBucket?, as account: BucketID, in keys: inout KeyStore) {
        keys.setRate(of: account, to: bucket?.stored)
        let new: Int = bucket?.pledges.count ?? 0
        guard new > 0 || !pledges.isEmpty else { return }
        pledgeCount += new - (pledges[account]?.count ?? 0)
        pledges[account] = new > 0 ? bucket!.pledges : nil
    }

    /// Removes the pledges that are over: every 17 s, at the same entry on all replicas.
    mutating func sweep(_ keys: inout KeyStore, from before: Int64, to now: Int64) {
        guard !pledges.isEmpty, before >> 34 != now >> 34 else { return }
        for account in Array(pledges.keys) { store(bucket(of: account, in: keys, at: now), as: account, in: &keys) }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, ratesOf keys: KeyImage, at now: Int64, _ semantics: Semantics) {
        writer.write(keys.rates, where: { $0.keptUntil > now }) { writer, cell in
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
            entry.value.encode(into: &writer, semantics)
        }
        writer.write(each: changedRules.sorted()) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader, ratesInto keys: inout KeyStore, _ semantics: Semantics)
        throws(DecodingFailure)
    {
        let count: Int = try reader.readCount(bytesEach: 47)
        keys.reserve(rates: count)
        for _ in 0..<count {
            let account: BucketID = try reader.readBucketID()
            let cell = try RateCell(
                tat: reader.readRefillTime(), keptUntil: reader.readRefillTime(),
                rate: TokenTime(
                    interval: reader.readVarying(upTo: Limit.maximumTolerance) + 1,
                    unit: reader.readVarying(upTo: .max - 1) + 1), rule: reader.read(), plan: reader.read(),
                wasReset: reader.readBool())
            keys.setRate(of: account, to: cell)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 32)) {
            let (account, own): (BucketID, Pledges) = (try reader.readBucketID(), try Pledges(from: &reader, semantics))
            pledgeCount += own.count - (pledges.updateValue(own, forKey: account)?.count ?? 0)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 8)) { changedRules.insert(try reader.read()) }
    }
}
