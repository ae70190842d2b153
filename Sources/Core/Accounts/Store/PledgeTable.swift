import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The ``Pledges`` of the keys that have any. They count only while their key has a bucket.
struct PledgeTable: Sendable {
    private var pledges: [BucketID: Pledges] = [:]
    private var count: Int = 0

    /// The maximum number of pledges. Beyond it, no key lends or gives a turn, and the rest of a reservation stays
    /// used.
    private static let maximumCount: Int = 1 << 19

    var hasRoom: Bool { count < PledgeTable.maximumCount }
    /// In no order.
    var ids: [BucketID] { Array(pledges.keys) }

    func contains(_ account: BucketID) -> Bool { !pledges.isEmpty && pledges.index(forKey: account) != nil }

    subscript(account: BucketID) -> Pledges { pledges.isEmpty ? Pledges() : pledges[account] ?? Pledges() }

    mutating func set(_ account: BucketID, to own: Pledges?) {
        let new: Int = own?.count ?? 0
        guard new > 0 || !pledges.isEmpty else { return }
        let old: Pledges? = new > 0 ? pledges.updateValue(own!, forKey: account) : pledges.removeValue(forKey: account)
        count += new - (old?.count ?? 0)
    }

    func encode(into writer: inout ByteWriter, _ semantics: Semantics) {
        writer.write(each: pledges.sorted { $0.key < $1.key }) { writer, entry in
            writer.write(entry.key)
            entry.value.encode(into: &writer, semantics)
        }
    }

    mutating func read(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 32)) {
            try set(reader.readBucketID(), to: Pledges(from: &reader, semantics))
        }
    }
}
