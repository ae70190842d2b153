/// What the log has decided about a group of equal requests to an account (design, section 10).
///
/// Times are nanoseconds since 1970 by the cluster's clock.
public struct AccountAnswer: Hashable, Sendable {
    /// One quota before the requests. Its ``end`` is that after them, since they may have opened the window.
    package struct Window: Hashable, Sendable, BitwiseCopyable {
        package var limit: Int64
        package var used: Int64
        package var previousUsed: Int64
        /// 0 if no window is open.
        package var end: Int64
        package var length: Int64
        package var unit: CalendarUnit?

        package init(limit: Int64, used: Int64, previousUsed: Int64, end: Int64, length: Int64, unit: CalendarUnit?) {
            (self.limit, self.used, self.previousUsed) = (limit, used, previousUsed)
            (self.end, self.length, self.unit) = (end, length, unit)
        }
    }

    /// What a holder cannot tell of a quota from its rule.
    package struct Particulars: Hashable, Sendable {
        /// Those of a whole window.
        package var tokens: Int64
        package var countsRefused: Bool
        package var fromCredits: Int64 = 0
        package var credits: Int64 = 0
        /// See ``LimitStanding/exempt``.
        package var exempt: Int64 = 0
        package var overage: Overage?
        /// Nil unless it slides.
        package var slide: SlidingUsage?

        package init(tokens: Int64, countsRefused: Bool) { (self.tokens, self.countsRefused) = (tokens, countsRefused) }
    }

    /// The part of a window's usage that open reservations hold.
    package struct Held: Hashable, Sendable {
        package var tokens: Int64
        /// When the first of them expires.
        package var firstEnd: Int64

        package init(tokens: Int64, firstEnd: Int64) { (self.tokens, self.firstEnd) = (tokens, firstEnd) }
    }

    /// That of the last request. The ``admitted`` ones before it have passed in any case.
    package var result: CallResult
    package var plan: PlanID = .none
    package var isPlanStored: Bool = false
    /// When the requests were decided. Tokens that come back name this time, and so their window.
    package var time: Int64 = 0
    /// How many of the requests have passed. They are the first ones.
    package var admitted: UInt32 = 0
    /// The tokens that were counted for all requests together; negative if tokens were given back.
    package var counted: Int64 = 0
    /// The tokens of an allowance.
    package var lent: Int64 = 0
    /// How long the allowance and this answer hold, in nanoseconds from when the holder asked.
    package var life: Int64 = 0
    /// 0 if the key is not blocked.
    package var blockedUntil: Int64 = 0
    /// The used tokens that holders or waiting calls may still return; `.max` if their number is not known.
    package var borrowed: Int64 = 0
    /// When the last of those calls is due; 0 if none waits.
    package var lastTurn: Int64 = 0
    /// Whether a holder may refuse what does not fit. If not, the log must hear of each refusal.
    package var allowsRefusals: Bool = true
    package var windows = ShortList<Window>()
    /// The ``Period/counter``s that have counted its tokens. They go back to these, whatever the rule is by then. If
    /// the key has credits, they pay in the first one.
    package var counters: [UInt64] = []
    /// One for each window, if the key has terms of its own, overage, exempt tokens or a sliding quota.
    package var particulars: [Particulars]?
    /// With an idempotency key: the reservation that the first call has made, the cost of the one that it has ended, or
    /// when its turn comes.
    package var firstResult: UInt64 = 0
    /// How that reservation has ended, if the call is a replay. No message has it: clients pass such calls on whole.
    package var fate: ReservationFate?
    /// Nil unless the log has judged the key's rate.
    package var rate: RateStanding?
    /// In a refused call, the tokens that its earlier permits need of this key's quotas.
    package var earlier: Int64 = 0
    /// Whether the figures are those after the whole call, because that has named the key again.
    package var isAfterCall: Bool = false
    /// One for each window, if any of them has reserved tokens. The node that delivers the answer adds this.
    package var held: [Held]?

    /// The longest ``life``. It is under a second, so that a change of a key reaches all holders within one.
    package static let maximumLife: Int64 = 800_000_000
    /// By when an allowance is back in the log after its life has ended, without faults.
    package static let returningTime: Int64 = 400_000_000

    package init(_ result: CallResult = .admitted) { self.result = result }

    /// Whether only the key's rate and quotas had a say: no block, lack of room or idempotency key came first.
    package var isByRateOrQuota: Bool {
        result == .admitted || result == .refused(by: .rate) || result == .refused(by: .quota)
    }

    /// The wait for tokens that a window lacks. If they may come back, it ends when that is known.
    static func wait(_ wait: Int64, lacking tokens: Int64, borrowed: Int64) -> Int64 {
        tokens <= borrowed ? min(wait, maximumLife) : wait
    }
}
