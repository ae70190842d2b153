import MillraceHolders
import MillraceLimiterCore

/// Divides buckets fairly among the holders that compete for them, in proportion to their weights.
///
/// While other holders are unsatisfied, a holder over its fair share sees a few tokens fewer in the bucket. This
/// *closed* part grows with the number of holders that are behind. Tokens that no unsatisfied holder takes stay in the
/// bucket, so none are lost. Holders that are behind use the closed part to catch up.
///
/// This is weighted max-min fairness without queues, based on start-time fair queueing (Goyal, Vin and Cheng, 1996):
/// each holder has a score, which is what it was granted divided by its weight.
struct ContentionTable {
    struct Competitor {
        var holder: UInt64
        /// The weight that it last reported.
        var weight: Int64
        /// The virtual time that it was granted for each unit of weight, decaying over about a second.
        var granted: Double
        /// The time until which it counts as unsatisfied, because it wanted more than it got.
        var unsatisfiedUntil: ClockTime
        var lastSeen: ClockTime
        /// When one of its requests was last refused.
        var refusedAt: ClockTime
    }

    struct Contended {
        var decayedAt: ClockTime
        var competitors: [Competitor]
    }

    /// The maximum number of buckets of a range that are divided fairly. A new one replaces the least recently used
    /// one.
    static let maximumBuckets = 256
    /// The maximum number of holders of a bucket that are tracked separately. Any further holders count as one.
    static let maximumHolders = 64
    /// How long a holder that got less than it wanted stays unsatisfied, in nanoseconds.
    static let shortfallLasts: Int64 = 60_000_000
    /// How long a holder stays unsatisfied in a bucket with many tokens. It is longer, since otherwise a light user
    /// would be refused once before every grant.
    static let longShortfallLasts: Int64 = 1_000_000_000
    /// How long after its last report a holder still gets a share of the bucket.
    static let presenceLasts = Report.presenceLasts
    /// The time constant of ``Competitor/granted``.
    private static let memory = 1.0e9

    private var entries: [Contended] = []

    /// Adds an entry for a bucket, and returns its place, from 1.
    mutating func addPlace(at now: ClockTime) -> Int32 {
        let new = Contended(decayedAt: now, competitors: [])
        if entries.count < ContentionTable.maximumBuckets {
            entries.append(new)
            return Int32(entries.count)
        }
        var oldest = 0
        for i in 1..<entries.count where entries[i].decayedAt < entries[oldest].decayedAt { oldest = i }
        entries[oldest] = new
        return Int32(oldest + 1)
    }

    /// The share of a bucket that a holder may have.
    struct Share: Equatable {
        var weight: Int64 = 1
        /// The total weight of all holders that share the bucket, including this one.
        var total: Int64 = 1
        /// The virtual time that this holder cannot use, because it has had more than its share while others are
        /// unsatisfied.
        var closed: Int64 = 0

        /// The part of ``closed`` by which the holder may refuse locally. More would lengthen its waits beyond the
        /// contention.
        var shownClosed: Int64 { min(closed, 100_000_000) }

        /// The holder's part of `time` nanoseconds, rounded towards zero.
        func portion(of time: Int64) -> Int64 { Amount(time).share(weight, of: total) }
    }

    /// The share that a holder of this weight may have now.
    mutating func share(_ place: Int32, holder: UInt64, weight: Int64, of terms: BucketTerms, at now: ClockTime)
        -> Share
    {
        precondition(weight > 0, "a holder of weight \(weight)")
        let index = Int(place) - 1
        decay(index, to: now)
        let mine = competitor(holder, in: index, at: now)
        entries[index].competitors[mine].weight = weight
        let granted = entries[index].competitors[mine].granted
        var total: Int64 = 0
        var unsatisfied: Int64 = 0
        var behind: Int64 = 0
        let lead = Double(max(terms.emissionInterval, terms.room(for: .normal) / 64)) / Double(weight)
        for (i, other) in entries[index].competitors.enumerated() {
            // The asking holder counts, however long it was away.
            if i == mine || other.lastSeen + ContentionTable.presenceLasts >= now { total += other.weight }
            if i != mine, other.unsatisfiedUntil > now {
                unsatisfied += 1
                if granted > other.granted + lead { behind += 1 }
            }
        }
        var share = Share(weight: weight, total: total)
        // The closed part grows with the number of holders that are behind. So the holder that is furthest behind comes
        // first, and then the next.
        if behind > 0 { share.closed = Amount(ContentionTable.closed(terms)).share(behind, of: unsatisfied) }
        return share
    }

    /// How much is closed to a holder that is ahead: a few milliseconds of the bucket, or the time of one token. One
    /// token always stays open.
    private static func closed(_ terms: BucketTerms) -> Int64 {
        let room = terms.room(for: .normal)
        let some = min(max(terms.emissionInterval, 20_000_000), room / 2, max(0, room - terms.emissionInterval))
        // It is less than half of the reserve. So a critical request of a holder that is ahead still goes before a
        // normal request of one that is behind.
        return terms.criticalReserve == 0 ? some : min(some, max(terms.emissionInterval, terms.criticalReserve / 2))
    }

    /// Records what a holder was granted, and whether it wanted more.
    mutating func note(
        _ place: Int32, holder: UInt64, granted: Int64, isUnsatisfied: Bool, of terms: BucketTerms, at now: ClockTime
    ) {
        let index = Int(place) - 1
        let mine = competitor(holder, in: index, at: now)
        entries[index].competitors[mine].granted += Double(granted) / Double(entries[index].competitors[mine].weight)
        entries[index].competitors[mine].lastSeen = now
        if isUnsatisfied {
            entries[index].competitors[mine].unsatisfiedUntil = now + ContentionTable.shortfall(terms)
        } else if !ContentionTable.isRoomy(terms) {
            entries[index].competitors[mine].unsatisfiedUntil = now
        }
    }

    /// A bucket with many tokens can keep a few closed for longer at no cost. A small bucket would stall.
    private static func isRoomy(_ terms: BucketTerms) -> Bool {
        terms.room(for: .normal) / 4 >= closed(terms) && terms.room(for: .normal) / 16 >= terms.emissionInterval
    }

    private static func shortfall(_ terms: BucketTerms) -> Int64 {
        isRoomy(terms) ? longShortfallLasts : shortfallLasts
    }

    /// Records what a holder was granted outside of an answer, and whether it was refused something.
    mutating func charge(_ place: Int32, holder: UInt64, granted: Int64 = 0, isRefused: Bool, at now: ClockTime) {
        guard place > 0, Int(place) <= entries.count,
            let mine = entries[Int(place) - 1].competitors.firstIndex(where: { $0.holder == holder })
        else { return }  // its entry has made way for another bucket's
        let index = Int(place) - 1
        entries[index].competitors[mine].granted += Double(granted) / Double(entries[index].competitors[mine].weight)
        if isRefused { entries[index].competitors[mine].refusedAt = now }
    }

    /// The total weight of the holders that were refused in the last second; 0 for an unknown place. A node reports
    /// this weight when it asks the owner on their behalf.
    func refusedWeight(_ place: Int32, at now: ClockTime) -> Int64 {
        guard place > 0, Int(place) <= entries.count else { return 0 }
        return entries[Int(place) - 1].competitors.reduce(0) {
            $1.refusedAt + ContentionTable.presenceLasts > now ? $0 + $1.weight : $0
        }
    }

    /// The number of holders that were seen recently; 0 for an unknown place.
    func holders(_ place: Int32, at now: ClockTime) -> Int {
        guard place > 0, Int(place) <= entries.count else { return 0 }
        return entries[Int(place) - 1].competitors.count { $0.lastSeen + ContentionTable.presenceLasts >= now }
    }

    private mutating func decay(_ index: Int, to now: ClockTime) {
        let elapsed = now - entries[index].decayedAt
        guard elapsed > 10_000_000 else { return }
        // 1 / (1 + x) rather than exp(-x): the standard library has no exp, and any falling curve will do.
        let factor = 1 / (1 + Double(elapsed) / ContentionTable.memory)
        for i in entries[index].competitors.indices { entries[index].competitors[i].granted *= factor }
        entries[index].decayedAt = now
        entries[index].competitors.removeAll { $0.lastSeen + 10 * ContentionTable.presenceLasts < now }
    }

    /// The index of a holder among a bucket's competitors. Adds the holder if it is missing.
    private mutating func competitor(_ holder: UInt64, in index: Int, at now: ClockTime) -> Int {
        if let at = entries[index].competitors.firstIndex(where: { $0.holder == holder }) { return at }
        guard entries[index].competitors.count < ContentionTable.maximumHolders else {
            return entries[index].competitors.count - 1
        }
        // A new holder starts level with the lowest of the others: it cannot claim what it missed before.
        let level = entries[index].competitors.map(\.granted).min() ?? 0
        let longAgo = now + -ContentionTable.presenceLasts
        entries[index].competitors.append(
            Competitor(
                holder: holder, weight: 1, granted: level, unsatisfiedUntil: longAgo, lastSeen: now, refusedAt: longAgo)
        )
        return entries[index].competitors.count - 1
    }
}
