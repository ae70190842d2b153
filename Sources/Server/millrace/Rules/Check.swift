import ArgumentParser
import ClusterState
import CommandLineSupport
import Foundation
import LimiterCore
import MillraceServer
import RuleFiles

/// `millrace check`: validates a file without a cluster.
struct Check: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Validate a rules or configuration file without a cluster.",
        discussion: """
            A file with a 'rules' key is read as rules, one with a 'domain' key as the configuration of Envoy's rate limit \
            service, any other as the configuration of a node. Every mistake is shown with its line. Exits with 78 if there \
            is one.
            """)

    @Argument(help: "The file, YAML or JSON.")
    var file: String

    func run() async throws {
        try await withExitCodes {
            guard let data = FileManager.default.contents(atPath: file) else {
                throw StartFailure(.configuration, "cannot read '\(file)': check the path")
            }
            let text = String(decoding: data, as: UTF8.self)
            let isConfiguration = Settings.names.contains { name in
                text.split(whereSeparator: \.isNewline).contains { $0.hasPrefix("\(name):") && name != "rules" }
            }
            if isConfiguration {
                let settings = try Settings(configFile: file, environment: [:])
                _ = try settings.nodeOptions()
                print("\(file): the configuration is valid")
            } else {
                let rules = try readRules(file).rules
                if let refusal = IneffectiveRules.refusal(of: rules.map { .put($0) }, to: []) {
                    throw StartFailure(.configuration, "\(file): \(refusal)")
                }
                print("\(file): \(rules.count) valid rule\(rules.count == 1 ? "" : "s")")
                for rule in rules {
                    print("  \(rule.summary)")
                    if rule.reserveForCritical > 0 {
                        print("    \(rule.reserveForCritical) % of the burst is kept for critical requests")
                    }
                    if rule.limitsRate, rule.limit.unit > 1 {
                        print(
                            "    at this rate tokens are counted in units of \(rule.limit.unit): costs are rounded up to a multiple of that"
                        )
                    }
                }
            }
        }
    }
}
