import MillraceLimiterCore

extension Account {
    /// What saving this key has broken; nil if nothing. `old` and `saved` are what the store has had before and after,
    /// each with what its reservations hold. A fault that `old` has too is not reported.
    package func brokenInvariant(saved: Account, since old: Account, at now: Moment) -> String? {
        // Entries of earlier formats have the faults that these statements are about.
        guard now.semantics == Semantics() else { return nil }
        if saved.credits < 0 || saved.credits != credits {
            return "its balance of \(credits) has become \(saved.credits)"
        }
        if saved.sharesCredits { return old.sharesCredits ? nil : "a bill that other keys share has credits" }
        if saved.allCredits > old.allCredits + newCredits.value {
            return "credits were made: \(saved.allCredits.value) after \(old.allCredits.value)"
        }
        for terms in counters(under: .rule(setting.rule, plan: .none), at: now.clock) {
            if saved.lacksHeldTokens(in: terms, at: now), !old.lacksHeldTokens(in: terms, at: now) {
                return "reservations hold more tokens than its window has used"
            }
            if saved.lacksName(for: terms), !old.lacksName(for: terms) { return "it has usage, and no name" }
        }
        guard let bucket = saved.bucket, let before = old.bucket else { return nil }
        return bucket.hasFreedTimeAheadOfATurn(since: before) ? "tokens have come back ahead of a turn" : nil
    }

    private func lacksName(for terms: CounterTerms) -> Bool {
        self[counter: terms.id].counter?.stamp ?? 0 != 0 && name == nil
    }

    private func lacksHeldTokens(in terms: CounterTerms, at now: Moment) -> Bool {
        let window: Window = window(terms, at: now)
        return window.isOpen && window.slide == nil && self[counter: terms.id].held.tokens > window.counter.used
    }

    private var sharesCredits: Bool { tallies.contains { $0.sharedBill?.current.fromCredits ?? 0 > 0 } }

    /// Its balance, and the credits that its windows have spent.
    private var allCredits: Amount {
        let spent: [Int64] = tallies.map(\.spentCredits) + (kept?.all ?? []).map(\.billed.fromCredits)
        return spent.reduce(Amount(credits), +)
    }
}

extension Tally {
    fileprivate var spentCredits: Int64 {
        guard let counter, let bill = bill(of: counter) else { return 0 }
        // Without usage, `previous` is a copy of the current window or of a kept one.
        let hasPrevious: Bool = counter.previousUsed > 0
        return (Amount(bill.current.fromCredits) + (hasPrevious ? bill.previous.fromCredits : 0)).value
    }
}

extension LoggedBucket {
    /// Whether the usage has fallen although the last turn still waits.
    fileprivate func hasFreedTimeAheadOfATurn(since old: LoggedBucket) -> Bool {
        guard let last = old.pledges.turns.last, cell.rate == old.cell.rate else { return false }
        return used < old.used && pledges.turns.contains { $0.id == last.id }
            && pledges.areTurnsApart == old.pledges.areTurnsApart
    }
}
