import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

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
        var bucket: NamedBucket
        var group: WaitingGroup
        var since: ClockTime
        /// Whether a bound has been asked for them.
        var hasAsked = false
        /// They cannot pass before the log has taken this many of the tenure's bounds; 0 if that is not known.
        var neededBounds: UInt64 = 0
        /// For a reset or a return that was carried out: the used virtual time that its verdict shows, and the number
        /// of bounds that make it last.
        var lowering: (used: Int64, bounds: UInt64)?

        /// Whether its tokens are back already. The next owner must not be asked, or they would count twice.
        var isReturned: Bool { lowering != nil && group.purpose != .reset }

        /// The verdict about a reset or a return that lasts.
        func confirmation(at axis: AxisTime) -> Verdict {
            Verdict(looking: group, at: axis, tat: axis + (lowering?.used ?? 0))
        }

        /// The name of its `k`-th request's admission.
        func admission(_ k: Int, axis: AxisTime) -> AdmissionID {
            AdmissionID(conversation: conversation, ticket: group.firstTicket &+ UInt64(k), axis: axis)
        }

        /// Takes out its first request, and returns the verdict that admits it to a place within the bucket.
        mutating func takeFirst(endingAt end: AxisTime, shown: AxisTime, axis: AxisTime) -> Verdict {
            defer { (group.firstTicket, group.count) = (group.firstTicket + 1, group.count - 1) }
            var verdict = Verdict(
                firstTicket: group.firstTicket, count: 1, outcome: .decided, admitted: 1, axis: axis, tat: end)
            verdict.refusalTat = shown
            return verdict
        }
    }

    var phase = Phase.none
    /// The log index of the assignment that started it; 0 while there is none.
    let epoch: UInt64
    /// Whether it began before ``Format/keys``. Then each limit of a key has a record of its own, and bounds only rise.
    let isLegacy: Bool
    /// When it began.
    let since: ClockTime
    /// The offset from this process's clock to the axis.
    private let offset: Int64
    let parameters: ClusterParameters
    /// Whether a cover of this epoch has been applied. Nothing is granted until then.
    var isCovered = false
    var buckets = KeyedTable<BucketRecord>(capacity: .max)
    var tags = LimitTags()
    /// The number of cells of ``buckets`` that sweeps have looked at, which says where the next one begins.
    var sweptCells: Int = 0
    /// The records that were added since the last tick, and that may give way to notes.
    var addedRecords: Int = 0
    /// At most this many keys of earlier tenures have a bound and no record yet. Their places are taken too.
    var unopenedKeys: Int = 0
    /// The keys whose records were made from their notes since the last tick. Those notes are out of date.
    var revived: [BucketID] = []
    /// The full buckets are removed when there are this many records.
    var sweepsAtCount = Tenure.fewBuckets
    /// When they were last removed to make room for a new key.
    var sweptAt = AxisTime.never
    var shares = FairShare()
    var returned = ReturnedSpans()
    var turns = Turns()
    var earlier = EarlierTenures()
    var crashCosts = CrashCosts()
    /// From this axis time on, nobody can spend a span of this tenure.
    var lentUntil: AxisTime = .never
    /// It has written down the keys of the rules that have moved to the log up to this entry.
    var movedUpTo: LogIndex = 0
    /// When expired returned time is dropped next.
    var nextExpiry = AxisTime.never
    var activities = KeyedTable<Activity>(capacity: .max)
    /// The long allowances of the keys in ``activities``.
    var longAllowances = LentSpans(capacity: 4 * Tenure.maximumActivities)
    /// The keys among those whose rate has changed since they lent.
    var earlierLoans: [BucketID: EarlierLoans] = [:]
    /// The keys that have lent short allowances, and have not been full since.
    var reported = KeyedTable<ReportedUsage>(capacity: .max)
    /// When ``activities`` are reviewed next.
    var nextReview = AxisTime.never
    /// When the leader last asked for the range.
    var wantedAt = AxisTime.never
    /// Keys that may be written down under another rate than their rule has now.
    var outdated: [BucketID] = []

    /// Whether something was granted since the last cover was proposed.
    var wasUsed = false
    var proposed = ProposedBounds()
    /// Until this axis time, slow buckets request the bound for their next token in advance.
    var preparesUntil = AxisTime.never
    var waiting: [Waiter] = []

    /// No tenure.
    init() {
        self.init(epoch: 0, isLegacy: false, parameters: ClusterParameters(), axis: .never, now: ClockTime(ns: 0))
        phase = .none
    }

    /// A new tenure. `axis` is what its axis reads at `now`.
    init(epoch: UInt64, isLegacy: Bool, parameters: ClusterParameters, axis: AxisTime, now: ClockTime) {
        phase = .serving
        self.epoch = epoch
        self.isLegacy = isLegacy
        since = now
        self.parameters = parameters
        offset = axis.ns - now.ns
    }

    @inline(__always)
    func axis(at now: ClockTime) -> AxisTime { AxisTime(ns: now.ns + offset) }

    /// The state of the range for its release, sorted by identity: the `tat` of each key whose bound is not exact. A
    /// legacy tenure lists all buckets that are not full, and the floors.
    ///
    /// The next owner adds the margin to all of them. This tenure has done so already, and hands out nothing after the
    /// release. So subtract the margin here. Otherwise each handover would cost another margin.
    func exactState(log: borrowing RangeState, axis: AxisTime) -> (tats: [Bound], floors: [AxisTime]) {
        let margin = parameters.margin
        // Without a record, a bucket starts at its bound.
        var tats = isLegacy ? log.bounds.all(after: axis - margin).filter { buckets.find($0.id) == nil } : []
        let isLarge: Bool = liveKeys(log: log) > Command.maximumBounds
        forEachRecord(log: log, axis: axis) { id, record, tag in
            guard isLegacy ? record.tat > axis : !hasExactBound(id, record, isLarge: isLarge, log: log, axis: axis)
            else { return }
            tats.append(Bound(id: id, time: max(.never, record.tat - margin), tag: tag))
        }
        tats.sort { $0.id < $1.id }
        return (tats, isLegacy ? log.bounds.floors : [])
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

    /// The bound of a quiet, slow key is at most this far ahead, in nanoseconds. A large table does not correct that in
    /// its release, which would otherwise list millions of keys and not end in time.
    static let negligibleLookAhead: Int64 = 2 * CoverBatches.maximumCommitTime

    /// Most keys of a large table are quiet, and the log has their `tat` already.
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
