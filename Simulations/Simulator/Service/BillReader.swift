package import MillraceLimiterCore

/// Exports the usage of a meter at the end of a run, as an operator does.
struct BillReader {
    let cluster: SimulatedCluster

    /// How long one page may take, in nanoseconds.
    private static let patience: Int64 = 10_000_000_000

    /// The tokens that each key has used since the start; nil if the cluster does not answer, or has dropped windows.
    func bill(of rule: Rule) -> [String: Int64]? {
        var query = KeyQuery()
        (query.per, query.usage) = (rule.billedPeriod, .since(cluster.options.conditions.wallStart))
        query.top = KeyQuery.maximumTop
        let keys: [[UInt8]: String] = keys(of: rule)
        var bill: [String: Int64] = [:]
        repeat {
            guard let page = page(KeyRequest(rule: rule.name, listing: query)), page.missingUntil == nil else {
                return nil
            }
            for entry in page.keys {
                bill[keys[entry.key] ?? String(decoding: entry.key, as: UTF8.self)] =
                    entry.usage.reduce(Amount.zero) { $0 + $1.used }.value
            }
            query.after = page.next
        } while query.after != nil
        return bill
    }

    /// The keys that were asked for, by their names in the export. A secret key has its fingerprint there.
    private func keys(of rule: Rule) -> [[UInt8]: String] {
        guard let directory = cluster.nodes.lazy.compactMap({ $0.process?.directory }).first else { return [:] }
        let asked = Set(cluster.seen.lazy.filter { $0.rule == rule.name }.map(\.key))
        return Dictionary(
            asked.map { (directory.name(of: Array($0.utf8), inRule: rule.name), $0) }, uniquingKeysWith: min)
    }

    private func page(_ request: KeyRequest) -> KeyPage? {
        let deadline: Int64 = cluster.time + BillReader.patience
        while cluster.time < deadline {
            var answer: KeyAnswer?
            if let leader = cluster.leader { cluster.submit(request, at: leader) { answer = $0 } }
            _ = cluster.run(atMost: BillReader.patience / 5) { _ in answer != nil }
            if case .listed(let page) = answer { return page }
            cluster.run(for: BillReader.patience / 100)
        }
        return nil
    }
}

extension Rule {
    /// The longest period in which it counts exactly the admitted calls; nil unless it is a meter that has one.
    package var billedPeriod: Period? {
        guard isMeter, !shadow else { return nil }
        let policy = AccountPolicy(self)
        let withRefused: [Period] = policy.tiers.flatMap(\.quotas).filter(\.countsRefused).map(\.period)
        return policy.periods.filter { !$0.isSliding && !withRefused.contains($0) }.max { $0.length < $1.length }
    }
}
