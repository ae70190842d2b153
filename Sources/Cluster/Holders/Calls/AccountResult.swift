import MillraceLimiterCore
import MillraceOperations

/// The result of one request to an account, from the log or from an allowance.
struct AccountResult {
    var view: AccountView
    /// The tokens that were counted between the view's answer and this request.
    var spent: Int64
    /// The tokens that were counted for the request; negative if it has given tokens back.
    var tokens: Int64 = 0
    var isRefused: Bool = false
    /// Whether a rate in the log had too few tokens for it.
    var isOverRate: Bool = false
    /// Whether an allowance has decided, and so has counted the request for the list of busy keys.
    var isLent: Bool = false
    /// Whether the log counted this holder's own allowance as used, although the allowance has gone back since.
    var metOwnLoan: Bool = false

    /// The operation that returns the request's tokens to its quotas.
    var undoing: AccountReturn? { view.hasQuotas ? view.returning(tokens, after: spent) : nil }

    /// The decision about the request. `owners` is the owner's decision if the rate is not in the log.
    func decision(about request: PendingRequest, owners: Decision? = nil, now: ClockTime) -> Decision {
        if isRefused { return refusal(of: request, owners: owners, now: now) }
        let after: Int64 = view.answer.isAfterCall ? 0 : (Amount(spent) + tokens).value
        var rate: Decision? =
            owners ?? view.loggedRate(admitting: tokens, as: request.bucket, after: max(0, after), now: now)
        if let logged = view.answer.rate, !isLent {
            rate?.dueIn = request.purpose == .charge ? logged.debt : logged.dueIn
            if request.purpose == .take { rate?.noteTurn(now: now) }
        }
        // Plain commands may have taken a counter below 0.
        let isWhole: Bool =
            request.bucket.isBrief && tokens == request.cost && tokens > 0
            && view.answer.windows.allSatisfy { $0.previousUsed >= 0 }
        return view.decision(after: after, tokens: tokens, rate: rate, listsLimits: !isWhole, now: now)
    }

    private func refusal(of request: PendingRequest, owners: Decision?, now: ClockTime) -> Decision {
        guard let owners else {
            return view.refusal(
                of: request.cost, request.purpose, as: request.bucket, isOverRate: isOverRate, after: spent,
                counted: tokens, listsLimits: !request.bucket.needsOnlyNumbers, now: now)
        }
        return view.refusal(of: request.cost, after: spent, counted: tokens, rate: owners, now: now)
    }

    /// The answer to the repeat of a call that has passed. It shows the key's present state.
    func replay(of request: PendingRequest, now: ClockTime) -> Decision {
        var rate: Decision? = view.loggedRate(admitting: 0, as: request.bucket, after: 0, now: now)
        if request.purpose == .charge, var logged = view.answer.rate {
            logged.dueIn = max(0, logged.usage - logged.terms.tolerance)
            rate?.dueIn = logged.debt
        }
        return view.decision(after: spent, tokens: 0, rate: rate, now: now).showing(.replayed)
    }
}

extension AccountView {
    /// The operation that returns `tokens` which this answer has counted; nil if the log need not hear of them.
    func returning(_ tokens: Int64, after before: Int64? = nil) -> AccountReturn? {
        guard tokens > 0 && hasQuotas || answer.lent > 0 else { return nil }
        return AccountReturn(tokens, after: before, of: account.id, account.accountLimits, countedBy: answer)
    }
}
