/// What a decision says of a key that has quotas, a plan or a block.
public final class AccountDetails: Equatable, Sendable {
    /// The plan that has decided; nil for the rule's own limits.
    public let plan: String?
    /// Whether that plan is stored for the key.
    public let isPlanStored: Bool
    /// All limits after the decision: the rate, then the quotas in the rule's order. An unlimited plan has none.
    public let limits: [LimitStanding]
    /// When the key's block ends by the cluster's clock, in nanoseconds since 1970; nil if it is not blocked.
    public let blockedUntil: Int64?
    /// The tokens that the request has taken from its quotas; fewer than 0 if it has given some back. That differs from
    /// its cost only if it saturates, or if it gives back more than was used.
    public let tokens: Int64
    /// Where the tokens came from, so that they can go back.
    let view: AccountView?
    /// See ``AccountAnswer/borrowed``.
    package let borrowed: Int64
    /// The place in ``limits`` of the one that has refused the request; nil if none has, or if a block has.
    package let refusingLimit: Int?

    /// Details for a stand-in in tests, or from a message.
    public convenience init(
        plan: String? = nil, isPlanStored: Bool = false, limits: [LimitStanding], blockedUntil: Int64? = nil,
        tokens: Int64 = 0
    ) {
        self.init(plan: (plan, isPlanStored), limits: limits, blockedUntil: blockedUntil, tokens: tokens, view: nil)
    }

    package init(
        plan: (name: String?, isStored: Bool), limits: [LimitStanding], blockedUntil: Int64?, tokens: Int64,
        view: AccountView?, borrowed: Int64 = 0, refusingLimit: Int? = nil
    ) {
        self.refusingLimit = refusingLimit
        self.borrowed = view?.answer.borrowed ?? borrowed
        (self.plan, isPlanStored) = plan
        (self.limits, self.blockedUntil, self.tokens, self.view) = (limits, blockedUntil, tokens, view)
    }

    /// How long the key's block lasted when its account was read, in nanoseconds; 0 if that is not known.
    package var blockedFor: Int64 { view.map { max(0, $0.answer.blockedUntil - $0.answer.time) } ?? 0 }

    /// The largest charge that the rate of the key's plan takes; nil if it has no rate.
    package var largestCharge: Int64? { (view?.answer.rate?.terms ?? view?.rate?.terms)?.largestCharge }

    /// The nanoseconds after which equal parts of a sliding quota's earlier usage come back; none for other quotas.
    package func returnTimes(ofQuota index: Int, parts most: Int) -> [Int64] {
        guard let answer = view?.answer, let slide = answer.particulars?[index].slide else { return [] }
        let (used, parts): (Amount, Int64) = (Amount(slide.used), min(slide.used, Int64(most)))
        return (0..<parts).compactMap { slide.end(ofFirst: used.share($0 + 1, of: parts)) }
            .map { max(0, $0 - answer.time) }
    }

    /// The same, so many nanoseconds later.
    func after(_ time: Int64) -> AccountDetails {
        var later: [LimitStanding] = limits
        for i in later.indices { later[i].resetAfter = max(time, later[i].resetAfter) - time }
        return AccountDetails(
            plan: (plan, isPlanStored), limits: later, blockedUntil: blockedUntil, tokens: tokens, view: view,
            borrowed: borrowed, refusingLimit: refusingLimit)
    }

    public static func == (a: AccountDetails, b: AccountDetails) -> Bool {
        (a.plan, a.isPlanStored, a.limits, a.blockedUntil, a.tokens, a.refusingLimit)
            == (b.plan, b.isPlanStored, b.limits, b.blockedUntil, b.tokens, b.refusingLimit)
    }
}
