/// The answer to `GET /v1/rules/{rule}/keys/{key}`: where a key stands. Times have the form of RFC 3339, in UTC.
package struct KeyStatus: Codable, Equatable, Sendable {
    /// Only in a list. `\xff` stands for one byte.
    package var key: String?
    /// Nil for the rule's own limits.
    @Nullable package var plan: String?
    /// Whether that plan is stored for the key.
    package var planStored: Bool = false
    /// When its plan ends, and the plan that follows. Both are nil unless an end is planned.
    package var until: String?
    package var then: String?
    /// True if a new window begins when the plan ends; otherwise nil.
    package var thenNewWindow: Bool?
    @Nullable package var blockedUntil: String?
    /// The tokens that a request could take now; nil if there is no limit.
    @Nullable package var remaining: Int64?
    /// The rate, then the quotas.
    package var limits: [Limit]
    /// If the key is an address: the key under which a reverse proxy's visitors from there count, if that differs.
    package var visitorKey: String?
    /// Nil from nodes of version 0.2.
    package var credits: Int64?
    /// The overage of the current window; nil unless the key's plan allows overage.
    package var overage: Int64?
    /// The key's own terms, if it has any.
    package var startDay: Int?
    package var startMonth: Int?
    package var timeZone: String?
    package var quota: [String]?
    package var cap: Int64?
    /// Only in the answer to a change of the plan or its end: the key's own terms that still override the plan, of
    /// `quota` and `cap`. Nil for none.
    package var keptTerms: [String]?
    /// Only in the answer to a `GET`: its last refusals that the nodes remember, newest first. Nil for none.
    package var recentRefusals: [Refusal]?
    /// With those: how many calls were refused since the key's last hour without a refusal, and when the first was.
    package var refusalCount: Int64?
    package var refusedSince: String?
    /// Only in the answer to a `GET`, under a rule with slots.
    package var slots: Slots?

    /// Who holds the slots of a key, and who waits for one.
    package struct Slots: Codable, Equatable, Sendable {
        package var limit: Int
        package var held: Int
        package var waiting: Int
        /// Those with the most slots come first. A long list is cut off.
        package var parties: [Party]

        package init(limit: Int, held: Int, waiting: Int, parties: [Party]) {
            (self.limit, self.held, self.waiting, self.parties) = (limit, held, waiting, parties)
        }
    }

    /// The callers of slots that have given the same name.
    package struct Party: Codable, Equatable, Sendable {
        /// Empty for callers without a name, and nil if no node remembers the name.
        package var client: String?
        package var held: Int
        package var waiting: Int

        package init(client: String?, held: Int, waiting: Int) {
            (self.client, self.held, self.waiting) = (client, held, waiting)
        }
    }

    /// A call that a limit of the key has refused.
    package struct Refusal: Codable, Equatable, Sendable {
        package var at: String
        /// `rate`, `quota`, `block`, `slots`, or `room` if there was no memory for a new key.
        package var refusedBy: String
        /// The quota's period, if that is known.
        package var per: String?
        /// True if the key lacked overage after that quota; otherwise nil.
        package var capped: Bool?
        package var cost: Int64

        package init(at: String, refusedBy: String, per: String?, cost: Int64) {
            (self.at, self.refusedBy, self.per, self.cost) = (at, refusedBy, per, cost)
        }
    }

    /// Whether it has no usage, slots, stored plan, block or terms, like a key that was mistyped.
    package var isBlank: Bool {
        !planStored && blockedUntil == nil && limits.allSatisfy { $0.used == 0 && ($0.previousUsed ?? 0) == 0 }
            && (credits ?? 0) == 0 && startDay == nil && startMonth == nil && timeZone == nil && quota == nil
            && cap == nil && until == nil
            && recentRefusals == nil && slots?.parties.isEmpty != false
    }

    /// The highest ``Limit/usedPercent`` of its quotas.
    package var usedPercent: Int64? { limits.compactMap(\.usedPercent).max() }

    package init(limits: [Limit]) {
        (_plan, _blockedUntil) = (Nullable(wrappedValue: nil), Nullable(wrappedValue: nil))
        (_remaining, self.limits) = (Nullable(wrappedValue: nil), limits)
    }

    /// One of a key's limits.
    package struct Limit: Codable, Equatable, Sendable {
        package enum Kind: String, Codable, Sendable { case rate, quota }

        package var kind: Kind
        /// A quota's period as a rule writes it, such as `month` or `15m`.
        package var per: String?
        /// The burst, or the quota's tokens with what was granted, and with `fromCredits`, `credits` and
        /// `overageLimit`. Unlimited overage is neither in this nor in `remaining`.
        package var limit: Int64
        package var used: Int64
        /// The part of a quota's `used` that open reservations hold. Nil for none.
        package var reserved: Int64?
        /// The usage as a share of a quota and its grants, without credits and overage, rounded down. Nil for a rate
        /// or a quota of 0.
        package var usedPercent: Int64?
        package var remaining: Int64
        /// When the window ends or the bucket is full; nil if no window is open, or if it is full now.
        @Nullable package var resetsAt: String?
        package var resetAfterMs: Int64
        /// What was used in a quota's window before this one.
        package var previousUsed: Int64?
        /// The part of `used` that credits have paid for, and the part of `remaining` that is credits. Nil for none.
        package var fromCredits: Int64?
        package var credits: Int64?
        /// The overage that was used so far, if overage follows this quota, and the most that is allowed, if limited.
        package var overage: Int64?
        package var overageLimit: Int64?
        /// True for a sliding quota, and nil for others.
        package var sliding: Bool?

        package init(kind: Kind, limit: Int64, used: Int64, remaining: Int64, resetAfterMs: Int64) {
            (self.kind, self.limit, self.used, self.remaining) = (kind, limit, used, remaining)
            (_resetsAt, self.resetAfterMs) = (Nullable(wrappedValue: nil), resetAfterMs)
        }
    }
}
