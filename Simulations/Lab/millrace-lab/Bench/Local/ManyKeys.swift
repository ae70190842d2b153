import MillraceLimiterCore

/// Measures decisions for many keys in random order, and the same work in C.
final class ManyKeys {
    private static let shards = 64

    private let path: SharedAllowances
    private let drift = DriftBound(partsPerBillion: 500_000)
    private let table: TableWalk
    private let ids: [BucketID]
    private let limit: Limit
    private var mistakes = 0
    /// The clock does not move during a pass. The measurement of the hot key includes reading a clock.
    private let now = ClockTime(ns: 1_000_000_000)

    init(count: Int) throws(LocalBench.Failure) {
        guard count > 0 else { throw LocalBench.Failure(description: "at least one key is needed, not \(count)") }
        // Shards fill a little unevenly.
        let capacity = count + count / 10 + 4096
        path = SharedAllowances(capacity: capacity, shards: ManyKeys.shards, clock: { ClockTime(ns: 0) })
        guard let table = TableWalk(capacity: capacity, shards: ManyKeys.shards) else {
            throw LocalBench.Failure(description: "no memory for a table of \(count) keys: ask for fewer")
        }
        self.table = table
        do {
            limit = try Limit(tokens: 1000, per: 1_000_000_000, burst: 1000)
        } catch {
            throw LocalBench.Failure(description: "\(error)")
        }
        let hash = KeyedHash(secret: (1, 2))
        var ids: [BucketID] = []
        ids.reserveCapacity(count)
        for i in 0..<count {
            let key = Array("user:\(i)".utf8)
            ids.append(hash.bucket(rule: 7, key: key.span.bytes, identity: (1, 0), tau: limit.tolerance).1)
        }
        for id in ids {
            let installed = path.withTable(for: id) { table in
                table.install(
                    id, span: (AxisTime(ns: 0), AxisTime(ns: 1 << 61)), tat: AxisTime(ns: 1 << 61), base: 0, tag: 1,
                    scaled: 0)
            }
            guard installed, table.insert(id, end: 1 << 61) else {
                throw LocalBench.Failure(description: "the tables cannot hold \(count) keys")
            }
        }
        // Sort by another hash, so that the order differs from the order of insertion and from that of the cells.
        self.ids = ids.sorted { $0.low &* 0x9e37_79b9_7f4a_7c15 < $1.low &* 0x9e37_79b9_7f4a_7c15 }
    }

    var isSound: Bool { mistakes == 0 }

    // In both measurements, the position of the next key depends on the record of the last one, although it always
    // moves by one. Otherwise the processor would work on several keys at once, which does not happen with real
    // requests.

    func decide() {
        var bucket = RequestedBucket(id: ids[0], range: RangeID(rawValue: 0), limit: limit)
        var i = 0
        while i < ids.count {
            bucket.id = ids[i]
            guard let decision = path.decide(bucket, cost: 1, drift: drift, now: now), decision.isAllowed else {
                mistakes += 1
                return
            }
            i &+= 1 &+ Int(decision.remaining &>> 62)
        }
    }

    func reference() {
        let scaled = drift.longest(now.ns)
        let time = limit.emissionInterval
        var i = 0
        while i < ids.count {
            let rest = table.spend(ids[i], time: time, scaled: scaled)
            guard rest >= 0 else {
                mistakes += 1
                return
            }
            i &+= 1 &+ Int(rest &>> 62)
        }
    }
}
