import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// One range while this process owns it: its epoch, its axis and its buckets (design, section 3).
///
/// A tenure decides. It admits requests, lends allowances, and says what the log must cover first. The ``Owner`` turns
/// these decisions into messages and proposals. For example, at `10/s` and axis 100.0, a request for 4 tokens of a full
/// bucket gets the span [100.0, 100.4), and the key's `tat` becomes 100.4. Start reading at `Tenure+Granting.swift`.
///
/// In all functions, `log` is what this node's own replica has applied of the range, and `axis` is the axis now.
struct Tenure: ~Copyable {
    enum Phase {
        /// The range belongs to another process, or to nobody.
        case none
        case serving
        /// The range is being released. Nothing is granted in this epoch again, even if the release fails.
        case releasing
    }

    /// Requests that wait for the log.
    struct Waiter: Sendable {
        var conversation: UInt64
        var bucket: NamedBucket
        var group: WaitingGroup
        var since: ClockTime
        /// Whether the tenure has asked the log for a bound for these requests.
        var hasAsked = false
        /// The requests cannot pass before the log has applied this many of the tenure's bounds; 0 if unknown.
        var neededBounds: UInt64 = 0
        /// Set for a reset or a return of tokens that is done, and waits for its lowered bound. `used` is the usage
        /// that the verdict shows. The verdict is sent when the log has applied `bounds` bounds.
        var lowering: (used: Int64, bounds: UInt64)?

        /// Whether this is a return of tokens that is done. Repeating it at the next owner would return them twice.
        var isReturned: Bool { lowering != nil && group.purpose != .reset }

        /// The verdict about a reset or a return, once the log has the lowered bound.
        func confirmation(at axis: AxisTime) -> Verdict {
            Verdict(looking: group, at: axis, tat: axis + (lowering?.used ?? 0))
        }

        /// The name of its `k`-th request's admission.
        func admission(_ k: Int, axis: AxisTime) -> AdmissionID {
            AdmissionID(conversation: conversation, ticket: group.firstTicket &+ UInt64(k), axis: axis)
        }

        /// Removes the first request, and returns the verdict that admits it with a span that ends at `end`.
        mutating func takeFirst(endingAt end: AxisTime, shown: AxisTime, axis: AxisTime) -> Verdict {
            defer { (group.firstTicket, group.count) = (group.firstTicket + 1, group.count - 1) }
            var verdict = Verdict(
                firstTicket: group.firstTicket, count: 1, outcome: .decided, admitted: 1, axis: axis, tat: end)
            verdict.refusalTat = shown
            return verdict
        }
    }

    var phase = Phase.none
    /// The log index of the `assign` entry that began the tenure; 0 if there is no tenure.
    let epoch: UInt64
    /// When it began.
    let since: ClockTime
    /// The offset from this process's clock to the axis.
    private let offset: Int64
    let parameters: ClusterParameters
    /// Whether a cover of this epoch has been applied. Nothing is granted until then.
    var isCovered = false
    var buckets = KeyedTable<BucketRecord>(capacity: .max)
    var tags = LimitTags()
    /// The number of cells of ``buckets`` that sweeps have visited. The next sweep continues there.
    var sweptCells: Int = 0
    /// The number of records added since the last tick that a sweep may replace by notes.
    var addedRecords: Int = 0
    /// An upper limit for the keys that have a bound from an earlier tenure, and no record yet. They count for the
    /// budget.
    var unopenedKeys: Int = 0
    /// The keys whose records were made from their notes since the last tick. Those notes are out of date.
    var revived: [BucketID] = []
    /// The full buckets are removed when there are this many records.
    var sweepsAtCount = Tenure.fewBuckets
    /// When full buckets were last removed to make room for a new key.
    var sweptAt = AxisTime.never
    var shares = FairShare()
    var returned = ReturnedSpans()
    var turns = Turns()
    var earlier = EarlierTenures()
    var crashCosts = CrashCosts()
    /// From this axis time on, nobody can spend a span of this tenure.
    var lentUntil: AxisTime = .never
    /// The tenure has proposed the exact bounds for all moves of rules up to this log entry.
    var movedUpTo: LogIndex = 0
    /// When expired returned time is dropped next.
    var nextExpiry = AxisTime.never
    /// The recent spending of busy keys, and of keys whose bounds may have to fall.
    var activities = KeyedTable<Activity>(capacity: .max)
    /// The long allowances of the keys in ``activities``.
    var longAllowances = LentSpans(capacity: 4 * Tenure.maximumActivities)
    /// The keys in ``activities`` that still have allowances out under an earlier rate.
    var earlierLoans: [BucketID: EarlierLoans] = [:]
    /// The keys that have lent short allowances, and have not been full since.
    var reported = KeyedTable<ReportedUsage>(capacity: .max)
    /// When ``activities`` are reviewed next.
    var nextReview = AxisTime.never
    /// When the leader last asked for the range.
    var wantedAt = AxisTime.never
    /// Keys whose records or bounds may still be in an earlier rate of their rule.
    var outdated: [BucketID] = []

    /// Whether something was granted since the last cover was proposed.
    var wasUsed = false
    var proposed = ProposedBounds()
    /// Until this axis time, slow buckets request the bound for their next token in advance.
    var preparesUntil = AxisTime.never
    var waiting: [Waiter] = []

    /// No tenure.
    init() {
        self.init(epoch: 0, parameters: ClusterParameters(), axis: .never, now: ClockTime(ns: 0))
        phase = .none
    }

    /// A new tenure. `axis` is what its axis reads at `now`.
    init(epoch: UInt64, parameters: ClusterParameters, axis: AxisTime, now: ClockTime) {
        phase = .serving
        self.epoch = epoch
        since = now
        self.parameters = parameters
        offset = axis.ns - now.ns
    }

    @inline(__always)
    func axis(at now: ClockTime) -> AxisTime { AxisTime(ns: now.ns + offset) }

    /// The state of the range for its release, sorted by identity: the `tat` of each key whose bound is not exact.
    ///
    /// The next owner adds the margin to each `tat`. That is needless after a release, because this tenure hands out
    /// nothing more. So the margin is subtracted here, or each handover would cost every key another margin.
    func exactState(log: borrowing RangeState, axis: AxisTime) -> [Bound] {
        var tats: [Bound] = []
        let isLarge: Bool = liveKeys(log: log) > Command.maximumBounds
        forEachRecord(log: log, axis: axis) { id, record, tag in
            guard !hasExactBound(id, record, isLarge: isLarge, log: log, axis: axis) else { return }
            tats.append(Bound(id: id, time: max(.never, record.tat - parameters.margin), tag: tag))
        }
        return tats.sorted { $0.id < $1.id }
    }

    /// Visits the keys that have a record, and those that have a note unless the table is large.
    func forEachRecord(log: borrowing RangeState, axis: AxisTime, _ body: (BucketID, BucketRecord, LimitTag) -> Void) {
        buckets.forEach { id, record in body(id, record, tags[record.tag]) }
        guard liveKeys(log: log) <= Command.maximumBounds, notedKeys(log: log) > 0 else { return }
        for bound in log.bounds.all() where buckets.find(bound.id) == nil {
            guard case (let record, let tag, true)? = loggedRecord(of: bound.id, log: log, axis: axis) else { continue }
            body(bound.id, record, tag)
        }
    }

    /// The most that the bound of a quiet, slow key is ahead of its `tat`, in nanoseconds. The release of a large table
    /// leaves such bounds as they are. It would otherwise list millions of keys, and not end in time.
    static let negligibleLookAhead: Int64 = 2 * CoverBatches.maximumCommitTime

    /// Whether the log's bound is close enough to the key's `tat`, so that a release can omit the key.
    private func hasExactBound(
        _ id: BucketID, _ record: BucketRecord, isLarge: Bool, log: borrowing RangeState, axis: AxisTime
    ) -> Bool {
        guard record.loweredAt <= log.appliedBounds else { return false }
        let bound = log.bounds.bound(id)
        guard record.tat > axis else { return max(bound, record.proposed) <= axis - parameters.margin }
        // The next owner starts a margin beyond the bound.
        let ahead = isLarge ? Tenure.negligibleLookAhead : -parameters.margin
        return record.proposed == bound && (-parameters.margin...ahead).contains(bound - record.tat)
    }
}
