import MillraceBasics
import MillraceLimiterCore

/// How far one permit of a call has come.
struct PermitProgress {
    /// The tokens of its rate. A request that waits moves to its rule's newest version, and so to another bucket.
    struct Taken {
        var span: HeldSpan?
        var at: AxisTime
        var heard: ClockTime
        var bucket: BucketID
        var terms: BucketTerms
    }

    var request: PendingRequest
    let need: JointCall.Need
    /// How long its rule blocks a key that is over its limit; nil if it blocks nobody.
    let blockFor: Int64?
    /// Its cost, with those of the call's earlier permits for the same key. They must fit together.
    var totalCost: Int64
    /// The part of that whose plans have no rate.
    var withoutRate: Int64 = 0
    /// What other plans add to that for its quotas: less if they have none, and more if they also take its credits.
    var addedToQuota: Int64 = 0
    /// The part that other plans have room for, and that leaves its credits alone although its own plan has none.
    var sparedCredits: Int64 = 0
    /// What its account has said last; nil if it has none.
    var account: AccountResult?
    var isCounted: Bool = false
    /// What its rate has said last.
    var rate: Decision?
    /// Set while it has the tokens of its rate.
    var taken: Taken?
    var admission: AdmissionID?
    /// Whether a crash may have caused its rate's refusal.
    var isDoubtful: Bool = false
    /// The decision that was made without the cluster: an error, or that of `onIsolation`.
    var alone: Decision?
    var isBlocking: Bool = false
    private let inPlace = InPlace()

    var rateCost: Int64 { max(request.cost, totalCost - withoutRate) }
    var quotaCost: Int64 { max(request.cost, totalCost + addedToQuota) }
    var hasAccount: Bool { request.bucket.isAccount || request.mayBeBlocked }
    /// The verdict that has brought the tokens of its rate, and their bucket.
    var admitted: (AdmissionID, BucketID)? { admission.map { ($0, taken?.bucket ?? request.bucket.id) } }
    /// Whether it asks for tokens, and so can be over a limit.
    var takes: Bool { request.purpose == .take && request.cost > 0 }
    /// Whether its rate has yet to be asked.
    var needsRate: Bool { rate == nil && alone == nil && bucket != nil && outcome == .allowed }
    /// Whether its quotas have yet to count it.
    var needsCount: Bool {
        !isCounted && outcome == .allowed && account?.view.hasQuotas == true
            && (request.cost > 0 || request.purpose == .reset)
    }

    /// The token bucket that it must pass; nil if its plan has no rate, or is not known.
    var bucket: RequestedBucket? { hasAccount ? account?.view.rate(for: request.bucket) : request.bucket }

    var outcome: Decision.Outcome {
        account?.isRefused == true || rate?.outcome == .limited || neverPasses ? .limited : alone?.outcome ?? .allowed
    }

    /// Whether it costs more than one of its limits can ever admit.
    var neverPasses: Bool {
        guard takes, taken == nil else { return false }
        return bucket.map { $0.time(of: rateCost) == nil } == true
            || account?.isRefused == true && account!.view.neverAdmits(quotaCost)
    }

    /// Whether its quotas would refuse it even if allowances and the tokens of waiting calls came back.
    var lacksMoreThanMayReturn: Bool {
        account.map { lack(by: $0) > $0.view.answer.borrowed } ?? false
    }

    /// How many tokens its quotas lack for it; 0 or less if it fits.
    private func lack(by result: AccountResult) -> Int64 {
        quotaCost - sparedCredits - result.view.remaining(after: result.spent)
    }

    /// Whether it may wait, and its quotas lack only what waiting calls have.
    var mayFollowOwnTurn: Bool {
        request.maximumWait > 0 && isOverQuota && account!.view.answer.lastTurn > 0 && !lacksMoreThanMayReturn
    }

    /// Whether its caller is over a quota.
    var isOverQuota: Bool {
        guard takes, let account, account.isRefused else { return false }
        return account.view.answer.blockedUntil == 0 && account.view.answer.refusal == .quota
    }

    /// Whether its caller is over the rate, unless other calls still hold tokens.
    var isOverRate: Bool {
        guard takes, let rate, rate.outcome == .limited else { return false }
        return rate.retryAfter >= 0 && !rate.hasNoRoom
    }

    /// How many such requests can have its rate's tokens or a turn at once. Its rate must have answered.
    var callsAtOnce: Int64 {
        let turns: Int64 = bucket?.terms.tokens(in: min(request.maximumWait, Rule.maximumDelay)) ?? 0
        return (Amount(rate!.limit) + turns).value / request.cost
    }

    /// The virtual time of what its quotas have left, if its rate could admit more than that at once. Other calls than
    /// those that wait and those of shadow rules check a refusal themselves.
    var quotaLeft: Int64? {
        guard request.maximumWait > 0 || request.bucket.isShadow, takes, needsCount, let terms = bucket?.terms
        else { return nil }
        let all: Int64 = account!.view.remaining(after: account!.spent)
        // The order also decides who pays with credits.
        let credits: Int64 = account!.view.answer.particulars?.map(\.credits).max() ?? 0
        let tokens: Int64 = all > credits ? all - credits : all
        let time: Int64 = (Amount(tokens / terms.unit) * terms.emissionInterval).value
        return time - terms.tolerance < request.maximumWait && tokens / request.cost < Holder.maximumWaiting
            ? time : nil
    }

    /// Whether it may wait, and a client cannot decide it well. Only a node can return its rate's tokens if it loses a
    /// race for its quota.
    var needsNode: Bool { request.maximumWait > 0 && !request.bucket.isShadow && quotaLeft != nil }

    /// Whether its refusal blocks its key.
    var deservesBlock: Bool {
        guard blockFor != nil, let answer = account?.view.answer, answer.blockedUntil == 0 else { return false }
        // The log blocks those that it refuses.
        if isOverQuota, lacksMoreThanMayReturn, !isCounted { return true }
        return isOverRate && !isDoubtful && !(isOverQuota && answer.lastTurn > 0)
    }

    /// Whether it is a charge in debt, on a key where the log may refuse calls that have passed the rate. A short debt
    /// would be paid before its check ends.
    var hasDoubtfulDebt: Bool {
        guard request.purpose == .charge, request.needsDebt, hasAccount, alone == nil, let rate else { return false }
        return rate.dueIn > 2 * OpenCalls.pause
    }

    /// Takes a later look at a charge's rate. What later calls have taken does not lengthen its debt.
    mutating func shortenDebt(by look: Decision) {
        guard case let debt = debt(by: look), debt < rate!.dueIn else { return }
        rate = look
        rate!.dueIn = debt
    }

    private func debt(by look: Decision) -> Int64 {
        bucket.map { Loans.wait(max(0, look.usage - $0.room), borrowed: look.borrowed) } ?? 0
    }

    /// How long it must still wait for its turn, in nanoseconds.
    func waitForTurn(now: ClockTime) -> Int64 {
        guard takes, !request.bucket.isShadow, let wait = rate?.dueIn, wait > 0, let taken else { return 0 }
        return max(0, wait - max(0, now - taken.heard))
    }

    /// Takes its account as it is, and sees whether the request would fit.
    mutating func read(_ result: AccountResult) {
        account = result
        if takes, result.view.answer.blockedUntil > 0 || lack(by: result) > 0 { account!.isRefused = true }
    }

    /// Notes what an earlier permit for its key leaves of its credits, if that has another plan.
    mutating func shareCredits(with earlier: PermitProgress) {
        guard let own = account, let other = earlier.account, other.view.hasQuotas,
            own.view.answer.plan != other.view.answer.plan, own.view.credits(after: own.spent) > 0
        else { return }
        let (cost, before): (Int64, Int64) = (earlier.request.cost, earlier.quotaCost - earlier.request.cost)
        let later: AccountView = own.view.taking(
            cost, under: other.view, after: (own.spent + before, other.spent + before))
        let lost: Int64 = own.view.remaining(after: own.spent + before) - later.remaining(after: 0)
        if lost < cost { sparedCredits += cost - lost } else { addedToQuota += lost - cost }
    }

    /// Adds to its figures what another permit for its key has taken, if its own answers were too early to have that.
    mutating func include(_ other: PermitProgress, isLater: Bool) {
        if let own = account, let taken = other.account, taken.tokens > 0, isLater || !isCounted {
            account = own.including(taken)
        }
        // An owner may decide requests for one rate in any order.
        guard let own = rate, let seen = other.rate, let terms = bucket?.terms,
            case let used = seen.limit - seen.remaining, own.limit - used < own.remaining
        else { return }
        rate!.remaining = max(0, own.limit - used)
        (rate!.resetAfter, rate!.idle) =
            other.bucket?.terms == terms
            ? (seen.resetAfter, seen.idle) : ((Amount(used / terms.unit) * terms.emissionInterval).value, .none)
    }

    /// What its rate would decide, by a look at it.
    func judged(by look: Decision) -> Decision {
        guard takes, let bucket, let wait = bucket.wait(for: rateCost, usage: look.usage),
            wait > (bucket.mayWait ? request.maximumWait : 0)
        else { return look }
        var refusal: Decision = look
        // What a faster rate takes off the wait need not come back from a holder first.
        let retry: Int64 = look.idle.total < 0 ? wait - look.borrowed : Loans.wait(wait, borrowed: look.borrowed)
        (refusal.outcome, refusal.retryAfter) = (.limited, max(1, retry))
        return refusal
    }

    /// What the repeat of a call that has passed is told: where the key stands today.
    func replay(now: ClockTime) -> Decision {
        var look: Decision? = rate
        if look != nil { (look!.outcome, look!.retryAfter, look!.dueIn) = (.allowed, -1, 0) }
        if request.purpose == .charge, let rate { look!.dueIn = debt(by: rate) }
        var decision: Decision =
            account?.view.decision(after: account!.spent, tokens: 0, rate: look, now: now)
            ?? Decision(outcome: .allowed, limit: request.bucket.burst)
        decision.isReplayed = true
        return decision
    }

    /// What its caller is told. A refusal has the longest wait of all the key's limits and its block.
    func decision(now: ClockTime) -> Decision {
        if let alone, alone.outcome == outcome { return alone }
        var shown: Decision? = rate
        if account?.isRefused == true { shown?.outcome = .allowed }
        if takes, taken != nil, let wait = shown?.dueIn, wait > 0 {
            // The log may have taken a part of the wait.
            shown!.dueIn = waitForTurn(now: now)
            shown!.age(by: wait - shown!.dueIn)
        }
        let isShort: Bool = account?.isRefused == true && !isCounted && lack(by: account!) > 0
        var decision: Decision =
            account?.decision(
                about: isShort ? quotaCost : request.cost, rate: shown, isBrief: request.isBrief, now: now)
            ?? shown
            ?? Decision(outcome: .allowed, limit: request.bucket.burst)
        if let rate, rate.outcome == .limited { decision.wait(atLeast: rate.retryAfter) }
        if neverPasses {
            if decision.isAllowed, let bucket {
                (decision.limit, decision.remaining) = (bucket.burst, rate?.remaining ?? 0)
            }
            (decision.outcome, decision.retryAfter) = (.limited, -1)
        }
        if isBlocking, let blockFor, let account { decision.block(for: blockFor, from: account.view.answer.time) }
        return decision
    }
}
