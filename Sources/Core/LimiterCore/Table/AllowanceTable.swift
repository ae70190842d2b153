/// What a holder may spend without asking, and what it knows to be over the limit: one shard of a node's or a client's
/// table.
///
/// For each bucket it keeps allowances (spans `[start, end)` on a range's axis), the bracket for spending them, and the
/// owner's last known `tat`. It uses the `tat` to refuse requests that are certain to fail. A bracket is stored ready
/// for use: the axis is at most `base + scaled`. Here `scaled` is the holder's clock, adjusted for drift by
/// ``DriftBound/longest(_:)`` (design, section 4).
///
/// Every mistake here is on the safe side: a span that is dropped, forgotten or not installed wastes tokens and never
/// adds any.
///
/// A bracket belongs to a range and an epoch. If it were stored there, a decision would look up two records. So each
/// bucket's record has its own copy, and a decision needs one cache line and one addition. A better bracket of the same
/// epoch lowers `base`. A 16-bit tag names the epoch, and a holder drops all its allowances when its tags wrap around.
public struct AllowanceTable: ~Copyable, Sendable {
    /// One bucket's record. With its identity, it fills one 64-byte cache line.
    struct Record: BitwiseCopyable, Sendable {
        var start: Int64
        var end: Int64
        /// The axis is at most `base + scaled(clock)`, for spans with the same tag and for ``tat``.
        var base: Int64
        /// The owner's `tat` for this holder, as last heard. It only grows, unless tokens come back.
        var tat: Int64
        /// Tokens spent from allowances since the last report; saturates on overflow.
        var used: Int64
        /// Requests refused from ``tat`` since the last report; saturates on overflow.
        var refused: UInt16
        /// The 1-based index of its first span in ``extras``; 0 for none.
        var extra: UInt16
        /// Which of the range's epochs the span belongs to, as the holder numbers them.
        var tag: UInt16
        /// The bits of ``isDirty``, ``wasOnlySpent`` and ``hasNoLoans``.
        var flags: UInt8
        /// When ``tat`` was heard, if it may fall again: see ``AllowanceTable/isOutdated(_:scaled:)``. Otherwise 0.
        var heard: UInt8

        /// Whether the bucket is in ``dirty``.
        var isDirty: Bool {
            get { flags & 1 != 0 }
            set { flags = newValue ? flags | 1 : flags & ~1 }
        }

        /// Whether no span was taken out since ``AllowanceTable/spentSpans(of:since:)`` last saw this record.
        var wasOnlySpent: Bool {
            get { flags & 2 != 0 }
            set { flags = newValue ? flags | 2 : flags & ~2 }
        }

        /// Whether the owner has confirmed that ``tat`` includes no borrowed tokens.
        var hasNoLoans: Bool {
            get { flags & 4 != 0 }
            set { flags = newValue ? flags | 4 : flags & ~4 }
        }
    }

    struct ExtraSpan: BitwiseCopyable, Sendable {
        var start: Int64
        var end: Int64
        var base: Int64
        var tag: UInt16
        /// The next span of the same bucket, or of the free list.
        var next: UInt16
    }

    /// What the table knows about one request.
    public enum Finding: Equatable, Sendable {
        /// The tokens are spent. `tat` and `axis` give the state of the whole bucket afterwards.
        case allowed(tat: AxisTime, axis: AxisTime)
        /// The owner would certainly refuse it, too.
        case limited(tat: AxisTime, axis: AxisTime)
        /// Only the owner can tell.
        case unknown
    }

    /// What happened to a bucket since the last report, and what the holder still has of it.
    public struct Usage: Equatable, Sendable {
        public var id: BucketID
        /// Tokens spent from allowances.
        public var used: Int64
        /// Requests refused here.
        public var refused: Int

        public init(id: BucketID, used: Int64, refused: Int) {
            self.id = id
            self.used = used
            self.refused = refused
        }
    }

    /// The maximum number of spans of a bucket: the one in its record and its extra spans.
    public static let maximumSpans = 5

    var table: KeyedTable<Record>
    var extras: [ExtraSpan]
    private var freeExtra: UInt16 = 0
    /// What this shard has decided, by rule.
    public var decisions = DecisionCounts()
    package var refusals = RecentRefusals()
    /// The allowances of quotas.
    package var accounts = AccountAllowances()
    /// How many times everything was discarded.
    var generation: UInt32 = 0
    /// The drift-adjusted clock until which it decides. A process that was paused must first return what is overdue.
    private(set) var freshUntil: Int64 = .max
    /// Buckets with something to report, each listed once. The ring is as large as the table, so that all get their
    /// turn although reports have a limited size.
    private var dirty: [BucketID]
    private var firstDirty = 0
    private var dirtyCount = 0

    /// An empty shard for at most `capacity` buckets. It grows when records are installed, never during a decision.
    /// A small table stays in the processor's cache, so looking up a quiet key is fast.
    public init(capacity: Int) {
        table = KeyedTable(capacity: capacity)
        let extraCount = min(Int(UInt16.max) - 1, max(8, capacity / 4))
        extras = Array(repeating: ExtraSpan(start: 0, end: 0, base: 0, tag: 0, next: 0), count: extraCount)
        dirty = [BucketID](repeating: .none, count: capacity)
        freeAllExtras()
    }

    /// A node has many, and a range's iterator is slow in a debug build.
    private mutating func freeAllExtras() {
        var (place, next): (Int, UInt16) = (extras.count, 0)
        while place > 0 {
            extras[place - 1].next = next
            (place, next) = (place - 1, UInt16(truncatingIfNeeded: place))
        }
        freeExtra = next
    }

    /// How many buckets are in the table.
    public var count: Int { table.count }

    /// Whether it has no buckets, and nothing to report.
    @inline(__always)
    public var isEmpty: Bool { table.count == 0 && dirtyCount == 0 && accounts.returned.isEmpty }

    /// Whether the bucket has a record.
    public func contains(_ id: BucketID) -> Bool { table.find(id) != nil }

    /// Whether there is anything to report.
    public var hasUsage: Bool { dirtyCount > 0 }

    /// How long a table decides without its holder, in nanoseconds.
    package static let freshTime: Int64 = 1_000_000_000

    /// Says that the holder has returned all overdue allowances.
    package mutating func refresh(scaled: Int64) { freshUntil = scaled + AllowanceTable.freshTime }

    // MARK: Deciding

    /// Decides a request for `time` nanoseconds of virtual time (`tokens` tokens) at the holder's drift-adjusted clock
    /// `scaled`.
    ///
    /// No allocation; one cache line unless the bucket has several spans.
    @inline(__always)
    public mutating func decide(
        _ id: BucketID, time: Int64, tokens: Int64, tolerance: Int64, scaled: Int64
    ) -> Finding {
        guard let at = table.find(id), scaled < freshUntil else { return .unknown }
        let axis = table[at].base &+ scaled
        let x = max(table[at].start, axis)
        if x &+ time <= table[at].end, time > 0 {
            table[at].start = x &+ time
            noteUse(at, id, tokens)
            let rest = table[at].end &- table[at].start
            return .allowed(tat: AxisTime(ns: max(table[at].tat, axis) &- rest), axis: AxisTime(ns: axis))
        }
        return decideSlowly(at, id, time: time, tokens: tokens, tolerance: tolerance, scaled: scaled)
    }

    @inline(never)
    private mutating func decideSlowly(
        _ at: Int, _ id: BucketID, time: Int64, tokens: Int64, tolerance: Int64, scaled: Int64
    ) -> Finding {
        let axis = table[at].base &+ scaled
        if time > 0, table[at].extra != 0, spendFromExtras(at, time: time, scaled: scaled) {
            noteUse(at, id, tokens)
            return .allowed(tat: AxisTime(ns: max(table[at].tat, axis)), axis: AxisTime(ns: axis))
        }
        // The axis is at most `axis`, and the owner's `tat` at least the known one. A request that fails against these
        // values would fail at the owner, too.
        let latest: Int64 = axis &+ tolerance &- time
        // Only the owner knows how much of a long wait is due to borrowed tokens.
        if time > 0, latest < table[at].tat, !AllowanceTable.isOutdated(table[at].heard, scaled: scaled),
            table[at].heard == 0 || table[at].hasNoLoans || table[at].tat <= latest &+ HeldSpan.longLife
        {
            if table[at].refused < .max { table[at].refused += 1 }
            markDirty(at, id)
            return .limited(tat: AxisTime(ns: table[at].tat), axis: AxisTime(ns: axis))
        }
        return .unknown
    }

    /// Tries the extra spans. If the record's own span is used up, the span that served the request replaces it.
    private mutating func spendFromExtras(_ at: Int, time: Int64, scaled: Int64) -> Bool {
        var previous: UInt16 = 0
        var index = table[at].extra
        while index != 0 {
            let extra = extras[Int(index) - 1]
            let axis = extra.base &+ scaled
            if extra.end <= axis {
                unlink(index, after: previous, of: at)
                index = extra.next
                continue
            }
            let x = max(extra.start, axis)
            if x &+ time <= extra.end {
                extras[Int(index) - 1].start = x &+ time
                if table[at].end &- max(table[at].start, table[at].base &+ scaled) < time {
                    swapIn(index, after: previous, at: at, scaled: scaled)
                }
                return true
            }
            previous = index
            index = extra.next
        }
        return false
    }

    /// Makes the extra span the record's own, so that the next decision finds it first. The shorter one moves behind
    /// it.
    private mutating func swapIn(_ index: UInt16, after previous: UInt16, at: Int, scaled: Int64) {
        let extra = extras[Int(index) - 1]
        let old = ExtraSpan(
            start: table[at].start, end: table[at].end, base: table[at].base, tag: table[at].tag, next: 0)
        // The record's base also limits the axis for its `tat`: of two brackets, the higher one is right for both.
        guard extra.tag == old.tag || extra.base >= old.base else { return }
        table[at].start = extra.start
        table[at].end = extra.end
        table[at].base = extra.tag == old.tag ? min(extra.base, old.base) : extra.base
        table[at].tag = extra.tag
        if old.end > old.base &+ scaled, old.end > old.start {
            extras[Int(index) - 1] = ExtraSpan(
                start: old.start, end: old.end, base: old.base, tag: old.tag, next: extra.next)
        } else {
            unlink(index, after: previous, of: at)
        }
    }

    private mutating func unlink(_ index: UInt16, after previous: UInt16, of at: Int) {
        let next = extras[Int(index) - 1].next
        if previous == 0 { table[at].extra = next } else { extras[Int(previous) - 1].next = next }
        extras[Int(index) - 1].next = freeExtra
        freeExtra = index
    }

    @inline(__always)
    mutating func noteUse(_ at: Int, _ id: BucketID, _ tokens: Int64) {
        let (used, overflow) = table[at].used.addingReportingOverflow(tokens)
        table[at].used = overflow ? .max : used
        if !table[at].isDirty { markDirty(at, id) }
    }

    private mutating func markDirty(_ at: Int, _ id: BucketID) {
        guard !table[at].isDirty else { return }
        table[at].isDirty = true
        // It cannot overflow: each bucket of the table is in the ring at most once.
        let end = firstDirty &+ dirtyCount
        dirty[end < dirty.count ? end : end &- dirty.count] = id
        dirtyCount &+= 1
    }

    // MARK: Installing answers

    /// Stores what an answer says of a bucket: its `tat`, and possibly an allowance. `base` and `tag` are the bracket
    /// of the answer's epoch. Returns false if there was no room: then the allowance is lost.
    ///
    /// Call ``expectReturns(of:tat:scaled:)`` afterwards if the `tat` may fall again.
    public mutating func install(
        _ id: BucketID, span: (start: AxisTime, end: AxisTime)?, tat: AxisTime, base: Int64, tag: UInt16, scaled: Int64
    ) -> Bool {
        if span != nil, !hasRoom(forAllowanceOf: id, scaled: scaled) { return false }
        guard let at = table.find(id) ?? makeRoom(for: id, base: base, tag: tag, scaled: scaled) else { return false }
        if tat.ns > table[at].tat { (table[at].tat, table[at].hasNoLoans) = (tat.ns, false) }
        if tat != .never { table[at].heard = 0 }
        let axis = table[at].base &+ scaled
        let isLive = table[at].end > max(table[at].start, axis)
        if table[at].tag == tag {
            // All brackets of an epoch are valid, and the lowest is the tightest.
            table[at].base = min(table[at].base, base)
        } else if !isLive {
            // A span that has expired by its own epoch's bracket must stay expired, even if the other epoch's bracket
            // is lower.
            table[at].end = table[at].start
            table[at].base = base
            table[at].tag = tag
        }
        guard let span, span.end > span.start else { return true }
        if !isLive, table[at].tag == tag {
            table[at].start = span.start.ns
            table[at].end = span.end.ns
            return true
        }
        if table[at].tag == tag, table[at].end == span.start.ns {
            table[at].end = span.end.ns
            return true
        }
        return addExtra(
            ExtraSpan(start: span.start.ns, end: span.end.ns, base: base, tag: tag, next: 0), at: at, scaled: scaled)
    }

    private mutating func addExtra(_ new: ExtraSpan, at: Int, scaled: Int64) -> Bool {
        var length = 1
        var previous: UInt16 = 0
        var index = table[at].extra
        while index != 0 {
            let extra = extras[Int(index) - 1]
            if extra.end <= max(extra.start, extra.base &+ scaled) {
                unlink(index, after: previous, of: at)
            } else if extra.tag == new.tag, extra.end == new.start {
                extras[Int(index) - 1].end = new.end
                return true
            } else {
                length += 1
                previous = index
            }
            index = extra.next
        }
        guard length < AllowanceTable.maximumSpans, freeExtra != 0 else { return false }
        let cell = freeExtra
        freeExtra = extras[Int(cell) - 1].next
        extras[Int(cell) - 1] = new
        if previous == 0 { table[at].extra = cell } else { extras[Int(previous) - 1].next = cell }
        return true
    }

    /// Whether the bucket has a record, or can get one. A full table gives up records that only refuse: the owner can
    /// still refuse those requests, but the tokens of a dropped allowance are lost to everybody.
    package mutating func hasRoom(forAllowanceOf id: BucketID, scaled: Int64) -> Bool {
        guard table.isFull, !contains(id) else { return true }
        clear(64, scaled: scaled)
        if table.isFull { clear(64, keepsRefusals: false, scaled: scaled) }
        return !table.isFull
    }

    /// Inserts an empty record. If the table is full, records that are no longer needed are removed first.
    private mutating func makeRoom(for id: BucketID, base: Int64, tag: UInt16, scaled: Int64) -> Int? {
        if table.isFull { clear(64, scaled: scaled) }
        return table.insert(
            id,
            Record(
                start: 0, end: 0, base: base, tat: AxisTime.never.ns, used: 0, refused: 0, extra: 0, tag: tag,
                flags: 0, heard: 0))
    }

    /// Looks at `steps` cells and removes the records that are no longer needed: with nothing to spend, to refuse or to
    /// report. Call it now and then, so that idle buckets vanish.
    public mutating func clear(_ steps: Int, keepsRefusals: Bool = true, scaled: Int64) {
        // Taken out of `self` during the sweep, because its closure cannot access `self`.
        var extras: [ExtraSpan] = []
        swap(&extras, &self.extras)
        var freeExtra = self.freeExtra
        _ = table.sweep(steps) { _, holding in
            let axis = holding.base &+ scaled
            let refuses = holding.tat > axis && !AllowanceTable.isOutdated(holding.heard, scaled: scaled)
            guard holding.end <= max(holding.start, axis), !(refuses && keepsRefusals), !holding.isDirty else {
                return false
            }
            var last: UInt16 = 0
            var index = holding.extra
            while index != 0 {
                let extra = extras[Int(index) - 1]
                guard extra.end <= max(extra.start, extra.base &+ scaled) else { return false }
                last = index
                index = extra.next
            }
            if last != 0 {
                extras[Int(last) - 1].next = freeExtra
                freeExtra = holding.extra
            }
            return true
        }
        swap(&extras, &self.extras)
        self.freeExtra = freeExtra
    }

    /// Reports what happened to up to `limit` buckets since their last report, and resets their counts.
    public mutating func takeUsage(limit: Int, scaled: Int64, _ body: (Usage) -> Void) {
        for _ in 0..<min(limit, dirtyCount) {
            let id = dirty[firstDirty]
            firstDirty = firstDirty + 1 < dirty.count ? firstDirty + 1 : 0
            dirtyCount -= 1
            guard let at = table.find(id) else { continue }
            body(Usage(id: id, used: table[at].used, refused: Int(table[at].refused)))
            table[at].used = 0
            table[at].refused = 0
            table[at].isDirty = false
            dropDeadExtras(at, scaled: scaled)
        }
    }

    private mutating func dropDeadExtras(_ at: Int, scaled: Int64) {
        var previous: UInt16 = 0
        var index = table[at].extra
        while index != 0 {
            let extra = extras[Int(index) - 1]
            if extra.end <= max(extra.start, extra.base &+ scaled) {
                unlink(index, after: previous, of: at)
            } else {
                previous = index
            }
            index = extra.next
        }
    }

    private func held(_ at: Int, scaled: Int64) -> Int64 {
        // The spans come from messages, so their sum may be anything.
        var sum = Amount(
            max(0, AxisTime(ns: table[at].end) - AxisTime(ns: max(table[at].start, table[at].base &+ scaled))))
        var index = table[at].extra
        while index != 0 {
            let extra = extras[Int(index) - 1]
            sum += max(0, AxisTime(ns: extra.end) - AxisTime(ns: max(extra.start, extra.base &+ scaled)))
            index = extra.next
        }
        return sum.value
    }

    /// The virtual time that can still be spent for a bucket, in nanoseconds.
    public func held(_ id: BucketID, scaled: Int64) -> Int64 {
        table.find(id).map { held($0, scaled: scaled) } ?? 0
    }

    /// Forgets every allowance and refusal, for example because the clock can no longer be trusted.
    public mutating func discardAll() {
        generation &+= 1
        table.removeAll()
        // Their tokens can still go back, since that needs no clock.
        accounts.expireAll()
        firstDirty = 0
        dirtyCount = 0
        freeAllExtras()
    }

    /// A span of a bucket.
    package struct StoredSpan: Equatable, Sendable {
        package var start: Int64
        package var end: Int64
        package var base: Int64
        package var tag: UInt16
    }

    /// The record's own span (possibly empty), then its extra spans, and the known `tat`; nil if the bucket is not in
    /// the table.
    package func contents(of id: BucketID) -> (spans: [StoredSpan], tat: Int64)? {
        guard let at = table.find(id) else { return nil }
        let own = table[at]
        var spans = [StoredSpan(start: own.start, end: own.end, base: own.base, tag: own.tag)]
        var index = own.extra
        while index != 0 {
            let extra = extras[Int(index) - 1]
            spans.append(StoredSpan(start: extra.start, end: extra.end, base: extra.base, tag: extra.tag))
            index = extra.next
        }
        return (spans, own.tat)
    }

    /// Traps if the table's invariants are broken; for tests.
    package func checkInvariants() {
        table.checkInvariants()
        var linked = 0
        var dirtyRecords = 0
        table.forEach { _, holding in
            var index = holding.extra
            while index != 0 {
                linked += 1
                index = extras[Int(index) - 1].next
            }
            if holding.isDirty { dirtyRecords += 1 }
        }
        var free = 0
        var index = freeExtra
        while index != 0 {
            free += 1
            index = extras[Int(index) - 1].next
        }
        precondition(linked + free == extras.count, "\(linked) linked and \(free) free of \(extras.count) extra spans")
        precondition(dirtyRecords == dirtyCount, "\(dirtyRecords) dirty records, \(dirtyCount) listed")
    }
}
