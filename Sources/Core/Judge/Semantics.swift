/// The ways in which entries of an earlier log format differ from today's. All are off for today's entries.
///
/// Every replica judges each entry, also those of an old log. So a mend that changes a stored result gets a switch
/// here, and the old way stays behind it.
package struct Semantics: Equatable, Sendable {
    // MARK: Time and windows

    /// The cluster's clock follows any leap of the wall clocks, and no outage keeps a window open.
    package var followsAnyLeap: Bool = false
    /// A request under another calendar moves the end of an open window.
    package var movesWindowEnds: Bool = false
    /// Only each key's last ended window is kept.
    package var keepsOneWindow: Bool = false
    /// Past usage expires by the cluster's clock, however that leaps, and goes early when memory is short.
    package var dropsUsageEarly: Bool = false
    /// A rule that gets a lost period back may lose its open windows early. If it had lost all its quotas, it claims
    /// that no window is missing.
    package var forgetsLostQuotas: Bool = false

    /// Customers' windows are kept no longer than those of visitors.
    package var keepsFewWindows: Bool = false
    /// A plan that a leap of the clock has ended stays ended.
    package var losesPlansToLeaps: Bool = false

    /// One entry expires all due reservations, and does its work on all keys, however many there are.
    package var finishesAtOnce: Bool = false

    // MARK: Rows

    /// A window has one row, with its last plan. Only the credits of the tokens that return come back, also after a
    /// take-back. No line, receipt or turn names a plan.
    package var billsWholeWindows: Bool = false
    /// Requests under a plan without quotas are not counted.
    package var skipsPlansWithoutQuotas: Bool = false
    /// A charge is refused if a rate cannot owe it, even if a quota would bill it.
    package var refusesLargeCharges: Bool = false
    /// An expired reservation cannot be committed.
    package var refusesLateCommits: Bool = false
    /// A reset takes its usage off the bill.
    package var resetsDropUsage: Bool = false
    /// A planned end begins a new window only if its request says so.
    package var keepsWindowAtPlanEnd: Bool = false
    /// Only a purchase arms a level of credits, and a refusal gives no notice unless the lowest one is armed.
    package var missesCreditNotices: Bool = false
    /// Overage that a higher limit has paid for stays paid when the limit falls again.
    package var followsLimitsOnlyUp: Bool = false
    /// Tokens that come back free all credits that the quota has room for, whatever has made that room. Only those of a
    /// reservation take overage before credits.
    package var ignoresMarks: Bool = false
    /// A plan without a quota in some period uses up another plan's quota of that period.
    package var sharesQuotasAcrossPeriods: Bool = false
    /// A late commit counts in the present window, under the present plan.
    package var chargesLateCommitsNow: Bool = false
    /// The ``Counter/stamp`` of a window with exempt tokens differs from that of other windows.
    package var stampsExemptTokens: Bool = false

    // MARK: Calls

    /// All rates are at the owners.
    package var leavesRatesToOwners: Bool = false
    /// Any quota lends, also that of an exact rule, and a loan may open a window.
    package var lendsAnyQuota: Bool = false
    /// A quota that counts refusals counts a whole group of them.
    package var countsRefusedGroups: Bool = false
    /// A call that can never pass blocks its key, and a lock-out looks like an operator's block.
    package var blocksAnyRefusal: Bool = false
    /// A call that can never pass moves its rules to the log all the same.
    package var movesForHopelessCalls: Bool = false
    /// A refused call goes by the sum of a key's permits, even if credits pay for more or less under their plans.
    package var sumsAcrossPlans: Bool = false
    /// If one of a key's permits is refused, its later ones go by the sum, even if they fit on top of it.
    package var sumsAfterRefusal: Bool = false
    /// A block gives its key the plan that the refused request has named.
    package var blockNamesPlan: Bool = false
    /// A refused call shows in snapshots: the bills that it would have written are shared, and its buckets are written.
    package var leavesTracesOfRefusals: Bool = false

    /// A call whose idempotency key finds no memory is answered `overloaded`.
    package var callsFullIDsOverload: Bool = false

    // MARK: Tokens that come back

    /// Tokens come back although the clock was set back since they were counted.
    package var returnsFutureTokens: Bool = false
    /// Tokens that come back late, or by their number alone, may be those that reservations hold.
    package var returnsHeldTokens: Bool = false
    /// A change of rate forgets the waiting turns, so tokens can come back ahead of them.
    package var forgetsTurnsAtNewRate: Bool = false
    /// After a change of rate, turns begin to drain in the order in which they were given, even if a later one was due
    /// first.
    package var drainsTurnsAsGiven: Bool = false
    /// A waiting call whose usage was replaced keeps other tokens from coming back to its window, once that has ended.
    package var holdsResetTurns: Bool = false
    /// Notices take a waiting call's tokens for spent, and refunds its credits.
    package var spendsWaitingCalls: Bool = false
    /// A key lends although the log cannot note the loan, and a refund then returns nothing.
    package var losesCountOfLoans: Bool = false
    /// Nobody can learn how a reservation has ended, and only its first key remembers the id of its commit.
    package var forgetsEndedReservations: Bool = false

    /// No call can be undone, an id does not know how its reservation has ended, and none bills its progress.
    package var lacksUndo: Bool = false
    /// Tokens from before a reset come back to its window once that has ended.
    package var forgetsResets: Bool = false
    /// A commit whose row its rule has dropped is told that the row is final.
    package var callsDroppedRowsFinal: Bool = false
    /// While a rule lacks a period, the rest of a reservation comes off that period's final rows. It stays in a kept
    /// window. Unless the period is one of the calendar, it frees no credits that later calls have spent.
    package var reopensLostPeriods: Bool = false

    // MARK: Keys

    /// Keys have no names and no bills, and a stored plan does not know its rule.
    package var keepsNoNames: Bool = false
    /// A reset ignores the key's plan, leaves its window open, and does not say what it has forgotten.
    package var resetsInPlace: Bool = false
    /// A reset also drops the ended windows of a month that the rule has lost.
    package var resetsEndedWindows: Bool = false
    /// A key's own quotas outlive its plan.
    package var keepsOwnQuotas: Bool = false
    /// Another plan only cancels a trial's end, and so shares its window with the trial.
    package var keepsWindowOfTrial: Bool = false
    /// A refusal for lack of overage has no notice, and `overage: 0` counts as a cap.
    package var ignoresReachedCaps: Bool = false
    /// A change of a rule is harmless although it removes a plan that calls name.
    package var ignoresNamedPlans: Bool = false
    /// A window has each notice once, whatever its limit becomes, and a refusal causes none.
    package var notifiesOnlyOnce: Bool = false
    /// A key has the plan of a range of addresses only if it begins as that range is written.
    package var matchesAddressPrefixes: Bool = false
    /// An erasure misses lost periods, deleted rules and open reservations, and removes entries from the history.
    package var erasesInPart: Bool = false
    /// Gifts share a list with other changes, and those of a large request are in none.
    package var forgetsGifts: Bool = false

    /// The journal has one reader without a name, and a full outbox drops lines. No line has a key's terms, and none
    /// can be replayed.
    package var lacksReaders: Bool = false

    /// No id is automatic, and all last an hour by default.
    package var keepsIDsAlike: Bool = false
    /// An automatic id is forgotten as soon as its call is too old for an undo, so a later undo finds no call.
    package var forgetsLateUndos: Bool = false

    // MARK: Bytes

    /// Operations and snapshots lack calls, reservations, ids, names and terms.
    package var lacksCalls: Bool = false
    /// Snapshots lack what waiting calls have counted, the rules' past periods, the retention time and the journal.
    package var lacksLedger: Bool = false
    /// Snapshots lack the rows of plans, caps, expired reservations and the plans that a leap has ended.
    package var lacksRows: Bool = false
    /// Snapshots and the journal's lines lack what log format 16 has added.
    package var lacksAudit: Bool = false

    package init() {}
}
