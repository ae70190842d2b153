import MillraceLimiterCore

extension MillraceClient {
    /// Where a key stands with one of its limits.
    public struct LimitState: Sendable, Hashable {
        /// The kinds of limits.
        public enum Kind: Sendable, Hashable {
            /// A token bucket.
            case rate
            /// So many tokens in each window.
            case quota
        }

        let core: LimitStanding

        init(_ core: LimitStanding) { self.core = core }

        /// Makes a state, for stand-ins.
        public init(kind: Kind, limit: Int, used: Int, resetAfter: Duration, window: Duration) {
            core = LimitStanding(
                kind: kind == .rate ? .rate : .quota, limit: Int64(limit), used: Int64(used),
                resetAfter: resetAfter.nanoseconds, window: window.nanoseconds)
        }

        /// Whether it is the rate or a quota.
        public var kind: Kind { core.kind == .rate ? .rate : .quota }
        /// The burst of a rate, or the tokens of a quota's window with what was granted to it. It includes
        /// ``credits``, ``fromCredits`` and ``overageLimit``, so it is never below ``remaining``.
        public var limit: Int { Int(hasUnlimitedOverage ? core.prepaid.limit : core.limitWithCredits) }
        /// The tokens that are used. Charges, unlimited overage and a lowered limit can take this above the limit.
        /// It omits what takes nothing of this quota: the overage of earlier plans, and the usage of unlimited ones.
        public var used: Int { Int(core.used) }
        /// The part of ``used`` that credits have paid for.
        public var fromCredits: Int { Int(core.fromCredits) }
        /// The part of ``remaining`` that is credits.
        public var credits: Int { Int(core.credits) }
        /// The overage of this window so far; nil unless the key's plan allows overage after this quota.
        public var overage: Int? { core.overage.map { Int($0.used) } }
        /// The most overage that the plan and the key's cap allow; nil if it is unlimited, or if there is none.
        public var overageLimit: Int? { hasUnlimitedOverage ? nil : core.overage.map { Int($0.allowed) } }
        /// Whether the quota refuses nothing, even if ``remaining`` is 0.
        public var hasUnlimitedOverage: Bool { core.overage?.isUnlimited == true }
        /// The tokens that are left, with the key's credits if this quota spends them, and with a limited overage.
        public var remaining: Int { Int(hasUnlimitedOverage ? core.prepaid.remaining : core.remaining) }
        /// The tokens that were used in the window before; 0 for a rate.
        public var previousUsed: Int { Int(core.previousUsed) }
        /// How long until the bucket is full or the window ends; zero if no window is open.
        public var resetAfter: Duration { .nanoseconds(core.resetAfter) }
        /// A time after which the window has ended, or the bucket has one token more.
        package var timeUntilMore: Duration {
            kind == .quota
                ? resetAfter : .untilOneMore(limit: core.limit, remaining: core.remaining, usage: core.usage)
        }
        /// The usual length of a window, or the time in which an empty bucket fills. A month counts as 30 days.
        public var window: Duration { .nanoseconds(core.window) }
        /// The unit of a quota that follows the calendar, as in a rules file: "minute" to "year". Otherwise nil.
        public var calendarUnit: String? { core.unit?.name }
    }
}

extension Duration {
    /// The missing tokens come back evenly and the first is already on its way. So this is never too short, and at most
    /// the time of one token too long.
    static func untilOneMore(limit: Int64, remaining: Int64, usage: Int64) -> Duration {
        .nanoseconds(usage) / max(1, (Amount(limit) - remaining).value)
    }
}
