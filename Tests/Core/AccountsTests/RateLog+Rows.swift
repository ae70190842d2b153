import MillraceLimiterCore

@testable import MillraceAccounts
@testable import MillraceJudge

/// The rule has 100 tokens a month. "pro" has 1,000 and 500 of overage, "max" 2,000, and "staff" no limit.
func shop(_ limit: Limit = .unlimited, name: String = "api") -> Rule {
    let plans = try! [
        Plan(name: "pro", quotas: [quota(1_000)], overage: 500), Plan(name: "max", quotas: [quota(2_000)]),
        Plan(name: "staff", isUnlimited: true),
    ]
    return rule(limit, quota(100), plans: plans, name: name)
}

extension RateLog {
    /// The kept rows of the key, each as "plan used fromCredits overage".
    var bill: [String] { rows(per: .month).map { "\($0.plan ?? "-") \($0.used) \($0.fromCredits) \($0.overage)" } }

    var credits: Int64 { state?.terms.credits ?? 0 }

    /// Reserves for an hour, as a stream does.
    func stream(_ cost: Int64, as id: UInt64) { call([permit(cost)], reserving: id) }

    @discardableResult
    func charge(_ permits: AccountRequest...) -> Bool {
        let charges: [AccountRequest] = permits.map { permit in
            var request: AccountRequest = permit
            request.purpose = .charge
            return request
        }
        return (charges.count == 1 ? [ask(charges[0])] : call(charges)).allSatisfy { $0.admitted == 1 }
    }
}
