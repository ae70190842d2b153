import ClusterState
import Holders
import LimiterCore

/// One range while this process owns it: its epoch, its axis and its buckets.
///
/// A tenure decides. It admits requests, lends allowances, and says what the log must cover first; the ``Owner`` turns
/// that into messages and proposals. In all functions `log` is what this node's own replica has applied of the range,
/// and `axis` is the tenure's axis now.
struct Tenure: ~Copyable {
    enum Phase {
        /// The range belongs to another process, or to nobody.
        case none
        case serving
        /// It is being given back: nothing is granted in this epoch ever again, whatever becomes of the proposal.
        case releasing
    }

    /// Requests that wait for the log.
    struct Waiter: Sendable {
        var conversation: UInt64
        var id: BucketID
        var terms: BucketTerms
        var predecessors: [RuleDirectory.Predecessor]
        var group: WaitingGroup
        var since: ClockTime
    }

    var phase = Phase.none
    /// The log index of the assignment that started it; 0 while there is none.
    let epoch: UInt64
    /// When it began.
    let since: ClockTime
    /// The offset from this process's clock to the axis.
    private let offset: Int64
    let parameters: ClusterParameters
    /// Whether a cover of this epoch has been applied. Nothing is granted until then.
    var isCovered = false
    private(set) var buckets: KeyedTable<BucketRecord>
    /// The start of the buckets that this tenure has forgotten, by tolerance class. No slack is added to these floors.
    private(set) var floors = Array(repeating: AxisTime.never, count: BucketID.classes)
    /// How many buckets it has forgotten.
    private(set) var forgotten: UInt64 = 0
    var contention = ContentionTable()
    var returned = ReturnedSpans()
    var receipts = Receipts()
    /// When expired returned time and receipts are dropped next.
    var nextExpiry = AxisTime.never

    /// Whether something was granted since the last cover was proposed.
    var wasUsed = false
    /// Bounds for the next batch of covers.
    var pendingBounds: [Bound] = []
    /// Until this axis time, slow buckets request the bound for their next token in advance.
    var preparesUntil = AxisTime.never
    var waiting: [Waiter] = []

    /// No tenure.
    init() {
        epoch = 0
        since = ClockTime(ns: 0)
        offset = 0
        parameters = ClusterParameters()
        buckets = KeyedTable(capacity: 1)
    }

    /// A new tenure. `axis` is what its axis reads at `now`.
    init(epoch: UInt64, parameters: ClusterParameters, axis: AxisTime, now: ClockTime) {
        phase = .serving
        self.epoch = epoch
        since = now
        self.parameters = parameters
        offset = axis.ns - now.ns
        buckets = KeyedTable(capacity: parameters.bucketsPerRange)
    }

    @inline(__always)
    func axis(at now: ClockTime) -> AxisTime { AxisTime(ns: now.ns + offset) }

    // MARK: Buckets

    /// Returns a bucket and creates its record if there is none. A new record carries over what was used under earlier
    /// versions of the rule.
    mutating func bucket(
        _ id: BucketID, _ terms: BucketTerms, after predecessors: [RuleDirectory.Predecessor],
        log: borrowing RangeState, axis: AxisTime
    ) -> OwnedBucket {
        let known = buckets.find(id).map { buckets[$0] }
        var bucket = OwnedBucket(
            id: id, terms: terms, record: known ?? BucketRecord(tat: start(of: id, terms, log: log)))
        if !predecessors.isEmpty { carryOver(from: predecessors, to: &bucket, log: log, axis: axis) }
        guard known == nil else { return bucket }
        if buckets.isFull { makeRoom(log: log, axis: axis) }
        guard buckets.insert(id, bucket.record) != nil else {
            preconditionFailure("no room for a bucket after making room")
        }
        return bucket
    }

    /// Stores a bucket that was changed after ``bucket(_:_:after:log:axis:)``.
    mutating func update(_ bucket: OwnedBucket) {
        guard let at = buckets.find(bucket.id) else { preconditionFailure("bucket \(bucket.id) was never opened") }
        buckets[at] = bucket.record
    }

    /// Where a bucket without a record starts: at or beyond everything that earlier tenures could hand out, and
    /// everything that this tenure has forgotten.
    private func start(of id: BucketID, _ terms: BucketTerms, log: borrowing RangeState) -> AxisTime {
        let slack = parameters.slack(tolerance: terms.tolerance, exact: terms.isExact)
        let handedOut = max(log.bounds.bound(id), log.floor + slack)
        return max(handedOut + parameters.margin, floors[id.toleranceClass])
    }

    /// Makes room in a full table. It looks at some buckets and removes the full ones, at no cost. If there are none,
    /// it forgets the fullest bucket that it saw and raises the floor of its class to that bucket's `tat`. All buckets
    /// of the class without a record then lose the part of a burst that this one had used.
    private mutating func makeRoom(log: borrowing RangeState, axis: AxisTime) {
        let leastUsed = sweep(128, log: log, axis: axis)
        guard buckets.isFull, let (id, _) = leastUsed, let position = buckets.find(id) else {
            if buckets.isFull { makeRoom(log: log, axis: axis) }
            return
        }
        let tat = buckets[position].tat
        floors[id.toleranceClass] = max(floors[id.toleranceClass], tat)
        buckets.remove(at: position)
        forgotten += 1
    }

    /// Removes full buckets from the next `steps` cells. A full bucket needs no record.
    @discardableResult
    mutating func sweep(_ steps: Int, log: borrowing RangeState, axis: AxisTime) -> (BucketID, Int64)? {
        let isFull = buckets.isFull
        let passed = axis - parameters.margin
        let quiet: AxisTime = axis - 1_000_000_000
        let contention = contention
        func rank(_ id: BucketID, _ record: BucketRecord) -> Int64? {
            // Only a full table needs to evict a bucket.
            guard isFull else { return nil }
            // Evict busy buckets last. They would come straight back, start at their bounds, and lose the tokens in
            // between.
            let isBusy = contention.isBusy(id, known: record.contention, at: axis)
            return id.part(of: record.tat - axis) + (isBusy ? id.part(of: .max) : 0)
        }
        return buckets.sweep(steps, rank: rank) { id, record in
            // While a bound lies ahead or has been proposed, a bucket without a record would start at the bound. So
            // keep the record, which is more exact.
            record.tat <= axis && log.bounds.bound(id) <= passed
                && (max(record.proposed, record.carriedOver) <= axis || isFull)
                // Returns keep a bucket full, so keep its record while lending is paused.
                && (record.lendingPause == 0 || record.tat <= quiet || isFull)
        }
    }

    /// The exact state of the range for its release: all buckets that are not full, sorted by identity, and the floors.
    ///
    /// The next owner adds the margin to all of them. This tenure has done so already, and hands out nothing after the
    /// release. So subtract the margin here. Otherwise each handover would cost another margin.
    func exactState(log: borrowing RangeState, axis: AxisTime) -> (tats: [Bound], floors: [AxisTime]) {
        let margin = parameters.margin
        let bounds = log.bounds.all(after: axis - margin)
        // Without a record, a bucket starts at its bound.
        var tats = bounds.filter { buckets.find($0.id) == nil }
        buckets.forEach { id, record in
            if record.tat > axis { tats.append(Bound(id: id, time: record.tat - margin)) }
        }
        tats.sort { $0.id < $1.id }
        return (tats, zip(floors, log.bounds.floors).map { max($0 - margin, $1) })
    }
}
