import MillraceLimiterCore

/// The part of a window's usage that may still come back by itself. Refunds leave it alone, or it would come back
/// twice, and notices wait for it.
package struct Unsettled {
    /// `.max` if their number is not known.
    private(set) var lent: Int64 = 0
    package let reserved: Int64
    /// The tokens of the calls that wait for their turns, and so may be given up; `.max` if their number is not known.
    var waiting: Int64
    /// The credits that the reserved and the waiting tokens have taken.
    let credits: Int64

    /// Call ``Account/noteHolds(at:credits:_:)`` first.
    package init(in window: Window, of account: Account, at now: Moment) {
        let (counter, held): (Counter, Held) = (window.counter, account[counter: window.terms.id].held)
        if counter.lentUntil > 0, now.clock.steady < counter.lentUntil + AccountAnswer.returningTime {
            lent = account.loans?.tokens(since: counter.start, at: now.clock.steady) ?? .max
        }
        var tokens = Amount(account.waitingCalls?.tokens(since: counter.start, at: now.time) ?? 0)
        // The credits of a turn that an owner has given are not known.
        var paid: Amount = now.semantics.spendsWaitingCalls ? .zero : tokens
        if let turns = account.bucket?.pledges.turns, let rate = account.bucket?.cell.rate {
            for turn in turns where !turn.isDead && turn.id >= counter.start {
                guard account.setting.had(window.terms, at: Int64(clamping: turn.id)) else { continue }
                tokens += turn.counted?.tokens ?? (Amount(turn.time / rate.interval) * rate.unit).value
                if let counted = turn.counted, counted.payer == window.terms.period?.counter { paid += counted.credits }
            }
        }
        (reserved, waiting, credits) = (held.tokens, tokens.value, (paid + held.credits).value)
    }

    /// The credits of a key that may still come back by themselves.
    static func credits(of account: Account, at now: Moment) -> Int64 {
        let turns = (account.bucket?.pledges.turns ?? []).lazy.filter { !$0.isDead }
        return turns.reduce(Amount(account.reservedCredits)) { $0 + ($1.counted?.credits ?? 0) }.value
    }

    var isKnown: Bool { lent < .max && waiting < .max }

    /// What remains of a usage without these tokens.
    func spent(of used: Int64) -> Int64 { max(0, max(0, max(0, used - lent) - reserved) - waiting) }
}
