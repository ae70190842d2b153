import MillraceBasics
import MillraceLimiterCore

/// Decides which keys a holder remembers: the busiest ones.
///
/// This is a cache of fixed size, in which busy keys replace idle ones. A key that is not in it gets no allowance, so
/// its owner decides each request, and operators do not see it. Each key has two places: with one, two of a hundred
/// busy keys would often share it.
struct HotKeys {
    struct Entry {
        // Placing a new key reads only 56 bytes from the last word of the key on, so keep these three together.
        var key: KeyBytes
        var demand: Demand
        var traffic: KeyTraffic
        var bucket: RequestedBucket
        var shortfall = Shortfall()

        mutating func refresh(now: ClockTime) {
            demand.refresh(now: now)
            traffic.refresh(now: now)
        }
    }

    /// The number of keys that a node remembers.
    static let capacity = 8_192
    /// The number of keys that a client remembers. There may be many clients.
    static let clientCapacity = 2_048
    /// A key that nobody has asked for in this time can be replaced by any other.
    private static let idle: Int64 = 200_000_000

    private var entries: [Entry?]
    /// The identity of each entry. With many quiet keys, most look-ups find another key and touch only this.
    private var ids: [BucketID]
    /// The range of each entry. A key's buckets under different limits have different identities, but the same range.
    private var ranges: [RangeID]

    /// `capacity` is a power of two, and at least 2.
    init(capacity: Int = HotKeys.capacity) {
        precondition(capacity > 1 && capacity & (capacity - 1) == 0, "\(capacity) is not a power of two")
        entries = Array(repeating: nil, count: capacity)
        ids = Array(repeating: .none, count: capacity)
        ranges = Array(repeating: RangeID(0), count: capacity)
    }

    private func cell(_ id: BucketID) -> Int {
        Int(truncatingIfNeeded: id.high ^ (id.low >> 6)) & (entries.count - 1)
    }

    private func find(_ id: BucketID) -> Int? {
        let first = cell(id)
        return ids[first] == id ? first : ids[first ^ 1] == id ? first ^ 1 : nil
    }

    /// Makes a later look-up faster, above all that of a key which is not remembered.
    func prefetchIdentities(near id: BucketID) {
        ids.withUnsafeBufferPointer { ids in
            UnsafeRawPointer(ids.baseAddress! + cell(id)).prefetch()
            UnsafeRawPointer(ids.baseAddress! + (cell(id) ^ 1)).prefetch()
        }
    }

    /// Makes a later ``ask(_:key:asked:requests:now:)`` faster.
    func prefetch(_ id: BucketID) {
        let first = cell(id) & ~1
        prefetchIdentities(near: id)
        entries.withUnsafeBufferPointer { entries in
            // The 56 bytes that it reads may lie in two cache lines.
            for cell in first...first + 1 {
                let entry = UnsafeRawPointer(entries.baseAddress! + cell) + (MemoryLayout<KeyBytes>.size - 8)
                entry.prefetch()
                (entry + 55).prefetch()
            }
        }
    }

    /// The place for a new key: a free one, or else that of the key that has been idle longer; nil if both are busy.
    private func room(for id: BucketID, now: ClockTime) -> Int? {
        let first = cell(id)
        // Operators want to see refused keys, even amid many others. At most one of the two places is kept for them.
        let keepsFirst = isRefused(first, now: now)
        if keepsFirst != isRefused(first ^ 1, now: now) {
            let cell = keepsFirst ? first ^ 1 : first
            return idleSince(cell, now: now) == nil ? nil : cell
        }
        guard let one = idleSince(first, now: now) else {
            return idleSince(first ^ 1, now: now) == nil ? nil : first ^ 1
        }
        guard let other = idleSince(first ^ 1, now: now), other < one else { return first }
        return first ^ 1
    }

    /// Whether the key in this place was refused in the last few seconds.
    private func isRefused(_ cell: Int, now: ClockTime) -> Bool {
        // With many quiet keys, this runs for most requests. So it reads only a few fields, and copies no entry.
        ids[cell] != .none && entries[cell]!.traffic.wasRefused(now: now)
    }

    /// Nil if a busy key has the place.
    private func idleSince(_ cell: Int, now: ClockTime) -> ClockTime? {
        guard ids[cell] != .none else { return ClockTime(ns: .min) }
        let demand = entries[cell]!.demand
        return now - demand.updatedAt < HotKeys.idle && !demand.isNegligible ? nil : demand.updatedAt
    }

    subscript(id: BucketID) -> Entry? { find(id).flatMap { entries[$0] } }

    /// The bucket of a key, without a copy of its whole entry.
    func bucket(_ id: BucketID) -> RequestedBucket? { find(id).map { entries[$0]!.bucket } }

    /// A key's refusals, without a copy of its whole entry.
    func shortfall(_ id: BucketID) -> Shortfall? { find(id).map { entries[$0]!.shortfall } }

    /// Notes that `asked` nanoseconds of virtual time were asked for. Adds the key if there is room.
    mutating func ask(_ bucket: RequestedBucket, key: KeyBytes, asked: Int64, requests: Int64 = 1, now: ClockTime) {
        if let cell = find(bucket.id) {
            entries[cell]!.demand.add(asked, requests: requests)
            return
        }
        guard let cell = room(for: bucket.id, now: now) else { return }
        (ids[cell], ranges[cell]) = (bucket.id, bucket.range)
        entries[cell] = Entry(
            key: key, demand: Demand(asked: asked, now: now), traffic: KeyTraffic(now: now),
            bucket: bucket.with(.normal))
    }

    /// Lets `body` read or change a key's entry. Returns nil if the key is not remembered.
    @discardableResult
    mutating func update<Result>(_ id: BucketID, _ body: (inout Entry) -> Result) -> Result? {
        find(id).map { body(&entries[$0]!) }
    }

    /// Brings a key's figures up to date and returns its entry.
    mutating func refresh(_ id: BucketID, now: ClockTime) -> Entry? {
        update(id) { $0.refresh(now: now) }
        return self[id]
    }

    /// The buckets of a key under the limits that callers have brought. `rule` is 0 if the key belongs to no rule.
    func bucketsOfCallers(_ key: [UInt8], ofRule rule: UInt64, in range: RangeID) -> [BucketID] {
        cells(of: key, ofRule: rule, in: range).filter { entries[$0]!.bucket.isOfCaller }.map { ids[$0] }
    }

    /// Forgets a key of a rule under all its limits, so that operators no longer see its name.
    mutating func remove(_ key: [UInt8], ofRule rule: UInt64, hash: KeyedHash) {
        let range: RangeID = hash.bucket(rule: rule, key: key.span.bytes, identity: (0, 0), tau: 0).0
        for cell in cells(of: key, ofRule: rule, in: range) { (ids[cell], entries[cell]) = (.none, nil) }
    }

    /// The places of a key under all its limits. It reads only the entries of the key's range.
    private func cells(of key: [UInt8], ofRule rule: UInt64, in range: RangeID) -> [Int] {
        var (cells, next): ([Int], Int) = ([], 0)
        // One batch may come here for thousands of keys. In a debug build, iterators would stall the node for seconds.
        ranges.withUnsafeBufferPointer { ranges in
            let (first, count, wanted) = (ranges.baseAddress!, ranges.count, range.rawValue)
            while next < count {
                if first[next].rawValue == wanted { cells.append(next) }
                next += 1
            }
        }
        return cells.filter { cell in
            entries[cell]?.bucket.ruleHash == rule && entries[cell]!.key.withBytes { $0.elementsEqual(key) }
        }
    }

    /// Lets `body` read or change each entry.
    mutating func updateEach(_ body: (inout Entry) -> Void) {
        for cell in ids.indices where ids[cell] != .none { body(&entries[cell]!) }
    }

    /// Calls `body` for each key.
    func forEachEntry(_ body: (Entry) -> Void) {
        for case let entry? in entries { body(entry) }
    }
}
