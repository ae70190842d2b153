/// What allowances have made of the permits of a call.
enum Spending {
    case admitted([Decision])
    /// They have the tokens of all permits but this one. Nothing was spent.
    case lacksOnly(Int)
    case unknown
}

extension AllowanceStore {
    /// Decides a call for several permits on the caller's thread; nil if the runtime must.
    ///
    /// It refuses only if allowances cover all other permits, since any of them could have a longer wait. It shows
    /// them as full. With `describesAll`, the runtime refuses instead.
    public func decide(
        _ joint: JointCall, describesAll: Bool = false, drift: DriftBound, now: ClockTime
    ) -> (decision: Decision, answer: JointAnswer)? {
        guard joint.kind == .acquire else { return nil }
        switch spend(joint.permits, drift: drift, now: now) {
        case .admitted(let decisions):
            let answer = JointAnswer(decisions, refusing: [])
            return (decisions[answer.deciding], answer)
        case .lacksOnly(let i): return describesAll ? nil : refusal(of: joint, by: i, drift: drift, now: now)
        case .unknown: return nil
        }
    }

    /// Spends the tokens of all permits from allowances, or none. Those of accounts can go back, so they come first.
    /// Those of an owner cannot, so they come last, and only one permit may need them.
    func spend(_ permits: [JointCall.Permit], as purpose: Purpose = .take, drift: DriftBound, now: ClockTime)
        -> Spending
    {
        var taken: [(view: AccountView, spent: Int64)?] = Array(repeating: nil, count: permits.count)
        var (atOwners, lacking): ([(permit: Int, rate: RequestedBucket)], [Int]) = ([], [])
        for (i, permit) in permits.enumerated() where lacking.count < 2 {
            let (bucket, cost): (RequestedBucket, Int64) = (permit.bucket, permit.cost)
            if cost <= 0 || bucket.time(of: cost) == nil {
                lacking.append(i)
            } else if !bucket.asksAccount {
                atOwners.append((i, bucket))
            } else if case .taken(let view, let spent) = withTable(
                for: bucket.id, { $0.accounts.take(cost, of: bucket, now: now) })
            {
                taken[i] = (view, spent)
                if let rate = view.rate(for: bucket) { atOwners.append((i, rate)) }
            } else {
                lacking.append(i)
            }
        }
        var byOwner: Decision?
        if lacking.isEmpty, atOwners.count == 1, case let (i, rate) = atOwners.removeLast() {
            byOwner = decideFromAllowance(rate, cost: permits[i].cost, drift: drift, now: now)
            if byOwner == nil { lacking.append(i) }
        }
        guard lacking.isEmpty, atOwners.isEmpty else {
            for case (let permit, let (view, _)?) in zip(permits, taken) {
                withTable(for: permit.bucket.id) { $0.accounts.putBack(permit.cost, of: view) }
            }
            return lacking.count == 1 && atOwners.isEmpty ? .lacksOnly(lacking[0]) : .unknown
        }
        return .admitted(zip(permits, taken).map { admit($0, as: purpose, from: $1, byOwner: byOwner, now: now) })
    }

    /// Counts and reports a permit whose tokens are spent, and returns its decision.
    private func admit(
        _ permit: JointCall.Permit, as purpose: Purpose, from account: (view: AccountView, spent: Int64)?,
        byOwner: Decision?, now: ClockTime
    ) -> Decision {
        let (bucket, cost): (RequestedBucket, Int64) = (permit.bucket, permit.cost)
        var decision: Decision
        if let (view, spent) = account {
            // An owner's bucket has counted its own admission.
            if view.rate == nil {
                withTable(for: bucket.id) { $0.decisions.noteAllowed(bucket.ruleIndex, bucket.ruleHash) }
            }
            let rate: Decision? =
                view.rate == nil ? view.loggedRate(admitting: cost, as: bucket, after: spent, now: now) : byOwner
            decision = view.decision(after: spent, tokens: cost, rate: rate, now: now)
        } else {
            decision = byOwner!
        }
        if bucket.isWatched {
            tell(
                WatchedRequest(bucket, key: permit.key, cost: cost, purpose: purpose, decision: decision, arrived: now))
        }
        decision.omitAccount(ifUnusedBy: bucket)
        return decision
    }

    private func refusal(of joint: JointCall, by i: Int, drift: DriftBound, now: ClockTime) -> (Decision, JointAnswer)?
    {
        let permit: JointCall.Permit = joint.permits[i]
        guard permit.need == .required, !permit.bucket.isShadow,
            let decision = refusal(of: permit.cost, by: permit.bucket, drift: drift, now: now)
        else { return nil }
        var decisions: [Decision] = joint.permits.map {
            Decision.admitted(limit: $0.bucket.burst, remaining: $0.bucket.burst)
        }
        decisions[i] = decision
        tell(decision, about: permit.bucket, key: permit.key, cost: permit.cost, at: now)
        return (decision, JointAnswer(decisions, refusing: [i]))
    }
}

extension JointAnswer {
    /// Of the permits that keep a call from passing, the one with the longest wait decides, and a sure refusal before
    /// an undecided permit. If there are none, it is the one with the smallest fraction left. Ties go to the first.
    package init(_ decisions: [Decision], refusing: [Int]) {
        let candidates: [Int] = refusing.isEmpty ? decisions.indices.filter { decisions[$0].isAllowed } : refusing
        let deciding: Int? = candidates.min { i, j in
            let (a, b) = (decisions[i], decisions[j])
            guard !refusing.isEmpty else {
                return Int128(a.remaining) * Int128(max(1, b.limit)) < Int128(b.remaining) * Int128(max(1, a.limit))
            }
            guard a.outcome == b.outcome else { return a.outcome == .limited }
            return a.wait ?? .forever > b.wait ?? .forever
        }
        self.init(decisions: decisions, deciding: deciding ?? 0)
    }
}
