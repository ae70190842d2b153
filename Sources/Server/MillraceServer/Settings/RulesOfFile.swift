import ClusterState
import Foundation
import LimiterCore
public import RuleFiles

/// Reads a YAML or JSON file with rules, or with a domain of Envoy's rate limit service. The error says which line is
/// wrong.
public func readRules(_ file: String) throws(StartFailure) -> RuleFile.Contents {
    guard let data = FileManager.default.contents(atPath: file) else {
        throw StartFailure(.configuration, "cannot read the rules file '\(file)': check the path")
    }
    do { return try RuleFile.contents(String(decoding: data, as: UTF8.self), file: file) } catch {
        throw StartFailure(.configuration, "\(error)")
    }
}

extension RuleFile.Contents {
    /// The changes that apply the file.
    var changes: [RuleChange] {
        switch self {
        case .rules(let rules): rules.map { .put($0) }
        case .domain(let domain, let rules): [.putDomain(domain, rules: rules)]
        }
    }
}
