package import MillraceLimiterCore

// A holder settles a long allowance: it tells the owner which parts are spent, and returns the rest when the key has
// gone quiet. The `tat` can fall by that rest only if the owner knows that the spans above it are spent. Short
// allowances are settled too if callers may give tokens back (docs/internals/owners.md, "Holders").

extension Holder {
    /// Whether the owner should hear what is spent of a bucket's allowances, however soon they expire.
    func reportsSpending(of bucket: RequestedBucket) -> Bool {
        !role.isClient && directory?.mayGetTokensBack(bucket) == true
    }

    /// The loan that a new allowance begins or continues; nil if it is left to expire.
    func loan(of id: BucketID, for allowance: Allowance, axis: AxisTime, now: ClockTime) -> Loans.Loan? {
        let due = borrows ? now + Loans.keepingTime : now
        if var known = loans[id] {
            known.due = due
            return known
        }
        // The bracket is ahead of the axis. So add a margin, or the owner could await a settlement that never comes.
        let isLong = allowance.isLong(at: axis - HeldSpan.longLife / 8)
        guard let bucket = keys.bucket(id), isLong || reportsSpending(of: bucket) else { return nil }
        return Loans.Loan(bucket: bucket, key: keys[id]!.key.array, due: due)
    }

    /// Settles what was spent of a bucket's allowances since the last call. With `returnsRest`, it also returns the
    /// remainder, and the loan ends.
    mutating func settleSpent(of id: BucketID, returnsRest: Bool = false, store: some AllowanceStore, now: ClockTime) {
        guard var loan = loans[id] else { return }
        let (tag, scaled) = (brackets[loan.bucket.range].tag, drift.longest(now.ns))
        var ended: [(span: HeldSpan, used: Int64)] = []
        store.withTable(for: id) { table in
            for span in table.spentSpans(of: id, since: &loan.spans) { ended.append((span, span.time)) }
            guard returnsRest else { return }
            for span in loan.spans where span.tag == tag {
                if let rest = table.takeOut(span, of: id, scaled: scaled) { ended.append((rest, 0)) }
            }
        }
        loans[id] = returnsRest ? nil : loan
        for (span, used) in ended { settle(span, used: used, of: loan, now: now) }
    }

    /// Brings the busy keys up to date, and returns the allowances that nobody will spend under the new rules.
    mutating func follow(_ directory: RuleDirectory) {
        var outdated: [(bucket: RequestedBucket, key: [UInt8])] = loans.all.map { (loans[$0]!.bucket, loans[$0]!.key) }
        outdated.removeAll { directory.current($0.bucket, key: KeyBytes($0.key)) != nil }
        keys.updateEach { entry in
            // Reports about a key whose requests the table decides have no other source for its rule's settings.
            if let current = directory.current(entry.bucket, key: entry.key) {
                entry.bucket = current
            } else if !entry.demand.isNegligible {
                outdated.append((entry.bucket, entry.key.array))
            }
        }
        for (bucket, key) in outdated where bucket.ruleHash != 0 { loans.end(bucket, key: key) }
    }

    /// Whether a refused request might pass, or get its true wait, if this holder returned its bucket's loan.
    func mayLackOnlyOwnLoan(_ waiting: Waiting, by verdict: Verdict) -> Bool {
        verdict.refusalTat < verdict.tat && !waiting.endsLoan && waiting.request.purpose == .take
            && loans[waiting.request.bucket.id] != nil
            && verdict.wait(of: waiting.request) <= max(Loans.returningTime, waiting.request.maximumWait)
    }

    /// Lets `body` take spans out of a bucket's allowances for a client, which will settle them. The spans spent so far
    /// are settled first, since afterwards they would look the same as the lent ones.
    package mutating func takeOut<Result>(
        of id: BucketID, store: some AllowanceStore, now: ClockTime, _ body: (inout AllowanceTable) -> Result
    ) -> Result {
        guard var loan = loans[id] else { return store.withTable(for: id, body) }
        var spent: [HeldSpan] = []
        let result = store.withTable(for: id) { table in
            spent = table.spentSpans(of: id, since: &loan.spans)
            defer { _ = table.spentSpans(of: id, since: &loan.spans) }
            return body(&table)
        }
        loans[id] = loan
        for span in spent { settle(span, used: span.time, of: loan, now: now) }
        return result
    }

    /// Settles a span that is no longer in the table.
    mutating func settle(_ span: HeldSpan, used: Int64, of loan: Loans.Loan, now: ClockTime) {
        settle(SettledAllowance(bucket: loan.bucket, key: loan.key, span: span, used: used), now: now)
    }

    /// Returns all loans, and asks for no more, because this holder is about to leave.
    package mutating func stopBorrowing(store: some AllowanceStore, now: ClockTime) {
        if borrows { accounts.nextReview = now }
        borrows = false
        for id in loans.all { settleSpent(of: id, returnsRest: true, store: store, now: now) }
        noteDueSettlements()
    }

    /// Whether owners have heard of all loans and turns that have ended, and no allowance is coming.
    package var hasReturnedAll: Bool {
        loans.isEmpty && !hasAccountLoans && hasReturnedTurns
            && conversations.allSatisfy { conversation in
                conversation.settled.isEmpty
                    && conversation.outstanding?.items.contains { $0.settlement != nil || $0.want > 0 } != true
            }
    }
}
