import MillraceLimiterCore

/// What an export needs beside a rule's ``Counter``. It changes only with a window, a limit or credits.
struct Bill: Sendable, BitwiseCopyable {
    struct Window: Equatable, Sendable, BitwiseCopyable {
        var start: Int64
        var end: Int64
        /// -1 if the key's plan has no such quota.
        var limit: Int64
        var plan: PlanID
        var fromCredits: Int64 = 0
        /// The part of ``limit`` that was granted.
        var granted: Int64 = 0

        /// False if a request has begun or ended it. No other key has such a window.
        var hasRoundDates: Bool { start % 1_000_000 == 0 && end % 1_000_000 == 0 }

        /// Follows a step of the clock.
        mutating func move(by whole: Int64, from clock: ClusterClock) {
            let step: Int64 = clock.part(of: whole, forTimesFrom: start)
            (start, end) = (start.moved(by: step), end.moved(by: step))
        }
    }

    var current: Window
    /// That of ``Counter/previousUsed``, if this is not 0.
    var previous: Window
    /// That of its counter.
    var keptUntil: UInt32
    /// Whether its dates stay when an operator sets the clock.
    var isFixed: Bool

    /// The bill of a counter with this end. If that is the previous window's, a step of the clock has joined the two.
    func joined(ifEnding end: Int64) -> Bill {
        guard isFixed, current.end > end, previous.end == end else { return self }
        var bill: Bill = self
        bill.current = previous
        bill.current.fromCredits = (Amount(previous.fromCredits) + current.fromCredits).value
        return bill
    }
}

/// The key behind an account.
struct AccountName: Equatable, Sendable {
    var key: KeyBytes
    var rule: UInt64
    /// The plan that its last counted request has named.
    var plan: PlanID
    /// Until when it has usage, and until when a block, a plan or terms, as in ``Counter/keptUntil``.
    var usedUntil: UInt32 = 0
    var heldUntil: UInt32 = 0

    var keptUntil: UInt32 { max(usedUntil, heldUntil) }
}

/// The ``KeyTerms`` of an account.
struct StoredTerms: Sendable {
    /// Its time zone has only a name here. The offsets are in ``KeyBooks/zones``.
    var terms = KeyTerms()
    var rule: UInt64
    /// Then its bills may have tokens from credits, and it stays.
    var hasHadCredits: Bool = false
}

/// The tokens behind the counter of a sliding quota.
struct Slide: Sendable {
    var usage: SlidingUsage
    var length: Int64
    var keptUntil: UInt32
}

extension ClusterClock {
    /// Whether it is past a time in the unit of ``Counter/keptUntil``.
    func isPast(_ keptUntil: UInt32) -> Bool { retentionTime >> 31 > Int64(keptUntil) }
}
