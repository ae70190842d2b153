import ClusterState
import RuleFiles

extension RuleFile.Contents {
    /// The changes that apply the file.
    var changes: [RuleChange] {
        switch self {
        case .rules(let rules): rules.map { .put($0) }
        case .domain(let domain, let rules): [.putDomain(domain, rules: rules)]
        }
    }
}
