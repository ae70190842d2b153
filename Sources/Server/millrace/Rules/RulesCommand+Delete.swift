import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore

extension RulesCommand {
    /// `millrace rules delete`.
    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Remove one rule, or a domain with all its rules.",
            discussion: """
                Export the rule's usage first if you have not billed it yet. A rollback brings the rule back with its \
                keys' usage, plans and credits, but not for ever. The command says how many keys leave the \
                export, and prints that rollback.
                """)

        @Argument(help: "The rule's name.")
        var name: String

        @Flag(help: "The name is that of a domain of Envoy's rate limit service.")
        var domain: Bool = false

        @OptionGroup var target: Target

        private struct Changes: Decodable {
            var changes: [Change]
            var domainChanges: [Change]?
        }

        func run() async throws {
            try await withExitCodes {
                if !domain { try checkName(name) }
                let (client, encoded): (HTTPClient, String) = (
                    try HTTPClient(target.http), KeyCommand.encoded(name.utf8)
                )
                let stakes: String? =
                    domain ? try await deleteDomain(encoded, with: client) : try await deleteRule(with: client)
                guard let stakes else { return }
                let history: Changes? = try? JSONDecoder().decode(
                    Changes.self, from: await client.get("GET", "/v1/history?top=1&rule=" + encoded))
                let version: UInt64? = (domain ? history?.domainChanges : history?.changes)?.first?.version
                // A rollback would also undo later changes, and delete later rules whose names begin like this one's.
                let rollback: String = RollBack.command(undoing: version, prefix: domain ? nil : name)
                warn(
                    "\(stakes). To get them back, soon apply it again, or run \(rollback) before you change other "
                        + "rules: usage expires as before, and plans and credits are deleted for good within "
                        + "\(RuleDirectory.maximumRules) further changes of rules")
            }
        }

        /// Returns what has gone with the rule; nil if nothing has.
        private func deleteRule(with client: HTTPClient) async throws -> String? {
            let path: String = "/v1/rules/\(name)/keys?top=\(KeyQuery.maximumTop)"
            let page: KeyList? = try? JSONDecoder().decode(KeyList.self, from: await client.get("GET", path))
            _ = try await client.get("DELETE", "/v1/rules/\(name)")
            print("rule \(name) deleted")
            return Self.stakes(in: page)
        }

        private func deleteDomain(_ encoded: String, with client: HTTPClient) async throws -> String? {
            let before: [String] = await readableRules(at: target)?.filter(\.hasAccounts).map(\.name) ?? []
            _ = try await client.get("DELETE", "/v1/domains/\(encoded)")
            print("domain \(name) deleted with its rules")
            guard !before.isEmpty, let left = await readableRules(at: target).map({ Set($0.map(\.name)) }),
                case let gone = before.filter({ !left.contains($0) }), !gone.isEmpty
            else { return nil }
            return "the keys of \(list(gone)) have left the export, with their usage and any credits"
        }

        /// Describes a rule's keys by their first page, which a token may not be allowed to read. Nil if it has none.
        private static func stakes(in page: KeyList?) -> String? {
            guard let page, let keys = page.keys, !keys.isEmpty || page.next == nil && page.incomplete != true else {
                return "any keys of the rule have left the export, with their usage, plans and credits"
            }
            guard !keys.isEmpty else { return nil }
            func hasUsage(_ limit: KeyStatus.Limit) -> Bool { max(limit.used, limit.previousUsed ?? 0) > 0 }
            let used: Int = keys.count { $0.limits.contains(where: hasUsage) }
            let (planned, paid): (Int, Int) = (keys.count(where: \.planStored), keys.count { ($0.credits ?? 0) > 0 })
            let count: String = (page.next == nil ? "" : "at least ") + KeyStatusText.count(keys.count, "key")
            return
                "this has taken \(count) out of the lists and the export: \(used) with recent usage, \(planned) with a "
                + "stored plan, and \(paid) with credits"
        }
    }
}
