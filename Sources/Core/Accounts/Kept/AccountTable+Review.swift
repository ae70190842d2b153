import MillraceLimiterCore

// The review of all keys: it lets their windows stay longer after a rule has changed. See ``Retention``. Leaders of
// earlier releases also make it drop the oldest windows when memory is short.

extension AccountTable {
    /// One step of a review visits so many keys, so that it does not keep the nodes from their heartbeats.
    static let reviewedAtOnce: Int = 4_096

    /// While windows go early, the latest end of one that went.
    package var windowsMissingUntil: Int64? {
        clock.time < retention.dropped.warnsUntil ? retention.dropped.lastEnd : nil
    }
    package var droppedWindows: UInt64 { retention.dropped.count }

    mutating func followRetention(afterFormat12: Bool = false) {
        if knowsRates, retention.follow(policies, afterFormat12: afterFormat12, at: clock.time) { continueReview() }
    }

    /// Visits the next keys. Expired names do not count, since replicas differ in those.
    mutating func continueReview() {
        guard let review = retention.review else { return }
        var names: [(account: BucketID, name: AccountName)] = []
        let isAtEnd: Bool = keys.customers.scanNames(after: review.last) { account, name in
            if clock.isPast(name.keptUntil) { return true }
            guard names.count < AccountTable.reviewedAtOnce else { return false }
            names.append((account, name))
            return true
        }
        for (account, name) in names {
            guard let policy = policies[name.rule], !policy.periods.isEmpty else { continue }
            var dated: AccountName = name
            let hasDropped: Bool = review.cut > 0 && dropWindows(until: review.cut, of: account, name, policy)
            dated.usedUntil = max(extendWindows(of: account, policy), hasDropped ? 0 : name.usedUntil)
            if dated != name { keys.setName(of: account, to: clock.isPast(dated.keptUntil) ? nil : dated) }
        }
        if isAtEnd {
            retention.endReview(at: clock.retentionTime)
        } else {
            retention.review!.last = names.last!.account
        }
    }

    /// Keeps a key's windows for as long as its rule says. Returns until when its name is needed for them.
    private mutating func extendWindows(of account: BucketID, _ policy: AccountPolicy) -> UInt32 {
        store(kept.windows(of: account, at: clock), of: account, policy)
        var until: UInt32 = kept[account]?.keptUntil ?? 0
        for period in policy.periodsOfKeys {
            let id: BucketID = CounterTerms.id(of: period, in: account)
            guard var counter = counter(id, of: account, at: clock) else { continue }
            if !period.isSliding, let span = policy.span(ofCounter: period.counter),
                case let wanted = UInt32(keeping: counter.end, for: span), wanted > counter.keptUntil
            {
                counter.keptUntil = wanted
                keys.setCounter(id, of: account, to: counter)
                for place in [id, counter.sharedBill].compactMap(\.self) {
                    books.extendBill(place, to: wanted, at: clock)
                }
            }
            until = max(until, counter.keptUntil)
        }
        return until
    }

    /// Drops a key's windows that have ended up to `cut`, unless that was less than a period ago. Returns whether a
    /// silent key has lost a counter.
    private mutating func dropWindows(
        until cut: Int64, of account: BucketID, _ name: AccountName, _ policy: AccountPolicy
    )
        -> Bool
    {
        var (staying, dropped, lostCounter): ([KeptWindow], [KeptWindow], Bool) = ([], [], false)
        for window in kept.windows(of: account, at: clock) {
            let last: Int64 = policy.periods.first { $0.counter == window.counter }?.span(ofWindows: 1) ?? 0
            if window.billed.end <= min(cut, clock.time - last) {
                dropped.append(window)
            } else {
                staying.append(window)
            }
        }
        store(staying, of: account, policy)
        for terms in allCounters(of: account, by: .rule(name.rule, plan: name.plan)) where !terms.period!.isSliding {
            guard let end = counter(terms.id, of: account, at: clock)?.end, end <= cut,
                case let window = window(terms, at: clock), let stored = window.stored,
                terms.stored(stored, keepsEnds: true).isOver(at: clock), window.counter.previousUsed == 0
            else { continue }
            dropped += windows(displacedBy: window)
            keys.setCounter(terms.id, of: account, to: nil)
            books.bills.set(terms.id, to: nil)
            lostCounter = true
        }
        for window in dropped where window.used > 0 && policy.keeps(window, at: clock) {
            retention.noteDropped(window, of: name.rule, at: clock.time)
        }
        return lostCounter
    }
}

extension AccountPolicy {
    /// The periods in which its keys may have counters: its own, and those that a caller's window can name.
    var periodsOfKeys: [Period] { periods + AccountPolicy.commonPeriods.filter { !counters.contains($0.counter) } }

    private static let commonPeriods: [Period] =
        CalendarUnit.allCases.map { .calendar($0) }
        + CallerWindow.endsInRules.compactMap(\.period).filter { $0.unit == nil }
}
