// Requests to accounts that are decided on the caller's thread, from the allowances of the quotas and of the rate.

extension AllowanceStore {
    /// Decides a request from the account's allowance and the rate's; nil if the holder has to ask.
    ///
    /// `onAdmission` gets what the decision was made from, if it admits the request.
    @inline(never)
    func decide(
        account: RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime,
        onAdmission: (AccountView, _ spent: Int64, _ rate: Decision?) -> Void = { _, _, _ in }
    ) -> Decision? {
        guard cost > 0, account.time(of: cost) != nil else { return nil }
        let finding: AccountAllowances.Finding = take(cost, of: account, now: now)
        guard case .taken(let view, let spent) = finding else {
            return refusal(finding, of: cost, by: account, drift: drift, now: now)
        }
        guard let rate = view.rate(for: account) else {
            let logged: Decision? = view.loggedRate(admitting: cost, as: account, after: spent, now: now)
            onAdmission(view, spent, logged)
            let listsLimits: Bool = account.isAccount && (account.listsLimits || account.isWatched)
            return view.decision(after: spent, tokens: cost, rate: logged, listsLimits: listsLimits, now: now)
        }
        if let decided = decideFromAllowance(rate, cost: cost, drift: drift, now: now) {
            onAdmission(view, spent, decided)
            return view.decision(
                after: spent, tokens: cost, rate: decided, listsLimits: account.listsLimits || account.isWatched,
                now: now)
        }
        withTable(for: account.id) { $0.accounts.putBack(cost, of: view) }
        return refusal(.short(view, spent: spent - cost), of: cost, by: account, drift: drift, now: now)
    }

    /// The decision about a request that the account or its rate would certainly refuse; nil if it may pass.
    func refusal(of cost: Int64, account: RequestedBucket, drift: DriftBound, now: ClockTime) -> Decision? {
        guard cost > 0 else { return nil }
        let finding: AccountAllowances.Finding = take(cost, of: account, takes: false, now: now)
        return refusal(finding, of: cost, by: account, drift: drift, now: now)
    }

    /// Asks the account's allowance, and counts what that decides.
    private func take(_ cost: Int64, of account: RequestedBucket, takes: Bool = true, now: ClockTime)
        -> AccountAllowances.Finding
    {
        withTable(for: account.id) { table in
            let finding: AccountAllowances.Finding = table.accounts.take(cost, of: account, takes: takes, now: now)
            switch finding {
            // If there is a rate, its bucket counts the admission.
            case .taken(let view, _) where view.rate == nil:
                table.decisions.noteAllowed(account.ruleIndex, account.ruleHash)
            case .refused:
                table.decisions.noteLimited(account.ruleIndex, account.ruleHash, isShadowed: account.isShadow)
            case .taken, .short, .unknown: break
            }
            return finding
        }
    }

    private func refusal(
        _ finding: AccountAllowances.Finding, of cost: Int64, by account: RequestedBucket, drift: DriftBound,
        now: ClockTime
    ) -> Decision? {
        var decision: Decision
        switch finding {
        case .refused(let view, let spent, let isOverRate):
            // The limit and what remains say all about a bounded counter, unless it is above its limit.
            let isPlain: Bool =
                account.needsOnlyNumbers
                || account.windowOptions.contains(.isBounded) && !account.listsLimits
                    && view.answer.windows.allSatisfy { $0.used <= $0.limit - spent }
            decision = view.refusal(
                of: cost, .take, as: account, isOverRate: isOverRate, after: spent, listsLimits: !isPlain, now: now)
            // The rate may need a longer wait.
            if view.rate != nil,
                let known = knownRefusal(of: cost, by: view.rate(for: account)!, drift: drift, now: now)
            {
                decision.wait(atLeast: known.wait)
            }
        case .short(let view, let spent):
            guard view.answer.allowsRefusals, let rate = view.rate(for: account), rate.maximumWait == 0,
                let decided = knownRefusal(of: cost, by: rate, drift: drift, now: now)
            else { return nil }
            decision = view.decision(
                after: spent, tokens: 0, rate: decided, listsLimits: !account.needsOnlyNumbers, now: now)
            withTable(for: account.id) { table in
                table.decisions.noteLimited(account.ruleIndex, account.ruleHash, isShadowed: account.isShadow)
                if let at = table.accounts.byAccount.place(of: account.id) {
                    table.accounts.byAccount[at: at].refused += 1
                }
            }
        case .taken, .unknown: return nil
        }
        decision.omitAccount(ifUnusedBy: account)
        decision.isShadowed = account.isShadow
        return decision
    }

    /// Admits a request from a token bucket's allowance, and refuses none.
    func decideFromAllowance(_ rate: RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime)
        -> Decision?
    {
        var rate: RequestedBucket = rate
        // The table neither counts nor reports the refusal of a request that may wait.
        rate.maximumWait = 1
        return decideFromBucket(rate, cost: cost, drift: drift, now: now)
    }
}

extension AccountView {
    /// The rate's bucket as this request sees it.
    package func rate(for request: borrowing RequestedBucket) -> RequestedBucket? {
        guard var bucket = rate?.with(request.priority) else { return nil }
        bucket.maximumWait = bucket.mayWait ? request.maximumWait : 0
        return bucket
    }
}
