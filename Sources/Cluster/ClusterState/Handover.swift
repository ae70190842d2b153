package import MillraceBasics
package import MillraceLimiterCore

/// What a release tells the next owner beside the bounds. The state does not keep it: an owner that has missed the
/// entry assumes the worst, as after a crash.
package struct Handover: Hashable, Sendable {
    /// When the tokens of an open reservation will have drained.
    package struct Reservation: Hashable, Sendable {
        package var key: BucketID
        package var id: UInt64
        /// When they would have drained if nothing were ahead of them.
        package var soonest: AxisTime
        package var end: AxisTime
        /// When the reservation has ended, unless an embedded client has made it.
        package var expiry: AxisTime

        package init(key: BucketID, id: UInt64, soonest: AxisTime, end: AxisTime, expiry: AxisTime) {
            (self.key, self.id, self.soonest, self.end, self.expiry) = (key, id, soonest, end, expiry)
        }
    }

    /// The place of a request that waits for its turn.
    package struct Turn: Hashable, Sendable {
        package var key: BucketID
        package var id: UInt64
        package var start: AxisTime
        package var end: AxisTime
        package var due: AxisTime
        /// How much earlier it may come, because axes have fallen back while it waited. 0 only in its own tenure.
        package var lag: Int64 = 0

        package init(key: BucketID, id: UInt64, start: AxisTime, end: AxisTime, due: AxisTime) {
            (self.key, self.id, self.start, self.end, self.due) = (key, id, start, end, due)
        }
    }

    /// A span below a key's `tat` that is not known to be spent.
    package struct Piece: Hashable, Sendable {
        package enum Kind: UInt8, Sendable {
            /// It has come back, and can be handed out again.
            case free
            /// It may be an allowance.
            case lent
            /// A call may have it that is not decided yet, or that waits for its turn.
            case held
            /// A crashed owner may have handed it out without a bound.
            case crashCost
        }

        package var key: BucketID
        package var kind: Kind
        package var start: AxisTime
        package var end: AxisTime

        package init(key: BucketID, kind: Kind, start: AxisTime, end: AxisTime) {
            (self.key, self.kind, self.start, self.end) = (key, kind, start, end)
        }
    }

    /// What a key with short allowances is known to have used. The rest below its `tat` may never be spent.
    package struct Usage: Hashable, Sendable {
        package var key: BucketID
        package var tat: AxisTime

        package init(key: BucketID, tat: AxisTime) { (self.key, self.tat) = (key, tat) }
    }

    /// Only owners of release 0.3.0 write these, ``crashCosts`` and ``unharmed``. Later ones ignore them.
    package var reservations: [Reservation]
    /// All pieces of some keys, each key's in ascending order.
    package var pieces: [Piece] = []
    /// Only keys with pieces have any. Each counts as a reservation towards the limit.
    package var turns: [Turn] = []
    /// Until then, a request may wait that is not among them.
    package var otherTurnsUntil: AxisTime = .never
    /// Whether no other key has pieces.
    package var hasAllPieces: Bool = false
    /// Each counts as a piece towards the limit.
    package var usage: [Usage] = []
    /// The keys whose usage up to that `tat` may be tokens that a crash has cost. Each counts as a piece too.
    package var crashCosts: [Usage] = []
    /// Keys that no crash has cost anything. Each counts as a piece too.
    package var unharmed: [BucketID] = []
    /// From this time on, nobody can spend a span that was handed out.
    package var lentUntil: AxisTime
    /// See ``RangeState/followed``.
    package var followed: LogIndex = 0

    /// They must fit into a log entry beside its bounds.
    package static let maximumReservations: Int = 8_192
    package static let maximumPieces: Int = 4_096

    package init(reservations: [Reservation], lentUntil: AxisTime) {
        (self.reservations, self.lentUntil) = (reservations, lentUntil)
    }
}
