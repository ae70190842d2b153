public import MillraceBasics
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore

extension ClientRules {
    /// All rules for a client, in parts of moderate size.
    public static func parts(
        of rules: [VersionedRule], genesis: Genesis, version: UInt64, node: NodeProcessID
    ) -> [ClientRules] {
        var groups: [[VersionedRule]] = [[]]
        var bytes = 0
        for rule in rules {
            if bytes >= bytesPerPart || groups[groups.count - 1].count >= maximumRulesPerPart {
                groups.append([])
                bytes = 0
            }
            // Clients ask their node for slots, so they need not know how many there are.
            var known = rule
            known.rule.concurrency = nil
            groups[groups.count - 1].append(known)
            bytes += size(of: rule)
        }
        return groups.enumerated().map { i, group in
            ClientRules(
                node: node,
                cluster: ClientRules.Cluster(
                    id: genesis.cluster, secretHigh: genesis.secretHigh, secretLow: genesis.secretLow,
                    rho: genesis.parameters.rho), version: version, part: UInt16(i), parts: UInt16(groups.count),
                rules: group)
        }
    }

    /// The approximate size of a rule in a message, in bytes.
    private static func size(of rule: VersionedRule) -> Int {
        func size(_ overrides: [Rule.Override]) -> Int { overrides.reduce(0) { $0 + $1.key.utf8.count + 28 } }
        return 128 + rule.rule.accountBytes + size(rule.rule.overrides)
            + rule.recent.reduce(0) { $0 + 64 + size($1.overrides) }
    }
}
