/// The answer to one request.
public struct Decision: Equatable, Sendable {
    /// What the caller should do.
    public enum Outcome: UInt8, Sendable {
        /// The tokens were spent.
        case allowed
        /// Over the limit: the bucket does not hold enough tokens now.
        case limited
        /// Nobody could decide in time: the request is neither allowed nor known to be over the limit.
        case unavailable
    }

    /// Why a request got no answer from the limiter.
    public enum Cause: UInt8, Sendable, BitwiseCopyable {
        /// The key's owner or a majority cannot be reached, and `onIsolation` does not let the request pass.
        case isolated = 1
        /// No answer came in time; the tokens may have been spent.
        case timeout
        /// The node has more calls than it can decide. This one has counted nothing.
        case overloaded
        /// The cluster has not been formed yet.
        case starting
        /// The log's format does not have such requests yet, because some nodes run the release before.
        case notUpgraded
        /// The rule has a journal, whose outbox is full because a reader is behind.
        case journalFull
        /// The call has an idempotency key, and the memory for those is full.
        case idsFull
        /// The request has waited while its node stood still, so its caller has probably gone. It has counted nothing.
        case paused

        /// Whether the call was turned away for lack of room, so that it has certainly counted nothing. A flood can
        /// cause that, so nobody may take it for an outage and let the call pass.
        package var isShortage: Bool { self == .overloaded || self == .journalFull || self == .idsFull }
    }

    public private(set) var result: CallResult
    /// How long until the same request could pass; nil unless it was refused.
    public private(set) var wait: Wait?
    /// True if the node was cut off from the owner and the rule's `onIsolation` decided.
    public var isIsolated: Bool = false
    /// True if the request passes although its ``result`` is against it, because its rule is a shadow rule.
    public var isShadowed: Bool = false
    /// Tokens in a full bucket, or in a whole window: see ``LimitStanding/limitWithCredits``.
    public var limit: Int64
    /// Whole tokens left, as far as the deciding node knows.
    public var remaining: Int64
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

    private init(_ result: CallResult, wait: Wait?, limit: Int64, remaining: Int64, resetAfter: Int64, dueIn: Int64) {
        (self.result, self.wait, self.limit) = (result, wait, limit)
        (self.remaining, self.resetAfter, self.dueIn) = (remaining, resetAfter, dueIn)
    }

    public static func admitted(limit: Int64, remaining: Int64 = 0, resetAfter: Int64 = 0, dueIn: Int64 = 0) -> Decision
    {
        Decision(.admitted, wait: nil, limit: limit, remaining: remaining, resetAfter: resetAfter, dueIn: dueIn)
    }

    public static func refused(
        by kind: CallResult.Limit, wait: Wait, limit: Int64, remaining: Int64 = 0, resetAfter: Int64 = 0
    ) -> Decision {
        Decision(.refused(by: kind), wait: wait, limit: limit, remaining: remaining, resetAfter: resetAfter, dueIn: 0)
    }

    /// The refusal of a request that costs more than a bucket can ever hold.
    package static func neverPasses(limit: Int64) -> Decision { .refused(by: .rate, wait: .forever, limit: limit) }

    package static func conflict(limit: Int64) -> Decision {
        Decision(.conflict, wait: .forever, limit: limit, remaining: 0, resetAfter: 0, dueIn: 0)
    }

    /// A request that nobody could decide, with the reason.
    public static func unavailable(_ cause: Cause, limit: Int64) -> Decision {
        Decision(.undecided(cause), wait: nil, limit: limit, remaining: 0, resetAfter: 0, dueIn: 0)
    }

    /// Another result with the same figures, such as the replay that shows a look at its key.
    package func showing(_ result: CallResult, wait: Wait? = nil) -> Decision {
        var other: Decision = self
        (other.result, other.wait) = (result, wait)
        return other
    }

    public var outcome: Outcome {
        if isShadowed { return .allowed }
        return switch result {
        case .admitted, .replayed: .allowed
        case .refused, .conflict: .limited
        case .undecided, .postponed, .withheld: .unavailable
        }
    }

    public var isAllowed: Bool { outcome == .allowed }
    /// Why the outcome is ``Outcome/unavailable``; nil for any other outcome.
    public var cause: Cause? { isShadowed ? nil : result.failure }
    public var hasNoRoom: Bool { result == .refused(by: .room) }
    public var isReplayed: Bool { result == .replayed }
    public var isConflict: Bool { result == .conflict }

    /// Whether the key has a quota of 0 and too few credits. Waiting does not help it.
    public var needsCredits: Bool { !isShadowed && wait == .untilCredits }

    /// The ``wait`` as one number of nanoseconds, as embedded clients are sent it. It is -1 if there is no wait, or
    /// no end to it.
    package var retryAfter: Int64 { wait == .untilCredits ? Decision.untilCredits : wait?.time ?? -1 }
    /// The ``retryAfter`` of ``Wait/untilCredits``.
    package static let untilCredits: Int64 = 1 << 62

    /// The ``wait`` for a protocol that must name a time, in nanoseconds. A key that needs credits waits for its
    /// window's end.
    package var finiteWait: Int64 { wait == .untilCredits ? max(resetAfter, 1_000_000_000) : wait?.time ?? 0 }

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

    /// Lets a refusal wait at least so long.
    package mutating func wait(atLeast other: Wait?) {
        guard let own = wait, let other, other > own else { return }
        (wait, resetAfter) = (other, max(resetAfter, other.time ?? 0))
    }
}
