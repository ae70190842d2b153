import Logging
import MillraceBasics
import MillraceLimiterCore
import MillraceNodeRuntime
import MillracePeerTransport
import MillraceRESPFrontend
import MillraceSystemTime
import NIOCore
import Synchronization
import WriteAheadLog

/// What the nodes say about themselves. Any thread may call these.
extension NodeDriver {
    /// The version that a node ran when this one last met it; nil if it never has.
    func version(of node: NodeID) -> String? { knownNodes.withLock { $0[node]?.version } }

    func isDiskNearlyFull(at node: NodeID) -> Bool { knownNodes.withLock { $0[node]?.isDiskNearlyFull == true } }

    var comparison: ReplicaComparison? { knownNodes.withLock { $0.comparison } }

    /// Learns a digest, and logs a difference that it shows. The status forgets that difference after the repair.
    func loggingDifference(to logger: Logger, _ learn: () -> Void) {
        let before: ReplicaComparison? = comparison
        learn()
        guard let found = comparison, found != before, !found.different.isEmpty else { return }
        logger.error(
            "nodes have different states: 'millrace status' names the repair",
            metadata: ["index": "\(found.entry)", "equal": "\(found.equal)", "different": "\(found.different)"])
    }

    /// A sentence for each of these nodes whose rules file is invalid or refused.
    func rulesFileNotices(at nodes: [NodeID]) -> [String] {
        nodes.filter { node in knownNodes.withLock { $0[node]?.isRulesFileRefused == true } }.map {
            "The rules file of node \($0) is refused, so the earlier rules stay in force. The node's log says why, and "
                + "so does 'millrace rules apply --dry-run'."
        }
    }

    /// A sentence for each rule whose calls one of these nodes refuses for overload.
    func overloadProblems(at nodes: [NodeID]) -> [String] {
        let rules: [String] = nodes.flatMap { node in knownNodes.withLock { $0[node]?.overloadedRules ?? [] } }
        return Set(rules).sorted().map { rule in
            guard rule != RuleDirectory.adHocName else {
                return "Callers' own limits, or batches without a known rule, are more than the cluster can decide, "
                    + "so some are refused as overloaded."
            }
            return "The rule '\(rule)' has more calls than the cluster can decide, so some are refused as overloaded. "
                + "'millrace top' shows its busiest keys."
        }
    }

    /// What Redis clients have sent to these nodes in vain, in sentences for operators. Each request is named once.
    func unsupportedNotices(at nodes: [NodeID]) -> [String] {
        var seen: Set<Substring> = []
        let all: [String] = nodes.flatMap { node -> [String] in
            guard let facts: NodeFacts = knownNodes.withLock({ $0[node] }) else { return [] }
            let named: [String] = facts.unsupported
                .filter { seen.insert($0.split(separator: " from ").first ?? "").inserted }
                .map { "Node \(node) has refused \($0)." }
            let more: UInt8 = facts.moreUnsupported
            return more == 0 ? named : named + ["… and \(more) more in the log of node \(node)."]
        }
        let advice: String = "A Redis library that hides such errors may admit everybody: see docs/guides/libraries.md."
        return all.isEmpty ? [] : all + [advice]
    }

    /// Passes on what this node's Redis clients have sent in vain: to the metrics, and to the other nodes.
    func publishUnsupported(of server: RESPServer) {
        let now: ClockTime = SystemClock.now()
        let requests: UnsupportedRequests = server.reviewUnsupported(now: now)
        unsupportedRequests.withLock { $0 = requests }
        let (entries, others) = requests.shown(at: now)
        let (texts, more) = (entries.map(\.text), UInt8(clamping: others))
        if knownNodes.withLock({ $0.own.unsupported != texts || $0.own.moreUnsupported != more }) {
            announce { $0.refused(unsupported: texts, more: more) }
        }
    }

    /// Tells the other nodes what this one's data folder has, if that has changed.
    func publishFolder() {
        let span: FolderSpan = logStatistics.span
        if knownNodes.withLock({ $0.own.folder != span }) { announce { $0.folderChanged(to: span) } }
    }

    /// Changes this node's own facts, and tells the other nodes.
    func announce(_ change: (inout KnownNodes) -> Void) {
        knownNodes.withLock { change(&$0) }
        withTransport { [self] transport in transport.introduce(with: knownNodes.withLock { $0.own.encoded }) }
    }
}
