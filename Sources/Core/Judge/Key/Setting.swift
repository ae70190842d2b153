package import MillraceLimiterCore

extension Account {
    /// What the rest of the state says about a key. The judge only reads it.
    package struct Setting: Sendable {
        /// The hash of its rule; 0 if it has none, or if nobody has named that.
        package var rule: UInt64 = 0
        /// That of the log. It says how the key's rows follow from its totals.
        package var semantics = Semantics()
        /// Nil unless that rule is in force.
        package var policy: AccountPolicy?
        /// Oldest first; empty unless the rule's periods have changed lately.
        package var formerPeriods: [FormerPeriods] = []
        /// The rate that the rule gives this key alone.
        package var override: Limit?
        /// Nil while the rule's rates are at the owners.
        package var home: RuleHome?
        /// The ranges whose owners still have the rates that callers have brought, one bit each.
        package var awaitedOwnLimits: UInt64 = 0
        /// Whether there is memory for the notes of its bucket, and for those of its loans.
        package var keepsPledges: Bool = true
        package var keepsLoans: Bool = true
        package var keepsWaitingCalls: Bool = true
        /// Whether one of its reservations from before its erasure is still open.
        package var outlivesErasure: Bool = false

        /// Which of its requests the journal's outbox has room for.
        package var journalRoom: JournalRoom = .forAll

        package init() {}

        /// Whether the rule had one of its present periods at this time, and so has counted the calls of then in it.
        func had(_ terms: CounterTerms, at time: Int64) -> Bool {
            formerPeriods.first { time <= $0.until }?.counters.contains { $0 == terms.period?.counter } ?? true
        }

        func had(counter: UInt64, at time: Int64) -> Bool {
            formerPeriods.first { time <= $0.until }?.counters.contains(counter) ?? true
        }
    }

    /// What a change of a key does to the rest of the state.
    package enum Effect: Sendable {
        /// The bill of this counter is an ordinary one. Most keys of a plan have the same, so it may be stored once.
        case shareBill(Bill, of: Counter, BucketID)
        /// A bill names this plan, which its rule may lose.
        case namePlan(PlanID)
        /// A window with this end is kept no longer than those of visitors.
        case keepBriefly(until: Int64)
        case notice(Notice)
        /// Changes each open reservation of the key.
        case changeHolds(Reserved.Change)
    }
}

/// What the journal's outbox still takes. The ends of reservations, undos and other returns always pass, since each
/// call has only one.
package enum JournalRoom: Sendable {
    case forAll
    /// It is full. But a charge is for work that is done, and a purchase is paid for.
    case forChargesAndChanges
    case none
}

/// The ``Period/counter``s that a rule has had until a change.
package struct FormerPeriods: Sendable {
    package let counters: [UInt64]
    package let until: Int64

    package init(_ counters: [UInt64], until: Int64) { (self.counters, self.until) = (counters, until) }
}

/// Says since when the log counts a rule's rates.
package struct RuleHome: Sendable {
    package let cause: MoveCause
    /// The entry that has moved it.
    package let since: UInt64
    /// The ranges whose keys the log has not taken over yet, one bit each.
    package var awaited: UInt64
    /// Until this time of the ``RefillClock``, a key may have usage from the owners for which this rule had no bound.
    package var inheritsUntil: Int64

    package init(cause: MoveCause, since: UInt64, awaited: UInt64, inheritsUntil: Int64 = 0) {
        (self.cause, self.since, self.awaited, self.inheritsUntil) = (cause, since, awaited, inheritsUntil)
    }

    /// Whether its keys may have usage that the log could not take over with their bounds.
    package func mayInherit(at clock: ClusterClock) -> Bool { awaited != 0 || clock.refill.time < inheritsUntil }
}
