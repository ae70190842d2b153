/// An order of keys by their use, greatest first. Nodes sort a page by it, and commands merge the pages.
package enum KeyOrder: String, CaseIterable, Sendable {
    /// By the most tokens that a key has used of any of its quotas.
    case used
    /// By the highest ``KeyStatus/Limit/usedPercent`` of a key's quotas.
    case percent

    /// The first `count` of these keys. Equal keys are in the order of their names, so all nodes agree.
    package func first(_ count: Int, of keys: [KeyStatus]) -> [KeyStatus] {
        let ranked: [(use: Int64, status: KeyStatus)] = keys.map { (use(of: $0), $0) }.sorted { a, b in
            guard a.use == b.use else { return a.use > b.use }
            return (a.status.key ?? "").utf8.lexicographicallyPrecedes((b.status.key ?? "").utf8)
        }
        return ranked.prefix(count).map(\.status)
    }

    private func use(of status: KeyStatus) -> Int64 {
        switch self {
        case .used: status.limits.filter { $0.kind == .quota }.map(\.used).max() ?? 0
        case .percent: status.usedPercent ?? -1
        }
    }
}
