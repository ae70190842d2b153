import LimiterCore

/// The busiest keys of a holder, with their demand.
///
/// This is a direct-mapped cache of fixed size, in which busy keys replace idle ones. A key that is not in it gets no
/// allowance, so its owner decides each request. That costs speed and nothing else.
struct HotKeys {
    struct Entry {
        var bucket: RequestedBucket
        var key: [UInt8]
        /// The demand relative to the refill rate: at 1, tokens are requested as fast as they refill.
        var demand: Double
        /// The virtual time asked for since ``updatedAt``.
        var asked: Amount
        var updatedAt: ClockTime
        /// Decisions in the current second, and rates in the last one.
        var windowStart: ClockTime
        var admitted: Amount
        var refused: Amount
        var admittedPerSecond: Double
        var refusedPerSecond: Double
        var tokens: Int64
        /// The sum of the weights of the node's clients that go short, and when that was reported.
        var clientWeight: UInt32 = 0
        var weighedAt: ClockTime
        /// When a request of this process's own callers was last refused.
        var refusedAt: ClockTime

        mutating func refresh(now: ClockTime) {
            let elapsed = Double(now - updatedAt)
            if elapsed >= 1_000_000 {
                let weight = elapsed / (elapsed + HotKeys.memory)
                demand += weight * (Double(asked.value) / elapsed - demand)
                asked = .zero
                updatedAt = now
            }
            let window = now - windowStart
            if window >= 1_000_000_000 {
                admittedPerSecond = Double(admitted.value) * 1e9 / Double(window)
                refusedPerSecond = Double(refused.value) * 1e9 / Double(window)
                admitted = .zero
                refused = .zero
                windowStart = now
            }
        }
    }

    /// The number of keys that a node remembers.
    static let capacity = 8_192
    /// The number of keys that a client remembers. There may be many clients.
    static let clientCapacity = 2_048
    /// The time constant of ``Entry/demand``, in nanoseconds.
    private static let memory: Double = 50_000_000
    /// A key that nobody has asked for in this time can be replaced by any other.
    private static let idle: Int64 = 200_000_000
    /// How long after a refusal somebody counts as going short.
    private static let hungerLasts: Int64 = Report.presenceLasts

    private var entries: [Entry?]
    /// The identity of each entry. With many quiet keys, most look-ups find another key and touch only this.
    private var ids: [BucketID?]

    /// `capacity` is a power of two.
    init(capacity: Int = HotKeys.capacity) {
        precondition(capacity > 0 && capacity & (capacity - 1) == 0, "\(capacity) is not a power of two")
        entries = Array(repeating: nil, count: capacity)
        ids = Array(repeating: nil, count: capacity)
    }

    private func cell(_ id: BucketID) -> Int {
        Int(truncatingIfNeeded: id.high ^ (id.low >> 6)) & (entries.count - 1)
    }

    private func find(_ id: BucketID) -> Int? { ids[cell(id)] == id ? cell(id) : nil }

    subscript(id: BucketID) -> Entry? { find(id).flatMap { entries[$0] } }

    /// The bucket of a key, without a copy of its whole entry.
    func bucket(_ id: BucketID) -> RequestedBucket? { find(id).map { entries[$0]!.bucket } }

    /// Notes that `asked` nanoseconds of virtual time were asked for. Adds the key if its place is free or taken by a
    /// less busy one.
    mutating func ask(_ bucket: RequestedBucket, key: [UInt8], asked: Int64, now: ClockTime) {
        let cell = cell(bucket.id)
        if ids[cell] == bucket.id {
            // Its rule may have been deleted and added again.
            entries[cell]!.bucket.ruleIndex = bucket.ruleIndex
            entries[cell]!.asked += asked
            return
        }
        if let there = entries[cell], now - there.updatedAt < HotKeys.idle, there.demand > 0.001 || there.asked > .zero
        {
            return
        }
        let longAgo = now + -2 * HotKeys.hungerLasts
        ids[cell] = bucket.id
        entries[cell] = Entry(
            bucket: bucket.with(.normal), key: key, demand: 0, asked: Amount(asked), updatedAt: now, windowStart: now,
            admitted: .zero, refused: .zero, admittedPerSecond: 0, refusedPerSecond: 0,
            tokens: bucket.with(.critical).burst,
            weighedAt: longAgo,
            refusedAt: longAgo)
    }

    /// Notes that a request of this process's own callers was refused.
    mutating func noteRefusal(of id: BucketID, now: ClockTime) {
        guard let cell = find(id) else { return }
        entries[cell]!.refusedAt = now
    }

    /// Notes the sum of the weights of the clients that go short.
    mutating func weigh(_ id: BucketID, clients weight: UInt32, now: ClockTime) {
        guard let cell = find(id) else { return }
        entries[cell]!.clientWeight = weight
        entries[cell]!.weighedAt = now
    }

    /// The weight of all that go short here: that of the clients, and 1 for this process's own callers together. At
    /// least 1.
    func weight(of id: BucketID, now: ClockTime) -> UInt32 {
        guard let entry = self[id] else { return 1 }
        let clients = now - entry.weighedAt < HotKeys.hungerLasts ? Int64(entry.clientWeight) : 0
        return UInt32(clamping: max(1, clients + (now - entry.refusedAt < HotKeys.hungerLasts ? 1 : 0)))
    }

    /// Keeps each key with its rule when rules change their places. Keys of deleted rules get a place that no rule has.
    mutating func renumber(from old: [VersionedRule], to new: [VersionedRule]) {
        let places = old.map { new.place(ofRule: $0.rule.name) ?? RuleDirectory.maximumRules }
        guard !places.elementsEqual(old.indices) else { return }
        for cell in ids.indices where ids[cell] != nil {
            let place = Int(entries[cell]!.bucket.ruleIndex)
            if places.indices.contains(place) { entries[cell]!.bucket.ruleIndex = Int32(places[place]) }
        }
    }

    /// Counts decisions.
    mutating func count(_ id: BucketID, admitted: Int64, refused: Int64, asked: Int64 = 0, tokens: Int64? = nil) {
        guard let cell = find(id) else { return }
        entries[cell]!.admitted += admitted
        entries[cell]!.refused += refused
        entries[cell]!.asked += asked
        if let tokens { entries[cell]!.tokens = tokens }
    }

    /// Brings a key's demand up to date and returns it.
    mutating func demand(for id: BucketID, now: ClockTime) -> Double? {
        guard let cell = find(id) else { return nil }
        entries[cell]!.refresh(now: now)
        return entries[cell]!.demand
    }

    /// Brings a key's demand up to date and returns the entry.
    mutating func refresh(_ id: BucketID, now: ClockTime) -> Entry? {
        demand(for: id, now: now) == nil ? nil : self[id]
    }

    /// Calls `body` for each key that was asked for in the last second.
    func forEachBusy(now: ClockTime, _ body: (Entry) -> Void) {
        for entry in entries {
            if let entry, now - entry.updatedAt < 1_000_000_000 { body(entry) }
        }
    }

    /// The keys with the most decisions lately.
    mutating func top(_ count: Int, now: ClockTime, where matches: (Entry) -> Bool) -> [Entry] {
        var found: [Entry] = []
        for i in entries.indices {
            guard let id = ids[i], let entry = refresh(id, now: now), matches(entry) else { continue }
            found.append(entry)
        }
        found.sort {
            let (a, b) = ($0.admittedPerSecond + $0.refusedPerSecond, $1.admittedPerSecond + $1.refusedPerSecond)
            return a != b ? a > b : $0.bucket.id < $1.bucket.id
        }
        return Array(found.prefix(count))
    }
}
