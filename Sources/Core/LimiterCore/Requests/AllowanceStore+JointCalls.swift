extension AllowanceStore {
    /// Decides a call for several permits on the caller's thread; nil if the runtime must.
    ///
    /// It refuses only if allowances cover all other permits, since any of them could have a longer wait. It shows
    /// them as full. With `describesAll`, the runtime refuses instead.
    public func decide(
        _ joint: JointCall, describesAll: Bool = false, drift: DriftBound, now: ClockTime
    ) -> (decision: Decision, answer: JointAnswer)? {
        guard joint.kind == .acquire else { return nil }
        var missing: Int = 0
        var held: [HeldTokens] = []
        for (i, permit) in joint.permits.enumerated() where i <= held.count + 1 {
            if let (tokens, _) = hold(permit.bucket, key: permit.key, cost: permit.cost, drift: drift, now: now) {
                held.append(tokens)
            } else {
                missing = i
            }
        }
        let isAdmitted: Bool = held.count == joint.permits.count
        for tokens in held {
            tokens.settle(used: isAdmitted ? tokens.cost : 0, on: self, drift: drift, now: now)
        }
        guard isAdmitted else {
            let mayRefuse: Bool = !describesAll && held.count + 1 == joint.permits.count
            return mayRefuse ? refusal(of: joint, by: missing, drift: drift, now: now) : nil
        }
        var decisions: [Decision] = held.map { $0.decision! }
        for i in held.indices { decisions[i].omitAccount(ifUnusedBy: held[i].bucket) }
        let answer = JointAnswer(decisions, refusing: [])
        return (answer.decisions[answer.deciding], answer)
    }

    private func refusal(of joint: JointCall, by i: Int, drift: DriftBound, now: ClockTime) -> (Decision, JointAnswer)?
    {
        let permit: JointCall.Permit = joint.permits[i]
        guard permit.need == .required, !permit.bucket.isShadow,
            let decision = refusal(of: permit.cost, by: permit.bucket, drift: drift, now: now)
        else { return nil }
        var decisions: [Decision] = joint.permits.map {
            Decision(outcome: .allowed, limit: $0.bucket.burst, remaining: $0.bucket.burst)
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
            // A request that can never pass has a wait of -1, which is the longest.
            return UInt64(bitPattern: a.retryAfter) > UInt64(bitPattern: b.retryAfter)
        }
        self.init(decisions: decisions, deciding: deciding ?? 0)
    }
}
