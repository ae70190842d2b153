import MillraceLimiterCore

extension MillraceClient {
    /// The answer to one request.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: "user:42")
    /// guard decision.isAllowed else { throw TooManyRequests(retryAfter: decision.retryAfter) }
    /// ```
    public struct Decision: Sendable, Equatable, CustomStringConvertible {
        /// What was decided.
        public enum Outcome: Sendable, Equatable {
            /// The tokens were spent, so the request may proceed.
            case allowed
            /// The rate or a quota has too few tokens now, the key is blocked, or there is no room for a new key.
            case limited
            /// The cluster did not decide in time, so nobody knows whether the request is over its limit. The caller
            /// has to choose.
            ///
            /// A rule with `onIsolation: allow` never answers this while the cluster is unreachable: it allows the
            /// request.
            case unavailable(Reason)
        }

        /// Why there is no decision.
        public enum Reason: Sendable, Equatable {
            /// The cluster, or the part of it that owns the key, cannot be reached.
            case isolated
            /// No answer came in time. The tokens may have been spent. With an idempotency key, they come back.
            case timeout
            /// The rule has more requests than the cluster can decide, or the cluster has a
            /// ``MillraceClient/Decision/shortage``. Nothing has counted. A flood can cause this, so do not let the
            /// request pass.
            case overloaded
        }

        /// What the cluster has no room for. It has counted nothing, and a quick repeat would get the same answer.
        public enum Shortage: Sendable, Equatable {
            /// The rule has a journal, whose outbox is full because a reader is behind.
            case journal
            /// The memory for idempotency keys is full.
            case idempotencyKeys
        }

        /// The limit that has refused a request.
        public enum RefusingLimit: Sendable, Hashable {
            /// The key's rate has too few tokens now. The caller should slow down.
            case rate
            /// This quota has too few tokens left in its window.
            case quota(LimitState)
            /// The key is blocked, by its rule's `blockFor` or by an operator.
            case block
        }

        /// The rule that decided. For several permits: the one that refused, or else the one with the smallest part
        /// of its limit left.
        public let rule: String
        let core: MillraceLimiterCore.Decision
        private let admission: AccountAdmission?
        private var extras: Extras?

        /// What only some calls have. It is an object, so that other decisions stay small.
        private final class Extras: Sendable {
            /// What a call for a list of permits was told.
            let list: (permits: [Permit], answer: JointAnswer)?
            let undo: Undo?

            init(list: ([Permit], JointAnswer)?, undo: Undo?) { (self.list, self.undo) = (list, undo) }
        }

        init(rule: String, core: MillraceLimiterCore.Decision, admission: AccountAdmission? = nil) {
            self.rule = rule
            self.core = core
            self.admission = admission
        }

        init(rule: String, core: MillraceLimiterCore.Decision, undo: Undo?) {
            self.init(rule: rule, core: core)
            if let undo { extras = Extras(list: nil, undo: undo) }
        }

        /// The decision about a list of permits.
        init(_ answer: Call.Answer, about permits: [Permit], undo: Undo? = nil) {
            self.init(rule: permits[answer.deciding].rule, core: answer.decision)
            extras = Extras(list: (permits, answer.joint ?? JointAnswer()), undo: undo)
        }

        var undoing: Undo? { extras?.undo }
        private var account: AccountDetails? { core.account ?? admission?.details }

        /// What was decided.
        public var outcome: Outcome {
            switch core.outcome {
            case .allowed: .allowed
            case .limited: .limited
            case .unavailable:
                switch core.cause {
                case .timeout: .unavailable(.timeout)
                case .overloaded, .journalFull, .idsFull: .unavailable(.overloaded)
                case .isolated, .paused, .starting, .notUpgraded, nil: .unavailable(.isolated)
                }
            }
        }

        /// Nil unless that is why the outcome is ``Outcome/unavailable(_:)``.
        public var shortage: Shortage? {
            core.cause == .journalFull ? .journal : core.cause == .idsFull ? .idempotencyKeys : nil
        }

        /// Whether the tokens were spent.
        public var isAllowed: Bool { core.isAllowed }
        /// The number of tokens in a full bucket or in a whole window, with the key's credits and overage. Like
        /// ``remaining`` and ``resetAfter``, it describes the limit that is nearest. It is 2^60 without a limit.
        public var limit: Int { Int(core.limit) }
        /// The number of whole tokens left, as far as this process knows.
        public var remaining: Int { Int(core.remaining) }
        /// How long until the same request could pass. Nil if it was allowed, if the time is unknown, if it costs
        /// more than the key's plan ever admits, or if the key ``needsCredits``.
        public var retryAfter: Duration? {
            core.outcome == .limited ? core.wait?.time.map { .nanoseconds($0) } : nil
        }
        /// Whether the key has a quota of 0 and too few credits. Waiting does not help it.
        public var needsCredits: Bool { core.needsCredits }
        /// Whether the key was refused for lack of overage: it has reached its cap, or the most that its plan allows.
        public var isCapped: Bool { core.isCapped }
        /// How long until the bucket is full again, or until the window ends.
        public var resetAfter: Duration { .nanoseconds(core.resetAfter) }
        /// A time after which its bucket has one token more.
        package var timeUntilMore: Duration {
            .untilOneMore(limit: core.limit, remaining: core.remaining, usage: core.usage)
        }
        /// How long the request waited for its turn. Zero if it did not have to.
        public var waited: Duration { .nanoseconds(core.dueIn) }
        /// Whether the rule's `onIsolation` decided because the cluster was unreachable. The cluster's promise does not
        /// cover such a decision.
        public var isIsolated: Bool { core.isIsolated || outcome == .unavailable(.isolated) }
        /// Whether the request was over the limit and passed only because the rule has `shadow: true`.
        public var isShadowed: Bool { core.isShadowed }
        /// Whether the key was refused because it is new, and its limit has used up its part of the cluster's memory
        /// for keys. The outcome is then ``Outcome/limited``, unless the rule has `shadow: true`.
        public var hasNoRoom: Bool { core.hasNoRoom }
        /// Whether an earlier call with the same idempotency key has passed, so that this one has counted nothing.
        public var isReplayed: Bool { core.isReplayed }
        /// The plan that has decided; nil for the rule's own limits.
        public var plan: String? { account?.plan }
        /// Whether the key is blocked, by its rule's `blockFor` or by an operator.
        public var isBlocked: Bool { core.account?.blockedUntil != nil }
        /// All limits of the key after the decision: the rate, then the quotas.
        ///
        /// An unlimited plan has none. Nil if the rule has only a rate, which the other properties describe, unless
        /// the key is blocked. Nil, too, if the cluster did not decide. Reading it allocates memory.
        public var limits: [LimitState]? { account?.limits.map(LimitState.init) }
        /// The limit that has refused the request. If several would, a block comes before a quota, and a quota before
        /// the rate. Nil unless the outcome is ``Outcome/limited``, and nil with ``hasNoRoom``.
        ///
        /// ```swift
        /// if case .quota = decision.refusedBy { offerUpgrade() }
        /// ```
        public var refusedBy: RefusingLimit? {
            switch core.refusedBy {
            case .rate: .rate
            case .quota(let standing): .quota(LimitState(standing))
            case .block: .block
            case nil: nil
            }
        }
        /// For a list of permits, the place of the one that this decision describes, from 0. Otherwise nil.
        public var permit: Int? { extras?.list?.answer.deciding }
        /// For a list of permits, the decision about each, in their order. Otherwise nil.
        ///
        /// If the call is refused, a permit that is allowed would have fitted, and has taken nothing. Unless the call
        /// has asked for `details`, such a permit may show a full bucket in place of its real figures.
        public var permits: [Decision]? {
            extras?.list.map { zip($0.permits, $0.answer.decisions).map { Decision(rule: $0.rule, core: $1) } }
        }

        public static func == (a: Decision, b: Decision) -> Bool {
            var (first, second): (MillraceLimiterCore.Decision, MillraceLimiterCore.Decision) = (a.core, b.core)
            (first.account, second.account) = (nil, nil)
            return a.rule == b.rule && first == second && a.plan == b.plan && a.isBlocked == b.isBlocked
                && a.limits == b.limits && a.refusedBy == b.refusedBy
        }

        public var description: String {
            switch outcome {
            case .allowed where core.limit == Quota.maximumTokens: "allowed by '\(rule)', without a limit"
            case .allowed: "allowed by '\(rule)', \(remaining) of \(limit) left"
            case .limited where hasNoRoom: "'\(rule)' has no room for new keys, retry after \(retryAfter ?? .zero)"
            case .limited where needsCredits: "limited by '\(rule)': the key needs credits"
            case .limited where retryAfter == nil: "limited by '\(rule)': the cost is above the key's limit"
            case .limited where isBlocked: "blocked by '\(rule)', retry after \(retryAfter ?? .zero)"
            case .limited: "limited by '\(rule)', retry after \(retryAfter ?? .zero)"
            case .unavailable where shortage == .journal:
                "'\(rule)' takes no calls: \(MillraceLimiterCore.Shortage.journal.text)"
            case .unavailable where shortage == .idempotencyKeys:
                "'\(rule)' takes no calls: \(MillraceLimiterCore.Shortage.ids.text)"
            case .unavailable(let reason): "'\(rule)' could not be checked: \(reason)"
            }
        }
    }
}
