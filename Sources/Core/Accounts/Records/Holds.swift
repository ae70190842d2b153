import MillraceBasics
import MillraceLimiterCore

/// The open reservations, and what they hold of each counter. A team can have 100,000 of them, so no call walks a
/// key's reservations.
///
/// The log keeps a reservation, so that any node can end it, once. Callers often use a tenth of what they reserve. If
/// the rest stayed at the node that made the reservation, most of the limit would never be used, because the next
/// request arrives elsewhere. Asking nodes for it would take one more message for each request. The rest comes back to
/// a rate as a number: a span would leave gaps, and mean other tokens after a change of the rate.
///
/// Reservations do not count as demand. Otherwise a few quick ones would earn their node an allowance, which no other
/// node could use. The surplus of a commit is not charged automatically, since nobody has asked for that debt.
package struct Holds: Sendable {
    private var open = ReservationTable<Reserved>()
    /// Empty before log format 13.
    private(set) var past = PastReservations()
    /// How many have expired since log format 14.
    package private(set) var expiredCount: UInt64 = 0
    /// These three follow from ``open``.
    private var byCounter: [BucketID: HeldTokens] = [:]
    private var erasedParts: [BucketID: Int] = [:]
    private var creditsByAccount: [BucketID: Int128] = [:]

    /// The maximum number of reservations that expire in one batch. The others can still be committed meanwhile.
    static let expiredAtOnce: Int = 2_048

    /// The number of permits in all open reservations.
    package var count: Int { open.count }

    package func contains(_ id: UInt64) -> Bool { open.contains(id) }

    subscript(id: UInt64) -> Reserved? { open[id] }

    func hasAny(of account: BucketID) -> Bool { open.hasAny(of: account) }

    /// What reservations hold of a counter's window that began at `start`.
    func held(in counter: BucketID, since start: Int64) -> Held {
        byCounter.isEmpty ? (0, 0) : byCounter[counter]?.total(since: start) ?? (0, 0)
    }

    /// What reservations hold of a key's counters.
    func held(in account: borrowing Account) -> [(counter: BucketID, tokens: HeldTokens)] {
        account.tallies.compactMap { tally in byCounter[tally.id].map { (tally.id, $0) } }
    }

    /// The credits that a key's reservations have taken, in any window.
    func credits(of account: BucketID) -> Int64 {
        creditsByAccount.isEmpty ? 0 : Int64(clamping: creditsByAccount[account] ?? 0)
    }

    /// The steady time at which the first of those reservations expires; nil if there is none.
    func firstDeadline(in counter: BucketID, since start: Int64) -> Int64? {
        byCounter[counter]?.firstDeadline(since: start)
    }

    /// Whether a reservation that a counter has counted before this time is still open.
    func hasAny(in counter: BucketID, before time: Int64) -> Bool { byCounter[counter]?.earliest ?? .max < time }

    /// Whether a reservation from before a key's erasure is still open.
    func outlivesErasure(of account: BucketID) -> Bool { !erasedParts.isEmpty && erasedParts[account] != nil }

    /// Why a reservation cannot take these numbers; nil if it can.
    func obstacle(to numbers: ActualCosts, of id: UInt64) -> IneffectiveEnd? {
        guard let count = open[id]?.parts.count else { return absence(of: id) }
        return numbers.fits(permits: count) ? nil : .wrongLength(permits: count)
    }

    /// What is known of a reservation that is not open.
    private func absence(of id: UInt64) -> IneffectiveEnd {
        past.billed[id].map { .expired(billed: $0) } ?? .notOpen(past[id])
    }

    // MARK: Changes

    /// It must be open, and the numbers must fit.
    mutating func noteProgress(_ used: ActualCosts, of id: UInt64) -> ProgressOutcome {
        var reserved: Reserved = open[id]!
        defer { open.replace(id, with: reserved) }
        return reserved.noteProgress(used)
    }

    /// Its life grows with its deadline, so that their difference stays its start.
    mutating func renew(_ id: UInt64, at clock: ClusterClock) -> AccountOutcome {
        guard var reserved = open[id] else { return .notEnded(absence(of: id)) }
        let old: Int64 = open.deadline(of: id)
        let new: Int64 = min(
            Renewal.deadline(after: old, start: old - reserved.life, now: clock.steady), Period.latestTime)
        if new > old {
            tally(reserved, until: old, isOpen: false)
            reserved.life += new - old
            open.replace(id, with: reserved)
            open.postpone(id, until: new)
            tally(reserved, until: new, isOpen: true)
        }
        return .renewed(lifeLeft: max(0, new - clock.steady))
    }

    /// Returns false if too many are open.
    mutating func add(_ reserved: Reserved, until deadline: Int64) -> Bool {
        guard open.add(reserved.entry(until: deadline), as: reserved.id) else { return false }
        tally(reserved, until: deadline, isOpen: true)
        return true
    }

    /// Removes an open reservation that is committed or cancelled. If it `remembers`, a late caller can learn that.
    mutating func settle(_ id: UInt64, remembers: Bool) -> Reserved {
        let entry: ReservationTable<Reserved>.Entry = open.take(id)!
        tally(entry.value, until: entry.deadline, isOpen: false)
        if remembers { past.add(id, .settled) }
        return entry.value
    }

    /// Notes that a reservation was committed or cancelled after its expiry.
    mutating func noteLateEnd(of id: UInt64) { past.noteLateEnd(of: id) }

    func hasOverdue(at clock: ClusterClock) -> Bool { open.hasOverdue(at: clock.steady) }

    /// Removes the reservations whose time has run out, and returns each with the steady time at which it has.
    mutating func takeExpired(at now: Moment) -> [(reserved: Reserved, time: Int64)] {
        open.takeExpired(at: now.clock.steady, most: now.semantics.finishesAtOnce ? .max : Holds.expiredAtOnce).map {
            entry in
            let reserved: Reserved = entry.value
            tally(reserved, until: entry.deadline, isOpen: false)
            if !now.semantics.lacksUndo { expiredCount &+= 1 }
            if !now.semantics.forgetsEndedReservations {
                past.add(reserved.id, .expired, billed: reserved.billsProgress ? reserved.parts.map(\.progress) : nil)
            }
            return (reserved, min(entry.deadline, now.clock.steady))
        }
    }

    /// Changes each reservation of a key.
    mutating func update(of account: BucketID, _ change: (inout Reserved) -> Void) {
        for id in open.ids(of: account) {
            let (old, deadline): (Reserved, Int64) = (open[id]!, open.deadline(of: id))
            var new: Reserved = old
            change(&new)
            guard new != old else { continue }
            tally(old, until: deadline, isOpen: false)
            open.replace(id, with: new)
            tally(new, until: deadline, isOpen: true)
        }
    }

    /// Follows keys to other accounts.
    mutating func rename(_ change: (inout Reserved) -> Void) {
        for var reserved in open.all.map(\.value) {
            change(&reserved)
            open.replace(reserved.id, with: reserved, keys: reserved.parts.map(\.account))
        }
        tallyAll()
    }

    /// Follows a step of the clock.
    mutating func moveTimes(_ moved: (Int64) -> Int64) {
        open.updateAll { reserved in
            for i in reserved.parts.indices { reserved.parts[i].time = moved(reserved.parts[i].time) }
        }
        tallyAll()
    }

    private mutating func tally(_ reserved: Reserved, until deadline: Int64, isOpen: Bool) {
        for part in reserved.parts {
            if part.isErased { erasedParts.add(isOpen ? 1 : -1, to: part.account) }
            if part.credits > 0 {
                let sum: Int128 = creditsByAccount[part.account, default: 0] + Int128(part.credits) * (isOpen ? 1 : -1)
                creditsByAccount[part.account] = sum == 0 ? nil : sum
            }
            for case (let place, let counter?) in part.counters.enumerated() {
                let share = HeldTokens.Share(of: part, credits: place == 0 ? part.credits : 0, deadline: deadline)
                if isOpen {
                    byCounter[counter, default: HeldTokens()].add(share)
                } else if byCounter[counter]!.remove(share) == 0 {
                    byCounter[counter] = nil
                }
            }
        }
    }

    /// In the order of their times, each share goes to the end of its list.
    private mutating func tallyAll() {
        (byCounter, erasedParts, creditsByAccount) = ([:], [:], [:])
        for entry in open.all.sorted(by: { $0.value.parts.first?.time ?? 0 < $1.value.parts.first?.time ?? 0 }) {
            tally(entry.value, until: entry.deadline, isOpen: true)
        }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: open.all) { writer, entry in
            writer.write(entry.value)
            writer.write(entry.deadline)
            writer.write(entry.isKept)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: open.capacity, bytesEach: 31)) {
            var entry = try reader.readReserved(isStored: true).entry(until: try reader.readTime())
            entry.isKept = try reader.readBool()
            guard open.insert(entry, as: entry.value.id) else { throw DecodingFailure("a reservation twice") }
        }
        tallyAll()
    }

    mutating func readPast(from reader: inout ByteReader) throws(DecodingFailure) { try past.read(from: &reader) }

    /// What log format 14 has added, in the order of ``encode(into:)``.
    func encodeCallsAndProgress(into writer: inout ByteWriter) {
        writer.write(expiredCount)
        past.encodeBilled(into: &writer)
        for reserved in open.all.map(\.value) { writer.write(callAndProgressOf: reserved) }
    }

    mutating func readCallsAndProgress(from reader: inout ByteReader) throws(DecodingFailure) {
        expiredCount = try reader.read()
        try past.readBilled(from: &reader)
        for var reserved in open.all.map(\.value) {
            try reader.readCallAndProgress(of: &reserved)
            open.replace(reserved.id, with: reserved)
        }
    }
}

extension Reserved {
    func entry(until deadline: Int64) -> ReservationTable<Reserved>.Entry {
        .init(
            self, keys: parts.map(\.account), rule: parts.first?.rule ?? 0, address: caller, deadline: deadline,
            staleAt: deadline - life + Reserved.staleAge)
    }
}
