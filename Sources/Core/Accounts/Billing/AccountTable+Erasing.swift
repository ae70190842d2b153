import MillraceLimiterCore

extension AccountTable {
    /// Forgets a key and its name. The ids of its calls stay: they are hashes, and keep repeats from counting.
    ///
    /// Its loans and turns may still come back. They find no counter, or one that has begun after them.
    mutating func erase(_ key: [UInt8], as account: BucketID, rule: UInt64, _ policy: AccountPolicy) {
        for period in policy.periodsOfKeys {
            let id: BucketID = CounterTerms.id(of: period, in: account)
            keys.setCounter(id, of: account, to: nil)
            books.bills.set(id, to: nil)
            books.store(nil as Slide?, as: id)
            notices.forgetShares(of: id)
        }
        if books.terms[account]?.hasHadCredits == true { erasures.note(account, at: clock) }
        books.store(nil as StoredTerms?, as: account)
        (kept[account], loans[account], waitingCalls[account]) = (nil, nil, nil)
        planEnds.set(nil, of: account)
        store(nil as StoredPlan?, as: account)
        store(nil as Block?, as: account)
        store(nil as LoggedBucket?, as: account)
        keys.setName(of: account, to: nil)
        if policy.hasRates { resetRate(of: account, rule: rule) }
        reservations.update(of: account) { $0.forget(key: account) }
        notices.forget(key, ofRule: policy.name)
        history.forget(key, ofRule: policy.name)
    }
}

extension Reserved {
    /// Notes that a key was erased. Nothing comes back to it.
    fileprivate mutating func forget(key account: BucketID) {
        for i in parts.indices where parts[i].account == account {
            (parts[i].counters, parts[i].credits, parts[i].rate, parts[i].watchedKey) = ([], 0, nil, [])
        }
    }
}
