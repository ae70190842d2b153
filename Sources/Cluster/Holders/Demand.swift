import MillraceLimiterCore

/// How fast a holder's callers ask for a key's tokens. The holder sizes its allowances by this demand.
///
/// This is the way from spent tokens to a new allowance. `AllowanceTable.noteUse` counts what is spent. With every
/// tick, `Holder.collectUsage` adds that to each key's `Demand`. `OwnerConversations.makeReport` reports it, and
/// `OwnerLoans.want` says how much the holder would like to borrow. At the owner, `Owner.serve` finds the bucket's
/// record, and `Owner.lend` asks `Tenure.lend` to size an allowance. Back at the holder, `Holder.receive` takes the
/// answer, and `OwnerLoans.install` puts the allowance into the table. If it is long, `OwnerLoans.settleSpent` later
/// tells the owner what was spent and returns the rest, and `Tenure.takeBack` lets the `tat` fall. Then
/// `Tenure.reviewActivities` lowers the bound.
struct Demand {
    /// The time constant of ``level``, in nanoseconds.
    private static let memory: Double = 50_000_000

    /// The time constant of ``requests``, in nanoseconds.
    private static let requestMemory: Double = 400_000_000

    /// The demand relative to the refill rate: at 1, tokens are requested as fast as they refill.
    private(set) var level: Float = 0
    /// The number of recent requests. A token that was spent from the table counts as one.
    private var requests: Float
    /// The virtual time asked for since ``updatedAt``.
    private var asked: Amount
    private(set) var updatedAt: ClockTime

    init(asked: Int64, now: ClockTime) {
        (self.asked, requests) = (Amount(asked), asked > 0 ? 1 : 0)
        updatedAt = now
    }

    /// Whether a request has ever counted. Spending from the table keeps demand up, but must not start it: charges
    /// also spend there.
    var hasBegun: Bool { level > 0 || asked > .zero }

    /// Whether next to nothing has been asked for lately.
    var isNegligible: Bool { level <= 0.001 && asked <= .zero }

    /// Whether the key has had about five requests in a row. Fewer do not predict the next one, whatever they cost.
    var isBusy: Bool { requests > 4 }

    /// Notes that `more` requests have asked for `time` nanoseconds of virtual time in all.
    mutating func add(_ time: Int64, requests more: Int64) {
        asked += time
        if time > 0 { requests += Float(more) }
    }

    mutating func refresh(now: ClockTime) {
        let elapsed = Double(now - updatedAt)
        guard elapsed >= 1_000_000 else { return }
        level += Float(elapsed / (elapsed + Demand.memory) * (Double(asked.value) / elapsed - Double(level)))
        requests *= Float(Demand.requestMemory / (elapsed + Demand.requestMemory))
        (asked, updatedAt) = (.zero, now)
    }
}
