import MillraceBasics

/// A question for one page of a rule's keys.
///
/// The keys come in the order of their hashes, which is the same at all nodes and never changes. So the pages have
/// each lasting key exactly once, whichever nodes answer and whatever other keys come and go.
public struct KeyQuery: Hashable, Sendable {
    /// A place in that order.
    public struct Cursor: Hashable, Sendable, LosslessStringConvertible {
        package let last: BucketID

        package init(after last: BucketID) { self.last = last }

        /// Nil if the text is damaged.
        public init?(_ text: String) {
            guard let high = UInt64(text.prefix(16), radix: 16),
                let low = UInt64(text.dropFirst(16).prefix(16), radix: 16)
            else { return nil }
            last = BucketID(high: high, low: low)
            guard description == text else { return nil }
        }

        public var description: String {
            var check = SipState((last.high, last.low))
            return last.description + check.finish64().hexadecimal().prefix(8)
        }
    }

    /// Which window of each quota is wanted for a bill.
    public enum Window: Hashable, Sendable {
        case current
        /// All windows with any usage that have ended in the last period.
        case previous
        /// All kept windows with any usage that end after this time, in nanoseconds since 1970. Open ones count, too.
        case since(Int64)
    }

    /// Only the keys that have this plan, or the windows that had it.
    public var plan: String?
    public var isBlockedOnly: Bool = false
    public var prefix: [UInt8] = []
    /// The maximum number of keys: 1 to ``maximumTop``.
    public var top: Int = 1_000
    public var after: Cursor?
    /// If it is set, the keys have their ``KeyPage/Entry/usage``, and those without any are left out.
    public var usage: Window?
    /// Only the usage of this period. A rule that lacks it refuses the question.
    public var per: Period?
    /// Only this key. The answer then has one page.
    public var key: [UInt8]?

    public static let maximumTop: Int = 10_000

    public init() {}
}

/// The answer to a ``KeyQuery``. It has all that was confirmed before the question.
public struct KeyPage: Hashable, Sendable {
    /// One key.
    public struct Entry: Hashable, Sendable {
        public var key: [UInt8]
        /// Without its rate. Unless a plan is stored, it has that of its last counted request.
        public var state: KeyState
        /// Period by period, the oldest window first.
        public var usage: [WindowUsage]

        public init(key: [UInt8], state: KeyState, usage: [WindowUsage] = []) {
            (self.key, self.state, self.usage) = (key, state, usage)
        }
    }

    /// A node searches only for a moment. So there may be fewer than were asked for, or none, although more follow.
    public var keys: [Entry] = []
    /// Nil at the end.
    public var next: KeyQuery.Cursor?
    /// The part of all keys that this page and those before it have searched, from 0 to 1.
    public var progress: Double { next.map { Double($0.last.high) / 0x1p64 } ?? 1 }
    /// Whether the rule has accounts without a name, from an earlier release or its embedded clients.
    public var isIncomplete: Bool = false
    /// Set if the question went further back than windows are kept. Those that ended up to this time may be missing.
    public var missingUntil: Int64?
    /// Set if a window of the export may lack calls, because the cluster was restored from a backup.
    public var restored: Restore?

    public init() {}
}

/// One line of a bill: what a key has used in one window under one plan. Times are nanoseconds since 1970.
public struct WindowUsage: Hashable, Sendable {
    public var period: Period
    /// That of its window, which the rows of all plans share.
    public var start: Int64
    /// When the key has last left the plan, or else when the window ends.
    public var end: Int64
    /// It includes ``fromCredits`` and ``overage``.
    public var used: Int64
    public var fromCredits: Int64 = 0
    /// The part of ``used`` that neither the quota nor credits have paid for.
    public var overage: Int64 = 0
    /// The plan that has counted the tokens.
    public var plan: String?
    /// With what was granted to the window; nil if the plan has no quota with this period.
    public var limit: Int64?
    /// Whether no call can change the figures any more.
    public var isFinal: Bool = false
    /// What an export shows in place of ``start`` and ``end``, if anything.
    package var shownStart: Int64?
    package var shownEnd: Int64?

    public init(period: Period, start: Int64, end: Int64, used: Int64) {
        (self.period, self.start, self.end, self.used) = (period, start, end, used)
    }
}

extension [WindowUsage] {
    /// Gives each row of one key and period an end of its own, since invoices tell rows apart by that.
    ///
    /// An export has whole seconds. Rows that end at 10.2 s and 10.7 s show as ending at 11 s and 12 s. Only the
    /// later one moves, so a row keeps the end that it has once had.
    package var datedApart: [WindowUsage] {
        let second: Int64 = 1_000_000_000
        var rows: [WindowUsage] = self
        for i in indices.dropFirst() where rows[i].period.length >= second {
            let last: WindowUsage = rows[i - 1]
            let taken: Int64 = ((last.shownEnd ?? last.end) + second - 1) / second * second
            if rows[i].start == last.start {
                rows[i].shownStart = last.shownStart
            } else if last.shownEnd ?? 0 > last.end, rows[i].start < taken {
                rows[i].shownStart = taken
            }
            if rows[i].shownEnd ?? rows[i].end <= taken { rows[i].shownEnd = taken + second }
        }
        return rows
    }
}
