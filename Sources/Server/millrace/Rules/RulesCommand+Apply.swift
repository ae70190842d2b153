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
                that have either. Rules that no file names stay in force, and --dry-run lists them.

                The cluster refuses a change that would take usage out of the export, remove a plan that keys have, \
                or end a journal. It names what is at stake, and so does --dry-run.
                """)

        @Option(
            name: [.customShort("f"), .customLong("file")],
            help: ArgumentHelp("A file, a folder, or - for the standard input. It may be repeated.", valueName: "path"))
        var files: [String] = []

        @Argument(help: ArgumentHelp("The same without -f.", valueName: "path"))
        var paths: [String] = []

        @Flag(help: "Only print what would change. Fails if the cluster would refuse the change.")
        var dryRun: Bool = false

        @OptionGroup var force: ForceOption

        @OptionGroup var target: Target

        func validate() throws {
            if files.isEmpty, paths.isEmpty { throw ValidationError("Name a file or a folder: -f rules.yaml") }
        }

        func run() async throws {
            try await withExitCodes {
                let set = try RuleSet.checked { () throws(RuleFileError) in try RuleSet(loading: files + paths) }
                if dryRun { return try await preview(set) }
                let warnings: [String] = await warningsAboutHomes(of: set)
                _ = try await send(set, "PUT", force.path("/v1/rules"))
                let names: [String] = set.rules.map(\.name)
                print(
                    "\(names.count) rule\(names.count == 1 ? "" : "s") in force" + (names.isEmpty ? "" : ": ")
                        + names.joined(separator: ", "))
                for line in set.domains.flatMap({ DomainOutline($0).linesWithoutRules }) { print(line) }
                warnings.forEach(warn)
            }
        }

        private func send(_ set: RuleSet, _ method: String, _ path: String) async throws -> Data {
            let (text, format) = set.body
            return try await RulesCommand.patientClient(for: target).get(
                method, path, body: Data(text.utf8), type: format == .json ? "application/json" : "application/yaml")
        }

        /// There are none if the rules cannot be read: a token may only be allowed to change them.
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
            say(difference.lines.isEmpty ? "nothing would change" : difference.lines.joined(separator: "\n"))
            let new: [Rule] = set.parts.flatMap { $0.settled(among: outlines).rules }
            for line in ShownHomes(in: answer.body).warnings(about: new) { say("! " + line) }
            let named: Set<String> = Set(new.map(\.name) + difference.removedRules)
            if case let others = current.map(\.name).filter({ !named.contains($0) }), !others.isEmpty {
                warn("rules that no file names stay in force until 'millrace rules delete': \(list(others))")
            }
            let verdict: Data = try await send(set, "POST", "/v1/dry-run")
            let losses: [LossList.Entry] = try JSONDecoder().decode(LossList.self, from: verdict).losses
            for loss in losses { say("! " + loss.text.visible) }
            guard losses.isEmpty || force.force else {
                throw StartFailure(
                    .failed, "the cluster would refuse this, because it loses data: --force accepts that")
            }
        }
    }
}
