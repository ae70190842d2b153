import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer
import MillraceTerminalOutput

extension RulesCommand {
    /// `millrace rules apply`.
    struct Apply: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Put all rules of some files in force, or none.",
            discussion: """
                A file is YAML or JSON, with rules, with domains of Envoy's rate limit service, or with Kubernetes ConfigMaps \
                that have either. Rules that no file names stay in force, and --dry-run lists them. With --prefix and \
                --prune, those with the prefix are deleted in the same change.

                The cluster refuses a change that would take usage out of the export, remove a plan that keys have, \
                end a journal, or delete a rule that has had calls lately. It names what is at stake, and so does --dry-run.
                """)

        @Option(
            name: [.customShort("f"), .customLong("file")],
            help: ArgumentHelp("A file, a folder, or - for the standard input. It may be repeated.", valueName: "path"))
        var files: [String] = []

        @Argument(help: ArgumentHelp("The same without -f.", valueName: "path"))
        var paths: [String] = []

        @Flag(help: "Only print what would change. Fails if the cluster would refuse the change.")
        var dryRun: Bool = false

        @Option(help: "All rules of the files must have this name prefix, and no other rule is looked at.")
        var prefix: String?

        @Flag(help: "Also delete the rules and domains with the --prefix that the files lack.")
        var prune: Bool = false

        @OptionGroup var force: ForceOption

        @OptionGroup var target: Target

        func validate() throws {
            if files.isEmpty, paths.isEmpty { throw ValidationError("Name a file or a folder: -f rules.yaml") }
            if prune, prefix == nil { throw ValidationError("--prune needs --prefix, which says whose rules may go") }
        }

        func run() async throws {
            try await withExitCodes {
                let set = try RuleSet.checked { () throws(RuleFileError) in try RuleSet(loading: files + paths) }
                if let prefix { try check(set, isWithin: prefix) }
                if prune, let empty = set.emptyFiles.first {
                    throw StartFailure(
                        .configuration,
                        "\(empty.visible) is empty, so --prune would delete the rules that it has had: "
                            + "remove the file, or write 'rules: []' into it")
                }
                if dryRun { return try await preview(set) }
                let warnings: [String] = await warningsAboutHomes(of: set)
                let answer: Data = try await send(set, "PUT", force.path(pruning("/v1/rules")))
                let names: [String] = set.rules.map(\.name)
                print(
                    "\(names.count) rule\(names.count == 1 ? "" : "s") in force" + (names.isEmpty ? "" : ": ")
                        + names.joined(separator: ", "))
                for line in set.domains.flatMap({ DomainOutline($0).linesWithoutRules }) { print(line) }
                warnings.forEach(warn)
                guard let deleted = try deleted(in: answer) else { return }
                for name in deleted.rules { print("rule \(name) deleted") }
                for name in deleted.domains { print("domain \(name.visible) deleted with its rules") }
            }
        }

        private func check(_ set: RuleSet, isWithin prefix: String) throws {
            try checkName(prefix)
            let names: [String] = set.domains.map(\.ruleNamePrefix) + set.rules.map(\.name)
            guard let other = names.first(where: { !$0.hasPrefix(prefix) }) else { return }
            throw StartFailure(.failed, "'\(other)' does not begin with '\(prefix)': nothing was changed")
        }

        private func pruning(_ path: String) -> String { prune ? path + "?prune=" + (prefix ?? "") : path }

        /// What an answer says of pruning; nil without --prune.
        private func deleted(in answer: Data) throws -> DeletedNames? {
            struct Pruned: Decodable { var deleted: DeletedNames }
            guard prune else { return nil }
            guard let pruned = try? JSONDecoder().decode(Pruned.self, from: answer) else {
                throw StartFailure(
                    .failed, "the node is of an earlier release, and deletes nothing for --prune: upgrade it")
            }
            return pruned.deleted
        }

        private func send(_ set: RuleSet, _ method: String, _ path: String) async throws -> Data {
            let (text, format) = set.body
            return try await RulesCommand.patientClient(for: target).get(
                method, path, body: Data(text.utf8), type: format == .json ? "application/json" : "application/yaml")
        }

        /// There are none if the rules cannot be read.
        private func warningsAboutHomes(of set: RuleSet) async -> [String] {
            guard let body: Data = try? await HTTPClient(target.http).get("GET", ShownHomes.path) else { return [] }
            let outlines: [DomainOutline] = set.domains.isEmpty ? [] : (try? await domains(at: target)) ?? []
            return ShownHomes(in: body).warnings(about: set.parts.flatMap { $0.settled(among: outlines).rules })
        }

        private func preview(_ set: RuleSet) async throws {
            let answer: HTTPClient.Answer = try await HTTPClient(target.http).answer("GET", ShownHomes.path)
            let current: [Rule] = try rules(in: answer)
            let outlines: [DomainOutline] = set.domains.isEmpty ? [] : try await domains(at: target)
            let difference = RuleDifference(from: current, domains: outlines, to: set)
            let verdict: Data? = prune ? try await send(set, "POST", pruning("/v1/dry-run")) : nil
            let deletions: [String] = try verdict.flatMap(deleted).map { deletionLines(of: $0, among: current) } ?? []
            let lines: [String] = difference.lines + deletions
            say(lines.isEmpty ? "nothing would change" : lines.joined(separator: "\n"))
            let new: [Rule] = set.parts.flatMap { $0.settled(among: outlines).rules }
            for line in ShownHomes(in: answer.body).warnings(about: new) { say("! " + line) }
            let named: Set<String> = Set(new.map(\.name) + difference.removedRules)
            let others: [String] = current.map(\.name).filter { !named.contains($0) && $0.hasPrefix(prefix ?? "") }
            if !prune, !others.isEmpty {
                warn("rules that no file names stay in force until 'millrace rules delete': \(list(others))")
            }
            let judged: Data = if let verdict { verdict } else { try await send(set, "POST", "/v1/dry-run") }
            let losses: [LossList.Entry] = try JSONDecoder().decode(LossList.self, from: judged).losses
            for loss in losses { say("! " + loss.text.visible) }
            guard losses.isEmpty || force.force else {
                let harm: String = losses.allSatisfy { $0.kind == "calls" } ? "deletes a rule in use" : "loses data"
                throw StartFailure(.failed, "the cluster would refuse this, because it \(harm): --force accepts that")
            }
        }

        private func deletionLines(of deleted: DeletedNames, among rules: [Rule]) -> [String] {
            let names: Set<String> = Set(deleted.rules)
            return rules.filter { names.contains($0.name) }.flatMap { RuleDifference.lines(from: $0, to: nil) }
                + deleted.domains.map { "- domain \($0.visible), with its rules" }
        }
    }
}
