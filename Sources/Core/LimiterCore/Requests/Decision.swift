/// The answer to one request.
public struct Decision: Equatable, Sendable {
    public enum Outcome: UInt8, Sendable {
        /// The tokens were spent.
        case allowed
        /// Over the limit: the bucket does not hold enough tokens now.
        case limited
        /// Nobody could decide in time: the request is neither allowed nor known to be over the limit.
        case unavailable
    }

    /// Why a request got no answer from the limiter.
    public enum Cause: UInt8, Sendable {
        case none
        /// The range's owner cannot be reached, and the rule says `onIsolation: deny`.
        case isolated
        /// No answer came in time; the tokens may have been spent.
        case timeout
        /// Too many requests are waiting at this node already.
        case overloaded
        /// The cluster has not been formed yet.
        case starting
        /// The log's format does not have such requests yet, because some nodes run the release before.
        case notUpgraded
        /// The rule has a journal, whose outbox is full because a reader is behind.
        case journalFull
        /// The call has an idempotency key, and the memory for those is full.
        case idsFull

        /// Whether the call was turned away for lack of room, so that it has certainly counted nothing. A flood can
        /// cause that, so nobody may take it for an outage and let the call pass.
        package var isShortage: Bool { self == .overloaded || self == .journalFull || self == .idsFull }
    }

    public var outcome: Outcome
    /// Why the outcome is ``Outcome/unavailable``.
    public var cause: Cause = .none
    /// True if the node was cut off from the owner and the rule's `onIsolation` decided.
    public var isIsolated = false
    /// True if the rule is a shadow rule that would have refused.
    public var isShadowed = false
    /// True if the key was refused because it is new, and its limit has used up its part of the memory for keys.
    public var hasNoRoom = false
    /// True if an earlier call with the same idempotency key has passed, so that this one has counted nothing.
    public var isReplayed: Bool = false
    /// True if it can never pass, because its idempotency key was used for another call or cost.
    public var isConflict: Bool = false
    /// Tokens in a full bucket, or in a whole window: see ``LimitStanding/limitWithCredits``.
    public var limit: Int64
    /// Whole tokens left, as far as the deciding node knows.
    public var remaining: Int64
    /// Nanoseconds until the same request could pass; -1 if it was allowed, or if it never can pass. It is longer than
    /// any real wait if the key ``needsCredits``.
    public var retryAfter: Int64
    /// Nanoseconds until the bucket is full.
    public var resetAfter: Int64
    /// Nanoseconds that an allowed request must still wait for its turn (`onLimit: delay`); 0 if it may go ahead at
    /// once.
    public var dueIn: Int64
    /// The plan, the block and all limits of a key that has an account: see ``RequestedBucket/listsLimits``. The other
    /// fields then describe the limit that is nearest.
    public var account: AccountDetails?

    /// For a look at a rate: the part of its ``usage`` that holders have borrowed, and may still return.
    package var borrowed: Int64 = 0
    /// When a wait ends that is longer than ``shortWait``, by the clock of this process. A stop may give it up.
    package var turn: ClockTime = .distantPast
    /// Names that turn at its node; 0 if the node cannot take it back.
    package var turnNumber: UInt64 = 0

    /// A node that stops still answers the requests whose turn comes within this time, in nanoseconds.
    package static let shortWait: Int64 = 500_000_000
    /// The ``retryAfter`` of a prepaid key. As a time, it outranks the waits for other limits and permits.
    package static let untilCredits: Int64 = 1 << 62

    public init(
        outcome: Outcome, limit: Int64, remaining: Int64 = 0, retryAfter: Int64 = -1, resetAfter: Int64 = 0,
        dueIn: Int64 = 0
    ) {
        self.outcome = outcome
        self.limit = limit
        self.remaining = remaining
        self.retryAfter = retryAfter
        self.resetAfter = resetAfter
        self.dueIn = dueIn
    }

    public var isAllowed: Bool { outcome == .allowed }

    /// Whether the key has a quota of 0 and too few credits. Waiting does not help it.
    public var needsCredits: Bool { outcome == .limited && retryAfter == Decision.untilCredits }

    /// The ``retryAfter`` for a protocol that must name a time. A key that needs credits waits for its window's end.
    package var finiteWait: Int64 { retryAfter == Decision.untilCredits ? max(resetAfter, 1_000_000_000) : retryAfter }

    /// The virtual time of the tokens that a rate's bucket lacks.
    package var usage: Int64 { resetAfter }

    /// After a charge, how long the key is in debt, in nanoseconds. A quota's debt ends with its window.
    package var debt: Int64 {
        (account?.limits ?? []).reduce(dueIn) { longest, standing in
            let excess: Int64 = standing.overdraft
            guard standing.kind == .quota, excess > 0 else { return longest }
            return max(longest, AccountAnswer.wait(standing.resetAfter, lacking: excess, borrowed: account!.borrowed))
        }
    }

    /// Sets its ``turn`` by its ``dueIn``.
    package mutating func noteTurn(now: ClockTime) {
        if dueIn > Decision.shortWait { turn = ClockTime(ns: (Amount(now.ns) + dueIn).value) }
    }

    /// What an admitted request is told when its turn has come. ``dueIn`` then is how long it has waited.
    package var atItsTurn: Decision {
        guard isAllowed, dueIn > 0 else { return self }
        var later: Decision = self
        later.resetAfter = max(dueIn, resetAfter) - dueIn
        later.account = account?.after(dueIn)
        return later
    }

    /// Lets a rule with only a rate answer the same in both homes: it shows an account only if the key is blocked.
    package mutating func omitAccount(ifUnusedBy bucket: borrowing RequestedBucket) {
        if !bucket.isAccount, account?.blockedUntil == nil { account = nil }
    }

    /// Lets a refusal wait at least so long, unless it can never pass.
    package mutating func wait(atLeast time: Int64) {
        guard retryAfter >= 0, time > retryAfter else { return }
        (retryAfter, resetAfter) = (time, max(resetAfter, time))
    }

    package static func conflict(limit: Int64) -> Decision {
        var decision = Decision(outcome: .limited, limit: limit)
        decision.isConflict = true
        return decision
    }

    /// A request that nobody could decide, with the reason.
    public static func unavailable(_ cause: Cause, limit: Int64) -> Decision {
        var decision = Decision(outcome: .unavailable, limit: limit)
        decision.cause = cause
        return decision
    }
}
