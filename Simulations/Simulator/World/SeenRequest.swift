package import MillraceLimiterCore

/// A request as its caller has seen it. Times are true time.
package struct SeenRequest: Sendable {
    package enum Outcome: Sendable {
        case admitted, refused, unanswered
        /// A shadow rule has admitted what it would have refused.
        case shadowed
    }

    package var rule: String
    package var key: String
    package var cost: Int64
    package var asked: Int64
    package var heard: Int64
    package var outcome: Outcome = .unanswered
    /// The plan that has decided.
    package var plan: String?
    /// The key's token bucket; nil if it has no rate.
    package var rate: RequestedBucket?
    /// The time within which it was admitted from that bucket, or was due; nil if the caller cannot tell.
    package var due: ClosedRange<Int64>?
    /// When the windows of its quotas end by the cluster's clock, as far as the answer says.
    package var windowEnds: [Int64?] = []
    /// For a request for a slot: when its work has ended, or would have.
    package var workEnd: Int64?
    /// For a reservation: the tokens that it commits.
    package var used: Int64?
    /// The indexes of the requests that pass or fail together with it, including its own.
    package var together: Range<Int>?

    /// What stands for the rule if the caller has brought its own limit.
    package static let callersLimit: String = "(callers' own limits)"

    package init(rule: String, key: String, cost: Int64, asked: Int64) {
        (self.rule, self.key, self.cost, self.asked, heard) = (rule, key, cost, asked, asked)
    }

    /// A request for tokens, with the plan and the rate that `directory` has for it.
    package init(
        under policy: AccountPolicy, key: String, plan: String?, cost: Int64, priority: Priority, asked: Int64,
        in directory: RuleDirectory?
    ) {
        self.init(rule: policy.name, key: key, cost: cost, asked: asked)
        let planID: PlanID = plan.map { PlanID(name: $0) } ?? policy.plan(ofAddress: Array(key.utf8))
        self.plan = policy.name(of: planID)
        guard let bucket = directory?.bucket(rule: rule, key: key, plan: plan) else { return }
        rate = directory?.rate(of: bucket, key: Array(key.utf8), plan: planID)?.with(priority)
    }

    package mutating func hear(_ decision: Decision, at time: Int64) {
        heard = time
        outcome =
            switch decision.outcome {
            case .allowed: decision.isShadowed ? .shadowed : .admitted
            case .limited: .refused
            case .unavailable: .unanswered
            }
        due = (decision.isIsolated ? time : asked) + decision.dueIn...time + decision.dueIn
        guard let account = decision.account else { return }
        plan = account.plan
        windowEnds = account.limits.filter { $0.kind == .quota }.map(\.endsAt)
    }
}
