import Accounts
import Basics
import LimiterCore

/// What an account has decided about a request, while the request goes on to the rate of its plan.
final class AccountStep: Sendable {
    enum Result {
        /// So many tokens were counted; fewer than 0 if they were given back. `isLent` if they came from an allowance.
        case taken(Int64, isLent: Bool)
        /// `isNoted` if an allowance has counted the refusal for the list of busy keys.
        case refused(counted: Int64, isNoted: Bool)
    }

    /// The request as its caller has made it.
    let request: PendingRequest
    let view: AccountView
    /// The tokens that were counted since the view's answer. They include this request's if it was admitted.
    let spent: Int64
    let result: Result
    let time: ClockTime

    init(_ request: PendingRequest, _ view: AccountView, spent: Int64, _ result: Result, at time: ClockTime) {
        (self.request, self.view, self.spent, self.result, self.time) = (request, view, spent, result, time)
    }
}

extension Holder {
    /// Passes a request on to its rate. A refused one only looks at the rate, and only if its caller wants all limits.
    mutating func proceed(_ waiting: Waiting, _ step: AccountStep) {
        var onward: Waiting = waiting
        let isRefused: Bool = if case .refused = step.result { true } else { false }
        guard let rate = step.view.rate(for: step.request.bucket), !isRefused || step.request.bucket.listsLimits else {
            return decide(waiting, conclude(step, rate: nil))
        }
        (onward.step, onward.request.bucket) = (step, rate)
        if isRefused { (onward.request.cost, onward.request.purpose, onward.request.gathers) = (0, .take, false) }
        if onward.request.purpose == .charge { onward.request.maximumWait = rate.terms.maximumDebt }
        // A part that is closed to a client was measured in the rate that the client knows.
        onward.request.closed = 0
        if accept(onward.request, { onward }, now: step.time) != nil { route(onward, now: step.time) }
    }

    /// The decision of an account and its rate together. If the rate has not admitted the request, the quotas get their
    /// tokens back.
    mutating func conclude(_ step: AccountStep, rate: Decision?) -> Decision {
        let (request, view, now) = (step.request, step.view, step.time)
        switch step.result {
        case .refused(let counted, let isNoted):
            if !isNoted { noteTraffic(of: view, key: request.key, admitted: 0, refused: 1, now: now) }
            return view.refusal(of: request.cost, after: step.spent, counted: counted, rate: rate, now: now)
        case .taken(let tokens, let isLent):
            guard let rate, !rate.isAllowed, request.purpose != .giveBack else {
                if !isLent, request.purpose != .giveBack, tokens > 0 {
                    if request.isDemand { accounts.noteAdmitted(tokens, of: view.account.id, now: now) }
                    noteTraffic(of: view, key: request.key, admitted: tokens, refused: 0, now: now)
                }
                return view.decision(after: step.spent, tokens: tokens, rate: rate, now: now)
            }
            if tokens > 0 { accounts.unused.append((view, tokens)) }
            guard rate.outcome == .limited else { return rate }
            var decision: Decision = view.decision(after: step.spent - tokens, tokens: 0, rate: rate, now: now)
            guard request.purpose == .take, rate.retryAfter >= 0, !rate.hasNoRoom, !rate.isIsolated,
                !doubtsRefusal(in: view.account.range, askedAt: now),
                let blockFor = directory?.policy(of: view.account)?.blockFor
            else { return decision }
            accounts.lockedOut.append(view.account)
            decision.block(for: blockFor, from: view.answer.time)
            return decision
        }
    }

    /// Counts decisions for the list of busy keys. A rate's bucket counts its own admissions.
    mutating func noteTraffic(of view: AccountView, key: [UInt8], admitted: Int64, refused: Int64, now: ClockTime) {
        let admitted: Int64 = view.rate == nil ? admitted : 0
        guard admitted > 0 || refused > 0 else { return }
        let bucket: RequestedBucket = view.rate ?? view.account
        keys.ask(bucket, key: KeyBytes(key), asked: 0, now: now)
        keys.update(bucket.id) { $0.traffic.count(admitted: admitted, refused: refused) }
    }
}
