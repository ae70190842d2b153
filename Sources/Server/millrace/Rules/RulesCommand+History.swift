import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

extension RulesCommand {
    /// `millrace rules history`.
    struct History: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show who changed which rule and when, newest first.",
            discussion: """
                The cluster remembers the last \(RuleDirectory.maximumRules) changes. 'user:NAME' is an unverified name from a \
                caller without a token.
                """)

        @Argument(help: "Only changes of this rule, or of the descriptors of this domain.")
        var name: String?

        @Option(help: "How many changes at most: 1 to 1000.")
        var top = 20

        @Flag(help: "Print the node's answer as JSON.")
        var json = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let encoded: String? = name?.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
                let query = "?top=\(top)" + (encoded.map { "&rule=\($0)" } ?? "")
                let answer: HTTPClient.Answer = try await HTTPClient(target.http).answer("GET", "/v1/history\(query)")
                if json { return print(String(decoding: answer.body, as: UTF8.self)) }
                try checkCurrent(answer)
                let changes = try RuleHistoryText(answer.body, top: top)
                print(changes.lines.isEmpty ? "no such change is remembered" : changes.lines.joined(separator: "\n"))
            }
        }
    }

    /// `millrace rules rollback`.
    struct RollBack: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rollback", abstract: "Roll all rules back to an earlier version.",
            discussion: """
                'millrace rules history' shows the versions. A rollback is a change like any other: it appears in the \
                history, refills no bucket, can be undone, and is refused if it would lose data.
                """)

        @Argument(help: "The version. Later changes are undone.")
        var version: UInt64

        @Option(help: "Roll back only the rules with this name prefix.")
        var prefix: String?

        @OptionGroup var force: ForceOption

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                if let prefix { try checkName(prefix) }
                let query = "?version=\(version)" + (prefix.map { "&prefix=\($0)" } ?? "")
                let before: [String]? = await ruleNames()
                _ = try await patientClient(for: target).get("PUT", force.path("/v1/rollback\(query)"))
                let after: [String]? = await ruleNames()
                if let prefix, let before, let after, !(before + after).contains(where: { $0.hasPrefix(prefix) }) {
                    throw StartFailure(
                        .failed, "no rule begins with '\(prefix)', now or at version \(version): check the prefix")
                }
                let which = prefix.map { "the rules '\($0)…'" } ?? "all rules"
                print("\(which) are what they were at version \(version)")
                guard let before, let kept = after.map(Set.init),
                    case let deleted = before.filter({ !kept.contains($0) }), !deleted.isEmpty
                else { return }
                warn("this has deleted \(list(deleted)): to undo it, roll back to the last version that had them")
            }
        }

        private func ruleNames() async -> [String]? { await readableRules(at: target)?.map(\.name) }
    }
}
