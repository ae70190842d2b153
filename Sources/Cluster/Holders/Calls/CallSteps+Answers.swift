import MillraceLimiterCore

// What a call notes of the answers to its actions.

extension CallSteps {
    mutating func read(_ i: Int, _ result: AccountResult) { permits[i].read(result) }

    mutating func counted(_ i: Int, _ result: AccountResult) {
        (permits[i].account, permits[i].isCounted) = (result, true)
        if permits[i].need != .alternative, !result.isRefused { needsID = false }
    }

    mutating func remembered() { needsID = false }

    /// The log knows the idempotency key.
    mutating func found(_ i: Int, _ view: AccountView) {
        guard !onlyRecalls || view.answer.refusal != .conflict else { return }
        if earlier?.refusal != .conflict { earlier = view.answer }
        if !permits[i].isCounted { permits[i].account = AccountResult(view: view, spent: 0) }
    }

    mutating func failedToRecall() { (isNew, yieldsToRivals) = (false, false) }

    /// The owner has let a rival go first. That does not count as an attempt.
    mutating func metRival(isOverdue: Bool) { (phase, attempts, yieldsToRivals) = (.rival, attempts - 1, !isOverdue) }

    /// The log could not be asked about an account.
    mutating func decidedAlone(_ i: Int, _ decision: Decision) {
        guard phase != .lastLooks, phase != .lastReads else { return }
        // The log has refused it already. A second read could only show that borrowed tokens may cover it.
        if phase == .looks, permits[i].account?.view.answer.borrowed == 0 { return }
        (permits[i].alone, needsID) = (decision, false)
        permits[i].isCounted = true
        // The count may be in the log all the same. Then a repeat passes without asking the rates.
        if hasID, phase == .counts, decision.cause == .timeout { for i in permits.indices { gaveBack(i) } }
    }

    mutating func reserved(_ decision: Decision) {
        (verdict, needsReservation) = (decision, false)
        // It may be in the log all the same. Then its end returns the tokens, so the call must not.
        if decision.cause == .timeout || decision.isIsolated { for i in permits.indices { gaveBack(i) } }
    }

    mutating func took(_ i: Int, _ decision: Decision, _ tokens: PermitProgress.Taken, isDoubtful: Bool) {
        guard decision.outcome != .unavailable, !decision.isIsolated else {
            permits[i].alone = decision
            return
        }
        (permits[i].rate, permits[i].isDoubtful) = (decision, isDoubtful)
        if decision.isAllowed, permits[i].request.cost > 0 { permits[i].taken = tokens }
        if decision.account?.blockedUntil != nil, permit(i, { $0.totalCost > $0.request.cost }) { hasSeenBlock = true }
    }

    mutating func note(_ admission: AdmissionID?, of i: Int) { permits[i].admission = admission }

    mutating func looked(_ i: Int, _ look: Decision, isDoubtful: Bool, at time: ClockTime) {
        // A client's look at a blocked key says nothing about its rate.
        guard look.account?.blockedUntil == nil else {
            hasSeenBlock = true
            return
        }
        guard look.isAllowed, !look.isIsolated else { return }
        guard !checksDebt else { return permits[i].shortenDebt(by: look) }
        let judged: Decision = permits[i].judged(by: look)
        if phase == .lastLooks {
            guard !judged.isAllowed, judged.retryAfter > OpenCalls.pause else { return }
            (permits[i].rate, permits[i].isDoubtful, isOvertaken) = (judged, isDoubtful, true)
            return
        }
        if phase == .check, let refusal = permits[i].rate {
            // Only tokens that have come back clear or shorten a refusal. The refill of the pause does not.
            let hasFallen: Bool = look.usage - max(0, look.borrowed) < refusal.usage - 2 * (time - askedAt)
            // The refusal did not count what calls were holding, and they may have spent it.
            let hasRisen: Bool = judged.retryAfter > refusal.retryAfter
            guard hasFallen || hasRisen else { return }
        }
        // A rate that has admitted the request was not over its limit.
        let hasAdmitted: Bool = sharingKey(with: i).allSatisfy { permits[$0].rate?.isAllowed == true }
        // Only a refusal's verdict and its check know whether the request would fit in place of its key's turns.
        permits[i].isDoubtful =
            permits[i].isOverRate ? permits[i].isDoubtful || phase == .check && isDoubtful : isDoubtful
        permits[i].rate = hasAdmitted ? look : judged
    }

    /// Notes that the call no longer has a permit's tokens.
    mutating func gaveBack(_ i: Int) {
        permits[i].taken = nil
        if permits[i].account?.isRefused == false { permits[i].account!.tokens = 0 }
    }
}
