import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// The records of keys: where they start, how many there may be, and when they end (design, sections 2 and 3).

extension Tenure {
    enum Opening {
        case open(OwnedBucket)
        /// The key is new, and its limit has used up its part of the budget. It would start at this `tat`.
        case noRoom(tat: AxisTime)
        /// The key has no record, and a look needs none. It would start at this `tat`.
        case absent(tat: AxisTime)
        /// The key's record is in another rate than the request names, and is not converted now.
        case otherRate(OwnedBucket)
    }

    /// What a holder wants of a bucket.
    enum Intent {
        /// The holder only reads the bucket, or reports on it.
        case look
        case borrow
        /// The holder takes or returns tokens. That converts the record to its rate, even if the request is refused.
        case change
    }

    /// Returns a bucket, and creates its record if there is none.
    mutating func open(
        _ named: NamedBucket, id: BucketID, to intent: Intent, budget: KeyBudget, log: borrowing RangeState,
        axis: AxisTime
    ) -> Opening {
        let tag: LimitTag = named.tag
        let known = record(of: id, log: log, axis: axis)
        // A look must not create a record with a caller's numbers: they may be wrong, and decide where the key starts.
        if known == nil, intent == .look, tag.isOfCaller { return .absent(tat: start(of: named, log: log)) }
        guard let record = known ?? add(named, id, tag, budget, log: log, axis: axis) else {
            return .noRoom(tat: start(of: named, log: log))
        }
        var bucket = OwnedBucket(id: id, terms: named.terms, record: record)
        bucket.bound = bound(of: record, id, log: log, axis: axis)
        // A full bucket has no usage, so its `tat` is exact again.
        if record.tat <= axis { bucket.record.isEstimate = false }
        if !tags[record.tag].hasSameRate(as: tag) {
            // Do not convert while requests wait for a bound, or two rates could displace each other for ever.
            guard intent == .change, !(awaitsBound(bucket, log: log, axis: axis) && hasWaiters(id)) else {
                return .otherRate(bucket)
            }
            convert(&bucket, to: tag, log: log, axis: axis)
            // Pause lending. If callers alternate between rates, the allowances of one rate would block the others.
            if record.hasLent || record.lendingPause > 0 { bucket.record.lendingPause = Tenure.lendingPause }
        } else if tag.plan != 0, intent == .change, tags[record.tag].plan != tag.plan {
            rename(bucket.id, &bucket.record, to: tag, axis: axis)
        }
        if log.bounds.tags.hasUntagged { passLegacyBound(of: named, &bucket, log: log) }
        if !named.predecessors.isEmpty { carryOver(from: named.predecessors, to: &bucket, log: log, axis: axis) }
        passSlack(of: &bucket, log: log, axis: axis)
        return .open(bucket)
    }

    /// A key's bound in the log's replica. If the axis has passed the bound, the result may be lower.
    func bound(of record: BucketRecord, _ id: BucketID, log: borrowing RangeState, axis: AxisTime) -> AxisTime {
        // Most keys of fast limits have no bound. Their records show that, which saves the look-up.
        let mayHaveOne: Bool =
            record.proposed > axis - parameters.margin || record.loweredAt > log.appliedBounds
        return mayHaveOne ? log.bounds.bound(id) : log.bounds.floor(of: id)
    }

    /// Makes it faster to open this bucket, and to propose its bound.
    @inline(__always)
    func prefetch(_ id: BucketID) {
        buckets.prefetch(id)
        proposed.prefetch()
    }

    /// Stores a bucket that was changed after ``open(_:id:to:budget:log:axis:)``.
    mutating func update(_ bucket: OwnedBucket, axis: AxisTime) {
        guard let at = buckets.find(bucket.id) else { preconditionFailure("bucket \(bucket.id) was never opened") }
        let before = buckets[at].tat
        buckets[at] = bucket.record
        noteActivity(of: bucket, from: before, axis: axis)
    }

    /// The keys for which requests wait for the log.
    func awaitedKeys() -> Set<BucketID> { Set(waiting.compactMap { $0.bucket.key?.id }) }

    func hasWaiters(_ id: BucketID) -> Bool { waiting.contains { $0.hasAsked && $0.bucket.key?.id == id } }

    /// Creates the record of a key without a bound; nil if there is no room. The caller must still call `passSlack`.
    private mutating func add(
        _ named: NamedBucket, _ id: BucketID, _ tag: LimitTag, _ budget: KeyBudget, log: borrowing RangeState,
        axis: AxisTime
    ) -> BucketRecord? {
        if buckets.count >= sweepsAtCount { sweepAll(log: log, axis: axis) }
        var record = BucketRecord(tat: legacyEnd(of: named, log: log))
        // A legacy bucket has its bound under the holder's identity.
        func isLive(_ id: BucketID) -> Bool { log.bounds[id].map { $0.time > axis } ?? false }
        guard
            makeRoom(for: tag, budget, log: log, axis: axis) || isLive(named.id)
                || named.predecessors.contains(where: { isLive($0.id) })
        else { return nil }
        (record.tag, record.isEstimate) = (tags.add(tag), record.tat > axis)
        _ = buckets.insert(id, record)
        // Keys with slack need no note: their buckets are full again within seconds.
        if parameters.slack(of: named.terms) == 0 { addedRecords += 1 }
        return record
    }

    /// The record of a live key, or nil. If only the log's replica knows the key, the record is created from its bound.
    mutating func record(of id: BucketID, log: borrowing RangeState, axis: AxisTime) -> BucketRecord? {
        if let at = buckets.find(id) { return buckets[at] }
        guard let logged = loggedRecord(of: id, log: log, axis: axis) else { return nil }
        var record: BucketRecord = logged.record
        record.tag = tags.add(logged.tag)
        _ = buckets.insert(id, record)
        addedRecords += 1
        if logged.isNoted { revived.append(id) } else { unopenedKeys = max(0, unopenedKeys - 1) }
        if !logged.isNoted { earlier.open(id, at: record.tat, axis: axis) }
        return record
    }

    /// A live key's bucket, for work without a request. It has the record's rate, and the largest possible burst.
    mutating func bucket(of id: BucketID, log: borrowing RangeState, axis: AxisTime) -> OwnedBucket? {
        guard record(of: id, log: log, axis: axis) != nil, var bucket = storedBucket(id) else { return nil }
        bucket.bound = log.bounds.bound(id)
        return bucket
    }

    /// Like ``bucket(of:log:axis:)``, but without the bound, and only if the key has a record.
    func storedBucket(_ id: BucketID) -> OwnedBucket? {
        guard let at = buckets.find(id) else { return nil }
        let tag: LimitTag = tags[buckets[at].tag]
        let terms = BucketTerms(
            emissionInterval: tag.emissionInterval, tolerance: Limit.maximumTolerance, unit: tag.unit, isExact: false)
        return OwnedBucket(id: id, terms: terms, record: buckets[at])
    }

    /// Where a key without a bound of its own starts: at or beyond everything that earlier tenures could hand out.
    private func start(of named: NamedBucket, log: borrowing RangeState) -> AxisTime {
        max(legacyEnd(of: named, log: log), slackEnd(of: named.terms, log: log))
    }

    func slackEnd(of terms: BucketTerms, log: borrowing RangeState) -> AxisTime {
        log.floor + parameters.slack(of: terms) + parameters.margin
    }

    private func legacyEnd(of named: NamedBucket, log: borrowing RangeState) -> AxisTime {
        // Only legacy bounds are under the holder's identity. Most tables have none, and need no look-up.
        let hasLegacy = log.bounds.tags.hasUntagged
        let bound = hasLegacy ? log.bounds.bound(named.id) : log.bounds.floor(of: named.id)
        let wide = parameters.wideSlack(tolerance: named.terms.tolerance, exact: named.terms.isExact)
        return max(bound, log.wideFloor + wide) + parameters.margin
    }

    /// Moves a bucket beyond the slack that a crashed owner may have handed out. This is checked at each opening, since
    /// the slack depends on the terms, and the record may have been created under other terms.
    mutating func passSlack(of bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime) {
        // No slack is longer than the quiet time, so this usually saves a division.
        guard log.floor + ClusterParameters.quietTime + parameters.margin > axis else { return }
        let start: AxisTime = slackEnd(of: bucket.terms, log: log)
        guard start > max(bucket.tat, axis) else { return }
        crashCosts.add(start - max(bucket.tat, axis), to: bucket.id, at: axis)
        (bucket.tat, bucket.record.isEstimate) = (start, true)
        buckets[buckets.find(bucket.id)!] = bucket.record
    }

    // MARK: The budget

    /// Below this number of records, only the ticks remove full buckets.
    static let fewBuckets = 1_024

    /// The number of live keys, as far as the budget is concerned.
    func liveKeys(log: borrowing RangeState) -> Int {
        max(buckets.count + notedKeys(log: log), log.bounds.count + proposed.newKeys)
    }

    func memoryUse(log: borrowing RangeState) -> KeyBudget.Use {
        let resting: Int = notedKeys(log: log) + unopenedKeys
        // Keys of fast limits will have records again, and a table shrinks late.
        let records: Int = max(buckets.count + min(resting, log.bounds.shortLivedCount), (buckets.size - 128) / 4)
        return KeyBudget.Use(
            keys: max(liveKeys(log: log), buckets.count + resting), records: records,
            limits: max(tags.count, log.bounds.tags.count))
    }

    private func hasRoom(for tag: LimitTag, _ budget: KeyBudget, log: borrowing RangeState) -> Bool {
        budget.hasRoom(among: memoryUse(log: log), isOfCaller: tag.isOfCaller) {
            let noted: Int = log.bounds.notes.epoch == epoch ? log.bounds.notes.tags.keys(of: tag) : 0
            let keys: Int = max(tags.keys(of: tag) + noted, log.bounds.tags.keys(of: tag))
            let isFast: Bool = tag.emissionInterval <= ClusterParameters.quietTime
            // Count a limit's records as the total does, or a flood under one limit would leave nothing for the others.
            let records: Int = min(keys, tags.keys(of: tag) + log.bounds.shortLivedCount)
            return KeyBudget.Use(keys: keys, records: isFast ? keys : records)
        }
    }

    /// Saves memory: drops from the records in the next `steps` cells what a note cannot hold, so that notes can
    /// replace them. These keys then wait for the log more often, and fewer of their tokens may come back.
    mutating func simplifyRecords(_ steps: Int, log: borrowing RangeState, axis: AxisTime) {
        // A record made from an earlier tenure's bound starts a margin beyond that bound. Wait until the axis is a
        // margin past that tenure's last cover, or the new bound would lengthen the pause of an empty bucket.
        guard axis >= log.floor - parameters.horizon + parameters.margin else { return }
        var ids: [BucketID] = []
        let awaited: Set<BucketID> = awaitedKeys()
        // Leave out the cost of a crash, which drains by itself. In a bound, it would pause the key after the next
        // crash.
        let start: AxisTime = max(axis, log.floor + parameters.margin)
        buckets.forEach(inCells: sweptCells..<sweptCells + min(steps, buckets.size)) { id, record in
            if record.tat - start > ClusterParameters.quietTime, !awaited.contains(id) { ids.append(id) }
        }
        for id in ids where activities.find(id) == nil && hasRoomForBounds {
            let at: Int = buckets.find(id)!
            var record: BucketRecord = buckets[at]
            record.lendingPause = 0
            if record.hearsOfSpending { record.loans = .something }
            if record.spentEnd != record.tat { (record.spentStart, record.spentEnd) = (.never, .never) }
            if !(0...Tenure.negligibleLookAhead).contains(record.proposed - record.tat) { lowerBound(of: id, &record) }
            buckets[at] = record
        }
    }

    private mutating func makeRoom(
        for tag: LimitTag, _ budget: KeyBudget, log: borrowing RangeState, axis: AxisTime
    ) -> Bool {
        if hasRoom(for: tag, budget, log: log) { return true }
        // A sweep takes some nanoseconds for each cell, and 64 ranges must not keep the node busy with that.
        guard axis - sweptAt > max(100_000_000, Int64(buckets.size) * 10_000) else { return false }
        sweptAt = axis
        sweepAll(log: log, axis: axis)
        return hasRoom(for: tag, budget, log: log)
    }

    private mutating func sweepAll(log: borrowing RangeState, axis: AxisTime) {
        var removed: [Removed] = []
        sweep(.max, takesNotes: false, into: &removed, log: log, axis: axis)
        sweepsAtCount = max(Tenure.fewBuckets, 2 * buckets.count)
        guard unopenedKeys > 0 else { return }
        var opened: Int = notedKeys(log: log)
        buckets.forEach(inCells: 0..<buckets.size) { id, _ in if log.bounds[id] != nil { opened += 1 } }
        unopenedKeys = min(unopenedKeys, max(0, log.bounds.count - opened))
    }

    /// A record that a sweep has removed, with the note that takes its place.
    typealias Removed = (id: BucketID, note: UInt64?)

    /// Removes full buckets from the next `steps` cells, since they need no record. If it `takesNotes`, it also removes
    /// the records of quiet keys. Their notes must be stored at once.
    mutating func sweep(
        _ steps: Int, takesNotes: Bool, into removed: inout [Removed], log: borrowing RangeState, axis: AxisTime
    ) {
        if !removed.isEmpty { removed.removeAll(keepingCapacity: true) }
        let cells: Int = min(steps, buckets.size)
        buckets.forEach(inCells: sweptCells..<sweptCells + cells) { id, record in
            if isFull(record, of: id, log: log, axis: axis) {
                removed.append((id, nil))
            } else if takesNotes, let note = note(for: record, of: id, log: log, axis: axis) {
                removed.append((id, note))
            }
        }
        sweptCells += cells
        for (id, _) in removed { remove(id) }
        buckets.shrink()
    }

    private mutating func remove(_ id: BucketID) {
        let at: Int = buckets.find(id)!
        tags.remove(buckets[at].tag)
        buckets.remove(at: at)
    }

    private func isFull(_ record: BucketRecord, of id: BucketID, log: borrowing RangeState, axis: AxisTime) -> Bool {
        // While a bound lies ahead or has been proposed, a bucket without a record would start at the bound. So keep
        // the record, which is more exact.
        record.tat <= axis && max(record.proposed, record.carriedOver) <= axis && record.loweredAt <= log.appliedBounds
            && bound(of: record, id, log: log, axis: axis) <= axis - parameters.margin
            // Returns keep a bucket full, so keep its record while lending is paused.
            && (record.lendingPause == 0 || record.tat <= axis - 1_000_000_000)
    }
}
