import MillraceClusterState
import MillraceHTTPFrontend
import MillraceNodeRuntime
import MillraceRuleFiles

extension RuleFile.Contents {
    /// The changes that apply the file.
    var changes: [RuleChange] {
        switch self {
        case .rules(let rules): rules.map { .put($0) }
        case .domain(let domain, let rules): [.putDomain(domain, rules: rules)]
        }
    }
}

extension Leftovers {
    /// The changes that delete them.
    var changes: [RuleChange] { rules.map { .delete($0) } + domains.map { .deleteDomain($0) } }
}

extension Node {
    /// The changes that apply these parts of files, so that each stored domain keeps its way of counting.
    func changes(applying parts: [RuleFile.Contents]) async throws(ControlError) -> [RuleChange] {
        guard parts.contains(where: \.leavesCountingOpen) else { return parts.flatMap(\.changes) }
        // A node that is behind would take a stored domain for a new one.
        guard case .applied = await driver.read(),
            let settled: [RuleFile.Contents] = try? await driver.withRuntime({ runtime, _ in
                parts.map { $0.settled { runtime.counting(ofDomain: $0) } }
            })
        else {
            throw ControlError(.unavailable, "the cluster's log cannot be read: a majority of the nodes must be up")
        }
        return settled.flatMap(\.changes)
    }
}
