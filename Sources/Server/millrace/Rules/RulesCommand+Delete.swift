import ArgumentParser
import MillraceCommandLineSupport

extension RulesCommand {
    /// `millrace rules delete`.
    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Remove one rule, or a domain with all its rules.",
            discussion: """
                The cluster refuses this if the rule has had calls lately, since its callers would get errors. It also \
                refuses while keys have usage in the export, plans, terms or credits, and names them. \
                After --force, a rollback brings the rule back with all of that, but not for ever.
                """)

        @Argument(help: "The rule's name.")
        var name: String

        @Flag(help: "The name is that of a domain of Envoy's rate limit service.")
        var domain: Bool = false

        @OptionGroup var force: ForceOption

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                if !domain { try checkName(name) }
                let path: String = (domain ? "/v1/domains/" : "/v1/rules/") + KeyCommand.encoded(name.utf8)
                _ = try await patientClient(for: target).get("DELETE", force.path(path))
                print(domain ? "domain \(name) deleted with its rules" : "rule \(name) deleted")
            }
        }
    }
}
