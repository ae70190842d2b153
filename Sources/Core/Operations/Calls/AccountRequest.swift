package import MillraceLimiterCore

/// A group of equal requests to one account.
///
/// The small fields stand together, since each call copies the request many times, and padding would make it larger.
public struct AccountRequest: Hashable, Sendable {
    package var account: BucketID
    package var limits: AccountLimits
    /// The tokens of each request; 0 for a look.
    package var cost: Int64
    /// The tokens that the holder would like to spend without asking.
    package var want: Int64 = 0
    /// The number of requests; 0 if the holder only wants an allowance.
    package var count: UInt32
    package var purpose: Purpose = .take
    /// Whether a refusal counts where the quota says so. That of a reservation, whose cost is a guess, does not.
    package var mayDrain: Bool = true
    /// Whether there is memory for a new key. The proposing node decides that: replicas remove the counters of past
    /// windows at different times, so their number must not change what an entry does.
    package var mayOpen: Bool = true
    /// Whether only the log may answer it, so that it comes after all that was committed before.
    package var needsLog: Bool = false
    /// The name of a rule's account.
    package var key: KeyBytes?
    package var id: CallID?
    /// Only under a rule with a journal.
    package var note: CallNote?
    /// How long the call must still wait for a turn that its owner has given, in nanoseconds. So do its repeats.
    package var wait: Int64 = 0
    /// Nil unless the log decides the whole request.
    package var terms: CallTerms?

    /// The maximum number of requests in a group.
    package static let maximumCount: UInt32 = 65_536

    package init(account: BucketID, limits: AccountLimits, purpose: Purpose = .take, cost: Int64, count: UInt32) {
        (self.account, self.limits, self.purpose, self.cost, self.count) = (account, limits, purpose, cost, count)
    }
}
