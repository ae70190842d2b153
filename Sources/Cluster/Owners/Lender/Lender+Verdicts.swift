package import MillraceAccounts
public import MillraceHolders
public import MillraceLimiterCore

// The decisions about forwarded requests, on their way back to the clients.

extension Lender {
    /// Passes on the decision about a client's request, from the owner or by the rule's `onIsolation`.
    public mutating func decided(_ decided: Holder.Decided, now: ClockTime) {
        // The conversation may be over. Each number comes back once.
        guard let request = asked.removeValue(forKey: decided.number) else { return }
        if let left = waiting[request.conversation] { waiting[request.conversation] = left > 1 ? left - 1 : nil }
        var decision = decided.decision
        if decision.account != nil {
            // A client works out what is left from the time until its own idea of the bucket is full.
            let left = Amount(decision.remaining / request.terms.unit) * request.terms.emissionInterval
            let usage: Amount = Amount(max(0, request.tolerance - left.value)) + decision.dueIn
            decision.resetAfter = usage.value
        }
        shares.charge(
            request.id, to: request.conversation,
            granted: decision.isAllowed && !decision.isIsolated ? request.time : 0,
            isRefused: decision.outcome == .limited, now: now)
        var verdict = Verdict(firstTicket: request.ticket, count: 1, outcome: .decided)
        switch decision.outcome {
        case .allowed:
            verdict.admitted = 1
            if isTracing {
                passedOn.append(
                    (AdmissionID(conversation: request.conversation, ticket: request.ticket, axis: nil), decided))
            }
            // Only the difference of the two times matters.
            verdict.axis = AxisTime(ns: 0)
            verdict.tat = AxisTime(ns: decision.usage)
            verdict.refusalTat = verdict.tat - decision.borrowed
            // A reused turn may be earlier than the end of the bucket's usage.
            if request.mayWait { verdict.tat = min(verdict.tat, AxisTime(ns: request.tolerance) + decision.dueIn) }
        case .limited:
            verdict.axis = AxisTime(ns: 0)
            verdict.tat = decision.hasNoRoom ? .never : AxisTime(ns: decision.usage)
            verdict.refusalTat = AxisTime(ns: decision.finiteWait - request.time + request.tolerance)
        case .unavailable:
            switch decision.cause {
            case .overloaded, .journalFull, .idsFull: verdict.outcome = .overloaded
            case .timeout: verdict.outcome = .timeout
            case .isolated, .paused, .starting, .notUpgraded, nil: verdict.outcome = .cutOff
            }
        }
        if decision.isIsolated { verdict.outcome = .isolated }
        if decision.account?.blockedUntil != nil { verdict.add(.blocked) }
        conversations.give(verdict, to: request.conversation)
    }

    /// Tells a client how to give up the turn of a decision that it is about to get.
    package func message(_ turn: GivenUpTurn, of decided: Holder.Decided) -> (ClientID, ClientMessage)? {
        guard let request = asked[decided.number], let client = conversations.holder(of: request.conversation) else {
            return nil
        }
        let name = AdmissionID(conversation: request.conversation, ticket: request.ticket, axis: nil)
        return (client, .turn(name: name.value, turn))
    }

    /// The verdicts that were added since the last answers.
    public mutating func takePending() -> [(client: ClientID, message: ClientMessage)] {
        conversations.takePending().map { ($0.holder, .verdicts(conversation: $0.conversation, $0.batch)) }
    }
}
