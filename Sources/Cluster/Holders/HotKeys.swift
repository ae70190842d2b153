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
    /// How far ahead an allowance should cover demand, in nanoseconds.
    private static let demandWindow: Double = 100_000_000
    /// The maximum number of tokens that one message can report as used. Larger numbers are capped.
    private static let maximumNotedUse: Int64 = 1 << 40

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

    /// A holder's weight for a bucket, as its reports state it.
    func weight(of id: BucketID, as role: Holder.Role, now: ClockTime) -> UInt32 {
        switch role {
        case .node: min(Report.maximumWeight, shortfall(id)?.weight(now: now) ?? 1)
        case .client(let weight): weight
        }
    }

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

    /// Counts what the table has decided about a key, and returns its range; nil if the key is not remembered.
    mutating func count(_ use: AllowanceTable.Usage, now: ClockTime) -> RangeID? {
        update(use.id) { entry in
            let interval = entry.bucket.terms.emissionInterval
            let spent = Amount(entry.demand.hasBegun ? use.used / entry.bucket.terms.unit : 0)
            // Refusals count as demand for one whole bucket at most.
            let refused = min((Amount(Int64(use.refused)) * interval).value, entry.bucket.room)
            entry.demand.add((spent * interval + refused).value, requests: (spent + Int64(use.refused)).value)
            entry.traffic.count(admitted: use.used, refused: Int64(use.refused))
            if use.refused > 0 { entry.shortfall.noteRefusal(now: now) }
            return entry.bucket.range
        }
    }

    /// Counts what a client has spent and refused, and returns that as this node's own usage.
    mutating func count(ofClient bucket: RequestedBucket, key: [UInt8], used: Int64, refused: Int64, now: ClockTime)
        -> AllowanceTable.Usage
    {
        let interval = bucket.terms.emissionInterval
        let used = min(used, HotKeys.maximumNotedUse)
        // The numbers come from a message. Each is capped at one whole bucket.
        let maximumTokens = bucket.room / interval
        let spent = self[bucket.id]?.demand.hasBegun == true ? min(maximumTokens, used / bucket.terms.unit) : 0
        let asked = (Amount(spent) + min(maximumTokens, refused)) * interval
        ask(bucket, key: KeyBytes(key), asked: asked.value, requests: (Amount(spent) + refused).value, now: now)
        update(bucket.id) { $0.traffic.count(admitted: used, refused: refused) }
        return AllowanceTable.Usage(id: bucket.id, used: used, refused: Int(refused))
    }

    /// Counts an account's traffic. If the rate is at an owner, its verdicts count the admissions.
    mutating func count(_ view: AccountView, key: KeyBytes, admitted: Int64, refused: Int64, now: ClockTime) {
        let admitted: Int64 = view.rate == nil ? admitted : 0
        guard admitted > 0 || refused > 0 else { return }
        let bucket: RequestedBucket = view.rate ?? view.account
        ask(bucket, key: key, asked: 0, now: now)
        update(bucket.id) { $0.traffic.count(admitted: admitted, refused: refused) }
    }

    /// The virtual time that a key will be asked for in the next tenth of a second. Nil if the key is quiet, or if the
    /// time is less than two tokens, which are too few for an allowance.
    mutating func expectedSpending(
        of id: BucketID, _ terms: BucketTerms, as role: Holder.Role, in directory: RuleDirectory?, now: ClockTime
    )
        -> Double?
    {
        let figures = update(id) { entry in
            entry.refresh(now: now)
            // A turn cannot come earlier when borrowed tokens return. So a key whose callers wait borrows little.
            let borrowsLittle: Bool =
                entry.bucket.maximumWait > Loans.returningTime || directory?.keepsTokens(of: entry.bucket) == true
            let spending: Double = borrowsLittle ? 0 : entry.traffic.spending
            return (entry.demand.isBusy ? Double(entry.demand.level) : 0, spending)
        }
        guard let (demand, spending) = figures else { return nil }
        // In a small bucket, the axis would overtake a long-lived allowance.
        let window = min(HotKeys.demandWindow, Double(terms.room(for: .normal) / role.allowanceDivisor))
        let wanted = min(demand * window, Double(terms.room(for: .normal)))
        guard wanted >= Double(2 * terms.emissionInterval) else { return nil }
        // Demand also counts refusals, and overrates a short burst. What is borrowed would be lost in a crash, so it is
        // at most a quarter of a second's real spending.
        let spent = terms.isExact ? 0 : spending / Double(terms.unit) * Double(terms.emissionInterval)
        let ahead = min(wanted, max(Double(Holder.minimumCredit), spent / 4))
        return ahead >= Double(2 * terms.emissionInterval) ? ahead : nil
    }

    /// The busiest keys whose buckets match. Up to `refused` of them are those with the most refusals.
    mutating func busiest(_ count: Int, refused: Int, now: ClockTime, where matches: (RequestedBucket) -> Bool)
        -> [Entry]
    {
        var found: [Entry] = []
        updateEach { entry in
            entry.refresh(now: now)
            if matches(entry.bucket) { found.append(entry) }
        }
        found.sort { ($1.traffic.perSecond, $0.bucket.id) < ($0.traffic.perSecond, $1.bucket.id) }
        return found.busiest(count, keeping: refused, by: \.traffic.refusedPerSecond)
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
