import ArgumentParser
import Foundation
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

extension RulesCommand {
    /// `millrace rules apply`.
    struct Apply: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Put all rules of some files in force, or none.",
            discussion: """
                A file is YAML or JSON, with rules, with domains of Envoy's rate limit service, or with Kubernetes ConfigMaps \
                that have either. Rules that no file names stay in force, and --dry-run lists them.

                The command warns if the change removes a plan that keys have stored or get at a planned end, removes \
                a quota's period, or keeps less past usage. Run it with --dry-run first, because a rollback may not \
                bring past usage back. For these warnings, your token must be allowed to read the rules.
                """)

        @Option(
            name: [.customShort("f"), .customLong("file")],
            help: ArgumentHelp("A file, a folder, or - for the standard input. It may be repeated.", valueName: "path"))
        var files: [String] = []

        @Argument(help: ArgumentHelp("The same without -f.", valueName: "path"))
        var paths: [String] = []

        @Flag(help: "Only print what would change. Fails if the cluster would refuse the change.")
        var dryRun: Bool = false

        @OptionGroup var target: Target

        func validate() throws {
            if files.isEmpty, paths.isEmpty { throw ValidationError("Name a file or a folder: -f rules.yaml") }
        }

        func run() async throws {
            try await withExitCodes {
                let set = try RuleSet.checked { () throws(RuleFileError) in try RuleSet(loading: files + paths) }
                if dryRun { return try await preview(set) }
                let (lost, warnings): ([RuleLosses.Loss], [String]) = try await losses(by: set)
                let (text, format) = set.body
                let answer: Data = try await HTTPClient(target.http).get(
                    "PUT", "/v1/rules", body: Data(text.utf8),
                    type: format == .json ? "application/json" : "application/yaml")
                let names: [String] = set.rules.map(\.name)
                print(
                    "\(names.count) rule\(names.count == 1 ? "" : "s") in force" + (names.isEmpty ? "" : ": ")
                        + names.joined(separator: ", "))
                for line in set.domains.flatMap({ DomainOutline($0).linesWithoutRules }) { print(line) }
                let version: UInt64? = try? JSONDecoder().decode(Change.self, from: answer).version
                for loss in lost { warn(loss.warning(after: version)) }
                warnings.forEach(warn)
            }
        }

        /// The warnings of a dry run. There are none if the rules cannot be read: a token may only be allowed to change
        /// them.
        private func losses(by set: RuleSet) async throws -> ([RuleLosses.Loss], warnings: [String]) {
            let client = try HTTPClient(target.http)
            let answer: HTTPClient.Answer = try await client.send("GET", ShownHomes.path, body: nil)
            guard answer.status == 200, let current = try? rules(in: answer) else { return ([], []) }
            let outlines: [DomainOutline] = set.domains.isEmpty ? [] : (try? await domains(at: target)) ?? []
            let losses = RuleLosses(current: current, new: set.parts.flatMap { $0.settled(among: outlines).rules })
            let plans: [RuleLosses.Loss]? = try? await losses.plans(asking: client)
            return (losses.periods + (plans ?? []), ShownHomes(in: answer.body).warnings(about: losses.new))
        }

        private func preview(_ set: RuleSet) async throws {
            let answer: HTTPClient.Answer = try await HTTPClient(target.http).answer("GET", ShownHomes.path)
            let current: [Rule] = try rules(in: answer)
            let outlines: [DomainOutline] = set.domains.isEmpty ? [] : try await domains(at: target)
            let difference = RuleDifference(from: current, domains: outlines, to: set)
            say(difference.lines.isEmpty ? "nothing would change" : difference.lines.joined(separator: "\n"))
            let new: [Rule] = set.parts.flatMap { $0.settled(among: outlines).rules }
            let losses = RuleLosses(current: current, new: new)
            let plans: [RuleLosses.Loss] = try await losses.plans(asking: HTTPClient(target.http))
            for loss in losses.periods + plans { say("! " + loss.warningBefore) }
            for line in ShownHomes(in: answer.body).warnings(about: new) { say("! " + line) }
            let named: Set<String> = Set(new.map(\.name) + difference.removedRules)
            if case let others = current.map(\.name).filter({ !named.contains($0) }), !others.isEmpty {
                warn("rules that no file names stay in force until 'millrace rules delete': \(list(others))")
            }
            let changes: [RuleChange] = difference.removedRules.map { .delete($0) } + new.map { .put($0) }
            if let refusal = Apply.refusal(of: changes, to: current) {
                throw StartFailure(.failed, "the cluster would refuse this: \(refusal)")
            }
        }

        /// Tries the changes on a state of its own, with the code that the nodes run.
        static func refusal(of changes: [RuleChange], to current: [Rule]) -> String? {
            var state = ReplicatedState()
            let request = RequestID(incarnation: 1, number: 1)
            _ = state.apply(.upgrade(to: .newest), at: 1)
            _ = state.apply(.rules(current.map { .put($0) }, request), at: 2)
            if let refusal = state.refusal(ofSize: changes) ?? IneffectiveRules.refusal(of: changes, to: current) {
                return refusal
            }
            for case .done(_, let refusal) in state.apply(.rules(changes, request), at: 3) { return refusal }
            return nil
        }
    }
}
