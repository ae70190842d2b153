import LimiterCore

/// A hash table in 64 parts, so that growing stalls a node only for a moment.
struct ShardedTable<Value: BitwiseCopyable & Sendable>: ~Copyable {
    private var shards: RangeMap<KeyedTable<Value>> = RangeMap { _ in KeyedTable(capacity: .max) }
    private(set) var count: Int = 0
    /// The shard that is swept next.
    private var hand: Int = 0

    private static func shard(of id: BucketID) -> RangeID { RangeID(Int(id.high >> 58)) }

    subscript(id: BucketID) -> Value? {
        guard count > 0, let at = shards[Self.shard(of: id)].find(id) else { return nil }
        return shards[Self.shard(of: id)][at]
    }

    /// Stores or removes a value, and returns the one that was there.
    @discardableResult
    mutating func set(_ id: BucketID, to value: Value?) -> Value? {
        let shard: RangeID = Self.shard(of: id)
        guard let at = shards[shard].find(id) else {
            if let value, shards[shard].insert(id, value) != nil { count += 1 }
            return nil
        }
        let old: Value = shards[shard][at]
        if let value {
            shards[shard][at] = value
        } else {
            shards[shard].remove(at: at)
            count -= 1
        }
        return old
    }

    /// Looks at about `steps` cells, and removes the values for which `removing` is true.
    mutating func sweep(_ steps: Int, removing: (Value) -> Bool) {
        let stepsEach: Int = max(16, steps / RangeID.count)
        for _ in 0..<min(RangeID.count, steps / stepsEach + 1) where count > 0 {
            hand = (hand + 1) % RangeID.count
            let before: Int = shards[RangeID(hand)].count
            _ = shards[RangeID(hand)].sweep(stepsEach) { _, value in removing(value) }
            count -= before - shards[RangeID(hand)].count
        }
    }

    /// The entries that match, in any order.
    func all(where isKept: (Value) -> Bool = { _ in true }) -> [(id: BucketID, value: Value)] {
        var all: [(id: BucketID, value: Value)] = []
        all.reserveCapacity(count)
        for shard in RangeID.all { shards[shard].forEach { id, value in if isKept(value) { all.append((id, value)) } } }
        return all
    }
}
