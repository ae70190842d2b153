public import MillraceBasics
public import MillraceLimiterCore

extension BucketID {
    @inlinable package static var shards: Range<Int> { 0..<64 }

    /// Its part of a ``ShardedTable``.
    @inlinable package var shard: Int { Int(high >> 58) }
}

/// A ``PagedTable`` in 64 parts, so that no list of pages gets long. A copy shares its memory.
@usableFromInline
package struct ShardedTable<Value: Sendable>: Sendable {
    @usableFromInline var shards: [PagedTable<Value>] = Array(
        repeating: PagedTable(commonBits: 6), count: BucketID.shards.count)
    @usableFromInline package internal(set) var count: Int = 0
    /// The shard that is swept next.
    @usableFromInline var hand: Int = 0
    /// The values that sweeps were asked to look at and have not. They wait until that is worth a few pages.
    @usableFromInline var owedSteps: Int = 0
    /// Whether the last sweep has removed nothing. Then the next one looks at fewer values.
    @usableFromInline var isClean: Bool = false

    @inlinable package init() {}

    @inlinable static var stepsPerShard: Int { 256 }

    @inlinable package subscript(id: BucketID) -> Value? {
        count > 0 ? shards.span.inPlace(at: id.shard) { $0[id] } : nil
    }

    @inline(__always)
    @inlinable package func contains(_ id: BucketID) -> Bool {
        count > 0 && shards.span.inPlace(at: id.shard) { $0.contains(id) }
    }

    /// See ``PagedTable/first(withHigh:where:)``.
    @inlinable package func first(withHigh high: UInt64, where matches: (Value) -> Bool = { _ in true }) -> BucketID? {
        guard count > 0 else { return nil }
        return shards.span.inPlace(at: BucketID(high: high, low: 0).shard) { $0.first(withHigh: high, where: matches) }
    }

    /// Makes a later look-up faster.
    @inlinable package func prefetch(_ id: BucketID, _ step: LookUpStep = .page) {
        if count > 4_096 { shards.span.inPlace(at: id.shard) { $0.prefetch(id, step) } }
    }

    /// Makes room for this many values.
    @inlinable package mutating func reserve(_ count: Int) {
        for i in shards.indices { shards[i].reserve(count / shards.count) }
    }

    /// Stores or removes a value, and returns the one that was there.
    @discardableResult
    @inlinable package mutating func set(_ id: BucketID, to value: Value?) -> Value? {
        guard value != nil || count > 0 else { return nil }
        let old: Value? = shards[id.shard].set(id, to: value)
        count += (value == nil ? 0 : 1) - (old == nil ? 0 : 1)
        return old
    }

    /// See ``PagedTable/replaceAll(_:)``.
    @inlinable package mutating func replaceAll(_ body: (BucketID, Value) -> Value?) {
        for i in shards.indices { shards[i].replaceAll(body) }
        count = shards.reduce(0) { $0 + $1.count }
    }

    /// Looks at about `steps` values. It removes those for which `isRemoved` is true, and passes each to `removed`.
    @inlinable package mutating func sweep(_ steps: Int, where isRemoved: (Value) -> Bool, removed: (Value) -> Void) {
        guard count > 0 else { return }
        owedSteps = min(owedSteps + (isClean ? 1 + steps / 64 : steps), count)
        while owedSteps > 0, owedSteps >= min(Self.stepsPerShard, shards[hand].count), count > 0 {
            let before: Int = shards[hand].count
            if before > 0 {
                shards[hand].sweep(Self.stepsPerShard, where: isRemoved, removed: removed)
                count -= before - shards[hand].count
                isClean = before == shards[hand].count
            }
            owedSteps -= min(Self.stepsPerShard, before)
            hand = (hand + 1) % shards.count
        }
    }

    @inlinable package func forEach(_ body: (BucketID, Value) -> Void) { for shard in shards { shard.forEach(body) } }
    @inlinable package func forEach(inShard shard: Int, _ body: (BucketID, Value) -> Void) {
        shards[shard].forEach(body)
    }

    /// See ``PagedTable/scan(after:_:)``.
    @inlinable package func scan(after last: BucketID?, _ body: (BucketID, Value) -> Bool) -> Bool {
        let first: Int = last?.shard ?? 0
        return (first..<shards.count).allSatisfy { shards[$0].scan(after: $0 == first ? last : nil, body) }
    }
}
