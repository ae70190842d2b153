package import MillraceBasics
import MillraceLimiterCore

/// What the log keeps beside a key's `tat`: loans, turns, the places of reservations, and shares. Most keys have none.
/// Times are those of the ``RefillClock``.
package struct Pledges: Sendable {
    /// Where the tokens of a reservation or a turn end in virtual time. It is kept until they have drained.
    struct Place: Sendable {
        var id: UInt64
        var end: Int64
    }

    /// A call that waits. Its tokens are used already, and its time is final.
    struct Turn: Sendable {
        var id: UInt64
        /// `time` is the virtual time of the call's tokens, and `tolerance` that of the burst when the turn was given.
        var time: Int64
        var tolerance: Int64
        var due: Int64
        /// The clock's run in which the turn was given. In a later run, `due` may be late by what the clock has lost.
        var run: UInt64
        /// Whether its caller has left while a later turn waits.
        var isDead: Bool = false
        /// Nil while the log ``Semantics/spendsWaitingCalls``.
        var counted: Counted?

        /// The id of the turn that stands for an owner's queue. Nobody can give it up.
        static let ofOwner: UInt64 = 0
    }

    /// What a waiting call has taken of its key's quotas. It is not spent yet, so refunds and notices leave it alone.
    struct Counted: Sendable {
        let tokens: Int64
        let credits: Int64
        /// The ``Period/counter`` in which the credits have paid.
        let payer: UInt64
        /// The ``PlanID/number`` of the plan that has counted it; 0 while the log ``Semantics/billsWholeWindows``.
        var plan: UInt32 = 0
    }

    /// Tokens that a holder may spend without asking.
    struct Loan: Sendable {
        /// The ``AccountAnswer/time`` at which they were lent.
        var id: Int64
        var tokens: Int64
        /// The holder ends the loan before this time, unless it has crashed.
        var until: Int64
        var borrower: UInt64
    }

    /// Each list is in the order in which its entries were made.
    var places: [Place] = []
    var turns: ChunkedList<Turn> = []
    var loans: [Loan] = []
    var shares = Shares()
    /// No turn is due before this time. It saves a walk over all turns whenever the key is loaded.
    var firstDue: Int64 = .min
    /// Whether the rate has changed while the turns wait. Then their tokens are not in the `tat`, and have no places.
    var areTurnsApart: Bool = false
    /// Where the turns end that an owner gave before the key's rule moved; 0 if none can wait. The log knows no more of
    /// them.
    var ownersQueueEnd: Int64 = 0

    /// The maximum number of a key's places. Beyond it, the key gives no turn, and the rest of a reservation stays
    /// used.
    static let maximumPlaces: Int = 16_384
    package static let maximumLoans: Int = 1_024

    package init() {}

    var placeCount: Int { places.count + (areTurnsApart ? turns.count : 0) }
    package var count: Int { placeCount + loans.count + shares.members.count + (ownersQueueEnd > 0 ? 1 : 0) }

    mutating func dropPassed(at now: Int64) {
        guard count > 0 else { return }
        if places.first?.end ?? .max <= now { places.removeFirst(places.prefix { $0.end <= now }.count) }
        if firstDue <= now {
            turns.removeAll { $0.due <= now }
            firstDue = turns.lazy.map(\.due).min() ?? .max
        }
        if turns.isEmpty { areTurnsApart = false }
        if ownersQueueEnd <= now { ownersQueueEnd = 0 }
        shares.dropSatisfied(at: now)
    }

    // MARK: Snapshots

    package func encode(into writer: inout ByteWriter, _ semantics: Semantics) {
        writer.write(each: places) { writer, place in
            writer.write(place.id)
            writer.write(place.end)
        }
        writer.write(each: turns) { writer, turn in
            writer.write(turn.id)
            for time in [turn.time, turn.tolerance, turn.due] { writer.write(varying: time) }
            writer.write(turn.run)
            writer.write(turn.isDead)
            writer.write(turn.counted != nil)
            guard let counted = turn.counted else { return }
            for number in [counted.tokens, counted.credits] { writer.write(varying: number) }
            writer.write(counted.payer)
            if !semantics.lacksRows { writer.write(counted.plan) }
        }
        writer.write(each: loans) { writer, loan in
            for number in [loan.id, loan.tokens, loan.until] { writer.write(varying: number) }
            writer.write(loan.borrower)
        }
        shares.encode(into: &writer)
        writer.write(areTurnsApart)
        writer.write(ownersQueueEnd)
    }
}

extension Pledges {
    package init(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: Pledges.maximumPlaces, bytesEach: 16)) {
            places.append(try Place(id: reader.read(), end: reader.readRefillTime()))
        }
        // One more may stand for an owner's queue.
        for _ in 0..<(try reader.readCount(limit: Pledges.maximumPlaces + 1, bytesEach: 12)) {
            turns.append(
                try Turn(
                    id: reader.read(), time: reader.readVarying(), tolerance: reader.readVarying(),
                    due: reader.readVarying(), run: reader.read(), isDead: reader.readBool()))
            guard !semantics.lacksLedger, try reader.readBool() else { continue }
            turns[turns.count - 1].counted = try Counted(
                tokens: reader.readVarying(), credits: reader.readVarying(), payer: reader.read(),
                plan: semantics.lacksRows ? 0 : reader.read())
        }
        for _ in 0..<(try reader.readCount(limit: Pledges.maximumLoans, bytesEach: 11)) {
            loans.append(
                try Loan(
                    id: reader.readVarying(), tokens: reader.readVarying(upTo: Quota.maximumTokens),
                    until: reader.readVarying(upTo: ByteReader.latestEnd), borrower: reader.read()))
        }
        shares = try Shares(from: &reader)
        if !semantics.lacksLedger { (areTurnsApart, ownersQueueEnd) = try (reader.readBool(), reader.readRefillTime()) }
    }
}

extension ByteReader {
    /// A time at which tokens will have drained.
    package mutating func readRefillTime() throws(DecodingFailure) -> Int64 {
        let time: Int64 = try read()
        guard time >= 0 else { throw DecodingFailure("no bucket refills at \(time)") }
        return time
    }
}
