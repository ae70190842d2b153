import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer
import NIOCore

/// `millrace rules`: the rules of a running cluster.
struct RulesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rules",
        abstract: "Show and change the rules of a running cluster.",
        discussion: """
            A change is answered once a majority has it; all nodes apply it in the same order. A file is applied whole or not \
            at all; rules that it does not name stay as they are. Files for Envoy's rate limit service (with 'domain:') can be \
            applied, too: they replace all rules of their domain.

              rules:
                - name: api
                  rate: 100/s              # or 100/min, 5/15m, 1000/day
                  burst: 200               # default: tokens
                  onLimit: reject          # or {delay: 2s}
                  onIsolation: deny        # deny | share | allow
                  quota: 10000/month       # or {tokens: 10000, per: month, timeZone: Europe/Berlin}
                  plans:
                    pro: {rate: 1000/s, quota: 1000000/month}
                - name: login
                  quota: 5/15m
                  blockFor: 1h             # after a refusal
            """,
        subcommands: [List.self, Get.self, Apply.self, Delete.self, History.self, RollBack.self])

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List all rules with who counts them, and the bans and exemptions of domains.",
            discussion: """
                A rule's line ends with its home, such as 'counted by the log because of a reservation'. The JSON has \
                only the rules.
                """)

        @OptionGroup var target: Target

        @Flag(help: "Print the node's answer as JSON.")
        var json = false

        func run() async throws {
            try await withExitCodes {
                let answer: HTTPClient.Answer = try await HTTPClient(target.http).answer("GET", ShownHomes.path)
                if json { return print(String(decoding: answer.body, as: UTF8.self)) }
                let rules: [Rule] = try RulesCommand.rules(in: answer)
                let homes = ShownHomes(in: answer.body)
                let lines: [String] =
                    try await rules.map(homes.summary) + domains(at: target).flatMap(\.linesWithoutRules)
                print(
                    lines.isEmpty
                        ? "no rules; apply some with: millrace rules apply -f FILE" : lines.joined(separator: "\n"))
            }
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Print one rule as JSON.")

        @Argument(help: "The rule's name.")
        var name: String

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                try checkName(name)
                print(
                    String(decoding: try await HTTPClient(target.http).get("GET", "/v1/rules/\(name)"), as: UTF8.self))
            }
        }
    }

    /// A client that waits while a node looks at millions of keys for what a change would lose.
    static func patientClient(for target: Target) throws -> HTTPClient {
        var client = try HTTPClient(target.http)
        client.patience = .minutes(2)
        return client
    }

    private struct Staleness: Decodable { var stale: Bool? }

    /// Throws if the node is not sure that its answer is up to date.
    static func checkCurrent(_ answer: HTTPClient.Answer) throws { try checkCurrent(answer.body, at: "\(answer.node)") }

    static func checkCurrent(_ data: Data, from target: Target) throws { try checkCurrent(data, at: target.oneNode) }

    private static func checkCurrent(_ data: Data, at node: String) throws {
        guard (try? JSONDecoder().decode(Staleness.self, from: data))?.stale == true else { return }
        throw StartFailure(
            .failed,
            "the node at \(node) could not confirm with a majority that its answer is current: 'millrace status' says "
                + "why, and --json shows what it knows")
    }

    /// Decodes the rules in a node's answer.
    static func rules(in answer: HTTPClient.Answer) throws -> [Rule] {
        try checkCurrent(answer)
        do {
            return try RuleFile.parse(String(decoding: answer.body, as: UTF8.self), file: "the answer", format: .json)
        } catch {
            throw StartFailure(
                .failed, "what answers at \(answer.node) is not a Millrace node, or one of a later release: \(error)")
        }
    }

    /// Nil after any failure.
    static func readableRules(at target: Target) async -> [Rule]? {
        try? rules(in: await HTTPClient(target.http).answer("GET", "/v1/rules"))
    }

    /// The first names, for a warning.
    static func list(_ names: [String]) -> String {
        names.prefix(20).joined(separator: ", ") + (names.count > 20 ? ", …" : "")
    }

    /// The domains in force.
    static func domains(at target: Target) async throws -> [DomainOutline] {
        struct List: Decodable { var domains: [DomainOutline] }
        let answer: HTTPClient.Answer = try await HTTPClient(target.http).answer("GET", "/v1/domains")
        try checkCurrent(answer)
        guard let list = try? JSONDecoder().decode(List.self, from: answer.body) else {
            throw StartFailure(.failed, "what answers at \(answer.node) is not a Millrace node")
        }
        return list.domains
    }

    static func checkName(_ name: String) throws {
        guard Rule.isName(name) else {
            throw StartFailure(
                .failed, "'\(name)' is not a valid rule name: use 1 to 64 characters of a-z, 0-9, '.', '_' and '-'")
        }
    }
}
