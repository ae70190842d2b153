import MillraceAccounts
import MillraceLimiterCore

/// What an account has said about one request.
struct AccountResult {
    var view: AccountView
    /// The tokens that were counted between the view's answer and this request.
    var spent: Int64
    /// The tokens that were counted for it; fewer than 0 if it has given some back.
    var tokens: Int64 = 0
    var isRefused: Bool = false
    /// Whether an allowance has decided, and so has counted the request for the list of busy keys.
    var isLent: Bool = false

    /// What puts its tokens back.
    var undoing: AccountReturn? { view.returning(tokens, after: spent) }

    /// The same request's result, with figures that also have the tokens of another.
    func including(_ other: AccountResult) -> AccountResult {
        var result: AccountResult = self
        result.view = view.taking(other.tokens, under: other.view, after: (spent + tokens, other.spent))
        // The new view has its own tokens already.
        result.spent = -tokens
        return result
    }

    /// The decision about a request for `cost` tokens, together with its rate's.
    func decision(about cost: Int64, rate: Decision?, isBrief: Bool, now: ClockTime) -> Decision {
        guard !isRefused else { return view.refusal(of: cost, after: spent, counted: tokens, rate: rate, now: now) }
        // Plain commands may have taken a counter below 0.
        let isWhole: Bool =
            isBrief && tokens == cost && cost > 0 && view.answer.windows.allSatisfy { $0.previousUsed >= 0 }
        return view.decision(
            after: (Amount(spent) + tokens).value, tokens: tokens, rate: rate, listsLimits: !isWhole, now: now)
    }
}
