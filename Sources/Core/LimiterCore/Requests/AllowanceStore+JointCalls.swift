extension AllowanceStore {
    /// Decides a call for several permits on the caller's thread; nil if the runtime must.
    ///
    /// A refusal here knows nothing of the other permits, and shows them as full. With `describesAll`, the runtime
    /// refuses instead.
    public func decide(
        _ joint: JointCall, describesAll: Bool = false, drift: DriftBound, now: ClockTime
    ) -> (decision: Decision, answer: JointAnswer)? {
        guard joint.kind == .acquire else { return nil }
        if !describesAll, let refused = refusal(of: joint, drift: drift, now: now) { return refused }
        var held: [HeldTokens] = []
        for permit in joint.permits {
            guard let (tokens, _) = hold(permit.bucket, key: permit.key, cost: permit.cost, drift: drift, now: now)
            else {
                break
            }
            held.append(tokens)
        }
        let isAdmitted: Bool = held.count == joint.permits.count
        for tokens in held {
            tokens.settle(used: isAdmitted ? tokens.cost : 0, on: self, drift: drift, now: now)
        }
        guard isAdmitted else { return nil }
        let answer = JointAnswer(held.map { $0.decision! }, refusing: [])
        return (answer.decisions[answer.deciding], answer)
    }

    private func refusal(of joint: JointCall, drift: DriftBound, now: ClockTime) -> (Decision, JointAnswer)? {
        let known: [Decision?] = joint.permits.map {
            $0.need == .required ? refusal(of: $0.cost, by: $0.bucket, drift: drift, now: now) : nil
        }
        let refusing: [Int] = known.indices.filter { known[$0] != nil }
        guard !refusing.isEmpty else { return nil }
        let decisions: [Decision] = zip(known, joint.permits).map {
            $0 ?? Decision(outcome: .allowed, limit: $1.bucket.burst, remaining: $1.bucket.burst)
        }
        let answer = JointAnswer(decisions, refusing: refusing)
        let (permit, decision) = (joint.permits[answer.deciding], decisions[answer.deciding])
        // If others have refused too, this permit's decision has made no difference.
        if refusing.count == 1 { tell(decision, about: permit.bucket, key: permit.key, cost: permit.cost, at: now) }
        return (decision, answer)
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
