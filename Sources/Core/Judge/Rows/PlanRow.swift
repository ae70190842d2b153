package import MillraceLimiterCore

/// What one plan has counted in one window, by what has paid for the tokens.
package struct PlanRow: Equatable, Sendable {
    package let plan: PlanID
    /// The plan's quota with grants, as it was last recorded; nil if the plan has none with this period.
    package var limit: Int64?
    /// When the key has last left the plan. It means nothing in a window's last row.
    package var leftAt: Int64 = 0
    /// What the window's quota had paid by then under plans that the key has since gone back to. Their rows come later.
    package var preceding: Int64 = 0
    /// The tokens that count against the window's quota, whichever plan the key has.
    package var included: Int64 = 0
    package var fromCredits: Int64 = 0
    package var overage: Int64 = 0
    /// The tokens that were counted while the plan had no quota at all.
    package var free: Int64 = 0

    package init(plan: PlanID, limit: Int64?) { (self.plan, self.limit) = (plan, limit) }

    package var used: Int64 { included + fromCredits + overage + free }

    /// Takes tokens off, and returns how many of them credits had paid for.
    ///
    /// They go in the reverse order of their payment: overage, then up to `paid` credits, and then what the quota has
    /// paid. The `earlierOverage` was there before those credits were, so it goes after them. `held` credits stay.
    mutating func takeOff(_ tokens: Int64, paid: Int64, earlierOverage: Int64, held: Int64) -> Int64 {
        var rest: Int64 = tokens
        func take(upTo most: Int64) -> Int64 {
            let part: Int64 = max(0, min(rest, most))
            rest -= part
            return part
        }
        overage -= take(upTo: overage - earlierOverage)
        var credits: Int64 = take(upTo: min(paid, fromCredits - held))
        overage -= take(upTo: overage)
        included -= take(upTo: included)
        free -= take(upTo: free)
        credits += take(upTo: fromCredits - credits)
        fromCredits -= credits
        assert(rest <= 0 || used == 0, "a row has kept tokens that were to go")
        return credits
    }
}

/// What open reservations and waiting calls hold of one plan's row.
package struct PlanHold: Sendable {
    /// A ``PlanID/number``; 0 if the plan is not known.
    let plan: UInt32
    let tokens: Int64
    let credits: Int64
}
