import MillraceHolders
import MillraceLimiterCore
import MillraceOwners

/// The promise: no window (t1, t2] of any bucket admits more than `tau + (t2 - t1) * (1 + rho)` of virtual time
/// (design, section 1).
///
/// Each bucket has a shadow bucket in true time, which sees the admissions of all nodes. If a part is kept for
/// critical requests, the normal requests have a smaller shadow bucket too. ``LoggedRates`` judges the log.
final class Promise: Invariant {
    private struct Shadow {
        var tolerance: Int64
        var interval: Int64
        /// The sum of the admitted virtual time, and its smallest lead over real time so far.
        var sum: Int64 = 0
        var minimum: Int64 = .max
        var lastTime: Int64 = .min
        var longestWait: Int64 = 0
        /// Admissions that are due later, earliest last.
        var later: [(time: Int64, span: Int64)] = []
    }

    private let rho: Int64
    private struct Name: Hashable, Comparable {
        var id: BucketID
        /// If this is not 0, only the normal requests count that were decided with this part kept for critical ones.
        var reserve: Int64 = 0

        static func < (a: Name, b: Name) -> Bool { (a.id, a.reserve) < (b.id, b.reserve) }
    }

    @exclusivity(unchecked) private var shadows: [Name: Shadow] = [:]
    @exclusivity(unchecked) private var names: [BucketID: [Name]] = [:]
    @exclusivity(unchecked) private var waiting: Set<Name> = []
    /// Each shadow at its first wait, and what it has counted since.
    @exclusivity(unchecked) private var pasts: [Name: (start: Shadow, counted: [(time: Int64, span: Int64)])] = [:]

    /// How much tolerances are stretched, in parts in 10^9.
    private let stretch: Int64

    init(rho: Int64, stretch: Int64 = 0) {
        self.rho = rho
        self.stretch = stretch
        super.init("Promise", admissions: true)
    }

    override func holderAdmitted(_ bucket: RequestedBucket, _ span: Int64, by node: Int, _ cluster: SimulatedCluster) {
        // An allowance stays valid if it was lent before the reserve changed.
        let hasChanged = cluster.books.place(of: bucket.id).map { cluster.books.ledgers[$0].hasChangedReserve } ?? false
        admit(
            bucket.id, bucket.terms, isNormal: bucket.isPartlyClosed && !hasChanged, span, at: cluster.time,
            now: cluster.time)
    }

    /// It is unknown when these tokens were taken, so the promise applies to the net amount.
    override func ownerTookBack(_ admission: Owner.Admission, _ cluster: SimulatedCluster) {
        for name in names[admission.id] ?? [] {
            takeDue(name, upTo: cluster.time)
            add(name, admission.time, at: cluster.time)
        }
    }

    override func ownerWithdrew(_ turn: SimulatedCluster.BookedTurn) {
        for name in names[turn.bucket] ?? [] {
            if let at = shadows[name]!.later.firstIndex(where: { $0 == (turn.due, turn.span) }) {
                shadows[name]!.later.remove(at: at)
            } else if let at = pasts[name]?.counted.lastIndex(where: { $0 == (turn.due, turn.span) }) {
                // An axis that has fallen back takes back a turn whose true time has passed. Nobody was served then.
                pasts[name]!.counted.remove(at: at)
                countAgain(name)
            }
        }
    }

    private func countAgain(_ name: Name) {
        let (start, counted) = pasts[name]!
        (shadows[name]!.sum, shadows[name]!.minimum) = (start.sum, start.minimum)
        (shadows[name]!.lastTime, pasts[name]!.counted) = (start.lastTime, [])
        for (time, span) in counted { add(name, span, at: time) }
    }

    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        admit(
            admission.id, admission.terms, isNormal: admission.priority == .normal, admission.time, at: time,
            now: cluster.time)
    }

    override func looked(_ cluster: SimulatedCluster) { settle(upTo: cluster.time) }

    override func ended(_ cluster: SimulatedCluster) { settle(upTo: .max) }

    private func settle(upTo now: Int64) {
        for id in waiting.sorted() {
            takeDue(id, upTo: now)
            if shadows[id]!.later.isEmpty { waiting.remove(id) }
        }
    }

    private func admit(
        _ id: BucketID, _ terms: BucketTerms, isNormal: Bool, _ span: Int64, at time: Int64, now: Int64
    ) {
        let (tolerance, interval) = (terms.tolerance, terms.emissionInterval)
        admit(Name(id: id), tolerance: tolerance, interval: interval, span, at: time, now: now)
        guard isNormal, terms.criticalReserve > 0 else { return }
        admit(
            Name(id: id, reserve: terms.criticalReserve), tolerance: tolerance - terms.criticalReserve,
            interval: interval, span,
            at: time,
            now: now)
    }

    private func admit(_ id: Name, tolerance: Int64, interval: Int64, _ span: Int64, at time: Int64, now: Int64) {
        if shadows[id] == nil {
            let more = Int64(Int128(tolerance) * Int128(stretch) / 1_000_000_000) + stretch
            shadows[id] = Shadow(tolerance: tolerance + more, interval: interval)
            names[id.id, default: []].append(id)
        }
        takeDue(id, upTo: now)
        if time > now {
            if pasts[id] == nil { pasts[id] = (shadows[id]!, []) }
            shadows[id]!.longestWait = max(shadows[id]!.longestWait, time - now)
            let place = shadows[id]!.later.firstIndex { $0.time <= time } ?? shadows[id]!.later.count
            shadows[id]!.later.insert((time, span), at: place)
            waiting.insert(id)
        } else {
            add(id, span, at: time)
        }
    }

    private func takeDue(_ id: Name, upTo now: Int64) {
        while let next = shadows[id]!.later.last, next.time <= now {
            shadows[id]!.later.removeLast()
            add(id, next.span, at: next.time)
        }
    }

    private func add(_ id: Name, _ span: Int64, at time: Int64) {
        let stretched = time + Int64((Int128(time) * Int128(rho) + 999_999_999) / 1_000_000_000)
        var shadow = shadows[id]!
        // No window begins within an instant, whose returns are booked before its admissions.
        if time != shadow.lastTime { shadow.minimum = min(shadow.minimum, shadow.sum - stretched) }
        shadow.lastTime = time
        shadow.sum += span
        shadows[id] = shadow
        if shadow.longestWait > 0 { pasts[id]!.counted.append((time, span)) }
        // Waits are timed by different clocks (proof, "Waiting"). 2 ns: rounding of the two stretched times.
        let drift = Int64(2 * Int128(shadow.longestWait) * Int128(rho) / 1_000_000_000)
        let excess = shadow.sum - stretched - shadow.minimum - shadow.tolerance - drift - 2
        if excess > 0 {
            violated(
                "\(id.id) admitted \(id.reserve > 0 ? "for normal requests " : "")\(Double(excess) / Double(shadow.interval)) tokens too many (\(excess) ns of virtual time)",
                at: time)
        }
    }
}
