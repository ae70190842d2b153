import ArgumentParser
import CommandLineSupport
import Foundation
import LimiterCore
import MillraceServer
import RuleFiles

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
                  rate: {tokens: 100, per: 1s}
                  burst: 200               # default: tokens
                  onLimit: reject          # or {delay: 2s}
                  onIsolation: deny        # deny | share | allow
            """,
        subcommands: [List.self, Get.self, Apply.self, Delete.self, History.self, RollBack.self])

    struct Target: ParsableArguments {
        @Option(help: ArgumentHelp("The HTTP address of any node.", valueName: "host:port"))
        var http = "127.0.0.1:8081"
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List all rules.")

        @OptionGroup var target: Target

        @Flag(help: "Print the node's answer as JSON.")
        var json = false

        func run() async throws {
            try await withExitCodes {
                let data = try await HTTPClient(target.http).get("GET", "/v1/rules")
                if json {
                    print(String(decoding: data, as: UTF8.self))
                    return
                }
                let rules = try RulesCommand.rules(data, from: target)
                if rules.isEmpty { print("no rules; apply some with: millrace rules apply -f FILE") }
                for rule in rules { print(rule.summary) }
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

    struct Apply: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Put all rules of a file in force, or none.")

        @Option(name: [.customShort("f"), .customLong("file")], help: "The rules file, YAML or JSON.")
        var file: String

        @Flag(help: "Only print what would change.")
        var dryRun = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let contents = try readRules(file)
                let rules = contents.rules
                if dryRun {
                    let data = try await HTTPClient(target.http).get("GET", "/v1/rules")
                    let current = try RulesCommand.rules(data, from: target)
                    let lines = RuleDifference(from: current, domains: nil, to: try RuleSet(loading: [file])).lines
                    print(lines.isEmpty ? "nothing would change" : lines.joined(separator: "\n"))
                    return
                }
                // Send the file unchanged: only the node knows which rules of a domain the file replaces.
                let body = FileManager.default.contents(atPath: file) ?? Data()
                let type = file.hasSuffix(".json") ? "application/json" : "application/yaml"
                _ = try await HTTPClient(target.http).get("PUT", "/v1/rules", body: body, type: type)
                print(
                    "\(rules.count) rule\(rules.count == 1 ? "" : "s") in force: \(rules.map(\.name).joined(separator: ", "))"
                )
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Remove one rule, or a domain with all its rules.")

        @Argument(help: "The rule's name.")
        var name: String

        @Flag(help: "The name is that of a domain of Envoy's rate limit service.")
        var domain = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                if domain {
                    let path = name.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? name
                    _ = try await HTTPClient(target.http).get("DELETE", "/v1/domains/\(path)")
                    print("domain \(name) deleted with its rules")
                    return
                }
                try checkName(name)
                _ = try await HTTPClient(target.http).get("DELETE", "/v1/rules/\(name)")
                print("rule \(name) deleted")
            }
        }
    }

    private struct Staleness: Decodable { var stale: Bool? }

    /// Throws if the node is not sure that its answer is up to date.
    static func checkCurrent(_ data: Data, from target: Target) throws {
        guard (try? JSONDecoder().decode(Staleness.self, from: data))?.stale != true else {
            throw StartFailure(
                .failed,
                "the node at \(target.http) may not know the current rules: 'millrace status' says why. Ask another node, "
                    + "or add --json to see what it knows")
        }
    }

    /// Decodes the rules in a node's answer.
    static func rules(_ data: Data, from target: Target) throws -> [Rule] {
        try checkCurrent(data, from: target)
        do {
            return try RuleFile.parse(String(decoding: data, as: UTF8.self), file: "the answer", format: .json)
        } catch {
            throw StartFailure(.failed, "what answers at \(target.http) is not a Millrace node: \(error)")
        }
    }

    static func checkName(_ name: String) throws {
        guard Rule.isName(name) else {
            throw StartFailure(
                .failed, "'\(name)' is not a valid rule name: use 1 to 64 characters of a-z, 0-9, '.', '_' and '-'")
        }
    }
}
