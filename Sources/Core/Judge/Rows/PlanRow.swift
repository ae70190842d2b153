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
    /// The tokens that were counted while the plan had no quota with this period.
    package var free: Int64 = 0
    /// The part of ``included`` that was overage until the limit rose. A lower limit takes it back.
    var forgiven: Int64 = 0
    var marks = RowMarks()

    package init(plan: PlanID, limit: Int64?) { (self.plan, self.limit) = (plan, limit) }

    package var used: Int64 { included + fromCredits + overage + free }

    var level: RowMarks.Level { RowMarks.Level(overage: overage + forgiven, credits: fromCredits) }

    /// Takes tokens off, and returns how many of them credits had paid for. `held` credits stay.
    ///
    /// A call's tokens take the overage that has arisen since the call, then the credits that were spent since, and
    /// then the quota. So the row is as if the call had never come. A refund takes all overage, and then credits.
    mutating func takeOff(_ returned: ReturnedTokens, held: Int64) -> Int64 {
        let before: RowMarks.Level = level
        var rest: Int64 = returned.count
        func take(upTo most: Int64) -> Int64 {
            let part: Int64 = max(0, min(rest, most))
            rest -= part
            return part
        }
        var kept = RowMarks.Level(overage: returned.earlierOverage)
        var credits: Int64 = returned.paid
        if let time = returned.time {
            let mark: RowMarks.Level = marks.level(before: time)
            kept.overage = max(kept.overage, mark.overage)
            credits = max(credits, max(0, fromCredits - held) - mark.credits)
            if marks.wasFree(at: time) ?? (limit == nil) { free -= take(upTo: free) }
        }
        dropOverage(take(upTo: before.overage - kept.overage))
        fromCredits -= take(upTo: min(credits, fromCredits - held))
        if returned.time == nil { dropOverage(take(upTo: level.overage)) }
        included -= take(upTo: included - forgiven)
        free -= take(upTo: free)
        dropOverage(take(upTo: level.overage))
        fromCredits -= take(upTo: fromCredits)
        assert(rest <= 0 || used == 0, "a row has kept tokens that were to go")

        let taken = RowMarks.Level(overage: before.overage - level.overage, credits: before.credits - fromCredits)
        if let time = returned.time { marks.lower(by: taken, after: time) }
        marks.trim(to: level)
        return taken.credits
    }

    /// Takes tokens off the overage, and then off what was forgiven.
    private mutating func dropOverage(_ tokens: Int64) {
        let billed: Int64 = min(tokens, overage)
        overage -= billed
        forgiven -= tokens - billed
        included -= tokens - billed
    }
}

/// Tokens that come off a window's rows.
struct ReturnedTokens {
    var count: Int64
    /// The ``PlanID/number`` of the plan that has counted them; nil for the latest tokens of any plan.
    var plan: UInt32?
    /// When they were counted; nil for a refund, and while the log ``Semantics/ignoresMarks``.
    var time: Int64?
    /// The credits that they have paid. Without a ``time``, no more come back.
    var paid: Int64
    /// See ``Reserved/Part/earlierOverage``.
    var earlierOverage: Int64 = 0
}

/// What open reservations and waiting calls hold of one plan's row.
package struct PlanHold: Sendable {
    /// A ``PlanID/number``; 0 if the plan is not known.
    let plan: UInt32
    let tokens: Int64
    let credits: Int64
}
