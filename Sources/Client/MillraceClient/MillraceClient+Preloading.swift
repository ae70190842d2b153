package import MillraceLimiterCore

extension MillraceClient {
    /// Puts rules in force without a node, for measurements within this process.
    package func preload(_ directory: RuleDirectory) {
        path.setDirectory(directory)
        lookup.set(directory)
    }

    /// Gives a key an allowance that never ends; false if there is no room for it.
    package func preload(_ rule: String, key: String, plan: String? = nil) -> Bool {
        guard let (bucket, drift) = lookup.bucket(rule: rule, key: key, plan: plan) else { return false }
        return bucket.asksAccount ? preload(account: bucket, key: Array(key.utf8), drift) : preload(bucket, drift)
    }

    private func preload(account: RequestedBucket, key: [UInt8], _ drift: DriftBound) -> Bool {
        guard let directory: RuleDirectory = lookup.directory,
            let policy: AccountPolicy = directory.policy(of: account),
            let tier: AccountPolicy.Tier = policy.tiers.first(where: { $0.id == account.plan })
        else { return false }
        var answer = AccountAnswer()
        (answer.plan, answer.lent) = (tier.id, Quota.maximumTokens)
        let windows: [AccountAnswer.Window] = tier.quotas.map { quota in
            AccountAnswer.Window(
                limit: quota.tokens, used: 0, previousUsed: 0, end: quota.period.length, length: quota.period.length,
                unit: quota.period.unit)
        }
        answer.windows = ShortList(windows)
        if account.isInLog { answer.rate = tier.limit.map(policy.standing) }
        let rate: RequestedBucket? = account.isInLog ? nil : directory.rate(of: account, key: key, plan: tier.id)
        let view = AccountView(
            of: account, rate: rate, tier: tier, answer: answer, heardAt: path.clock())
        path.withTable(for: account.id) { table in
            _ = table.accounts.replace(
                AccountAllowances.Allowance(view: view, until: ClockTime(ns: .max), tokens: answer.lent, spent: 0))
        }
        return rate.map { preload($0, drift) } ?? true
    }

    private func preload(_ bucket: RequestedBucket, _ drift: DriftBound) -> Bool {
        let scaled = drift.longest(path.clock().ns)
        return path.withTable(for: bucket.id) { table in
            table.install(
                bucket.id, span: (AxisTime(ns: scaled), AxisTime(ns: 1 << 61)), tat: AxisTime(ns: 1 << 61), base: 0,
                tag: 1, scaled: scaled)
        }
    }
}
