import MillraceBasics
import MillraceClusterState
public import MillraceHolders
import MillraceLimiterCore
import MillraceOwners

/// The rules in force, which become messages only if there is an embedded client to send them to.
public struct RulesForClients: Sendable {
    let rules: [VersionedRule]
    let genesis: Genesis
    let version: UInt64
    let node: NodeProcessID

    /// The messages, in their order. This copies all rules.
    public func makeMessages() -> [ClientMessage] {
        ClientRules.parts(of: rules, genesis: genesis, version: version, node: node).map { .rules($0) }
    }
}
