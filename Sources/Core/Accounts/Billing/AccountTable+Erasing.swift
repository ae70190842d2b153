package import MillraceLimiterCore

extension AccountTable {
    /// Forgets a key and its name. The ids of its calls stay: they are hashes, and keep repeats from counting.
    ///
    /// Its loans and turns may still come back. They find no counter, or one that has begun after them.
    /// Returns what the history says of it: the credits and the usage that have gone.
    mutating func erase(_ key: [UInt8], as account: BucketID, rule: UInt64, _ policy: AccountPolicy)
        -> [KeyHistory.Change]
    {
        let (windows, credits): ([KeptWindow], Int64) = (
            kept.windows(of: account, at: clock), books.terms[account]?.terms.credits ?? 0
        )
        var (forgotten, seen): ([Quota], Set<UInt64>) = ([], [])
        for period in policy.periodsOfKeys + (pastPeriods[rule] ?? []) where seen.insert(period.counter).inserted {
            let id: BucketID = CounterTerms.id(of: period, in: account)
            let counted: [Int64] = counter(id, of: account, at: clock).map { [$0.used, $0.previousUsed] } ?? []
            let used: Amount = (counted + windows.filter { $0.counter == period.counter }.map(\.used)).reduce(.zero, +)
            if used > .zero, !period.isSliding, forgotten.count < Quota.maximumPeriods {
                forgotten.append(try! Quota(tokens: min(used.value, Quota.maximumTokens), per: period.plain))
            }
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
        let marks: Bool = !semantics.erasesInPart
        holds.update(of: account) { $0.forget(key: account, marks: marks) }
        notices.forget(key, ofRule: policy.name)
        history.forget(key, ofRule: policy.name)
        guard marks else { return [(KeyRequest.Item(key: [], action: .erase), [])] }
        let balance: [KeyHistory.Change] =
            credits > 0 ? [(KeyRequest.Item(key: [], action: .credit(-credits)), [])] : []
        return balance + [(KeyRequest.Item(key: [], action: .erase), forgotten)]
    }

    /// Erases a key from a trial, which may have been deleted. The history has the erasure under the tried rule.
    package mutating func erase(fromTrial request: KeyRequest) {
        let (rule, key): (UInt64, [UInt8]) = (hash(ofRule: request.rule), request.items[0].key)
        guard let policy = policies[rule] ?? deletedPolicy(for: request) else { return }
        _ = erase(key, as: account(of: key.span.bytes, rule: rule), rule: rule, policy)
    }

    /// A stand-in for a deleted rule, if the request erases one of its keys.
    func deletedPolicy(for request: KeyRequest) -> AccountPolicy? {
        guard request.items[0].action == .erase, pastPeriods[hash(ofRule: request.rule)] != nil else { return nil }
        return (try? Rule(name: request.rule, limit: .unlimited)).map(AccountPolicy.init)
    }

    /// Whether a request charges for work that began before its key was erased. Clients charge what a commit has used
    /// beyond its reservation, and that must not bring the name back.
    func chargesErasedKey(_ request: borrowing AccountRequest, at clock: ClusterClock) -> Bool {
        request.purpose == .charge && request.cost > 0 && holds.outlivesErasure(of: request.account)
            && keys.name(of: request.account, at: clock) == nil
    }
}

extension Reserved {
    /// Notes that a key was erased. Nothing comes back to it.
    fileprivate mutating func forget(key account: BucketID, marks: Bool) {
        for i in parts.indices where parts[i].account == account {
            (parts[i].counters, parts[i].credits, parts[i].rate, parts[i].watchedKey) = ([], 0, nil, [])
            parts[i].isErased = marks
        }
    }
}
