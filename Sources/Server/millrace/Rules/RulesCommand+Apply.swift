import ArgumentParser
import Foundation
import MillraceAdminAPI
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
                that have either.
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
                let (text, format) = set.body
                _ = try await HTTPClient(target.http).get(
                    "PUT", "/v1/rules", body: Data(text.utf8),
                    type: format == .json ? "application/json" : "application/yaml")
                let names: [String] = set.rules.map(\.name)
                print(
                    "\(names.count) rule\(names.count == 1 ? "" : "s") in force" + (names.isEmpty ? "" : ": ")
                        + names.joined(separator: ", "))
                for line in set.domains.flatMap({ DomainOutline($0).linesWithoutRules }) { print(line) }
            }
        }

        private func preview(_ set: RuleSet) async throws {
            let current: [Rule] = try rules(in: try await HTTPClient(target.http).answer("GET", "/v1/rules"))
            let outlines: [DomainOutline]? = set.domains.isEmpty ? [] : try await domains(at: target)
            if outlines == nil {
                warn("this node's release does not tell its descriptors, so only changes of rules are shown")
            }
            let difference = RuleDifference(from: current, domains: outlines, to: set)
            say(difference.lines.isEmpty ? "nothing would change" : difference.lines.joined(separator: "\n"))
            let new: [Rule] = set.parts.flatMap { $0.settled(among: outlines).rules }
            for line in Apply.lostPeriods(of: current, in: new) { say(line) }
            try await countKeys(losingPlansOf: current, to: new)
            let changes: [RuleChange] = difference.removedRules.map { .delete($0) } + new.map { .put($0) }
            if let refusal = Apply.refusal(of: changes, to: current) {
                throw StartFailure(.failed, "the cluster would refuse this: \(refusal)")
            }
            let format: Format = Command.rules(changes, RequestID(incarnation: 1, number: 1)).firstFormat
            guard format >= .keys else { return }
            let old: [Int] = try await nodes(without: format)
            guard old.isEmpty else {
                let numbers: String = old.map(String.init).joined(separator: ", ")
                throw StartFailure(.failed, "the cluster would refuse this until these nodes are upgraded: \(numbers)")
            }
        }

        /// A warning for each period that a rule would no longer count.
        static func lostPeriods(of current: [Rule], in new: [Rule]) -> [String] {
            func periods(_ rule: Rule) -> [Period] {
                (rule.quotas + rule.plans.flatMap { $0.quotas ?? [] }).map(\.period)
            }
            return current.flatMap { old -> [String] in
                guard let next = new.first(where: { $0.name == old.name }) else { return [] }
                var seen = Set(periods(next).map(\.counter))
                return periods(old).filter { seen.insert($0.counter).inserted }.compactMap { lost in
                    let usage: String = "! \(old.name): the usage per \(QuotaText.render(lost))"
                    let isReplaced: Bool = periods(next).contains { $0.length == lost.length }
                    guard !lost.isSliding else { return isReplaced ? "\(usage) starts from zero" : nil }
                    return "\(usage) \(isReplaced ? "starts from zero, and " : "")leaves the export: "
                        + "run 'millrace usage' first"
                }
            }
        }

        private func countKeys(losingPlansOf current: [Rule], to new: [Rule]) async throws {
            for old in current where !old.plans.isEmpty {
                guard let kept = new.first(where: { $0.name == old.name })?.plans.map(\.name),
                    !old.plans.allSatisfy({ kept.contains($0.name) })
                else { continue }
                for plan in try await HTTPClient(target.http).plans(ofRule: old.name) ?? [] {
                    guard let name = plan.name, !kept.contains(name), let keys = plan.keys, keys > 0 else { continue }
                    say("! \(old.name): the removed plan '\(name)' is stored for \(KeyStatusText.count(keys, "key"))")
                }
            }
        }

        private func nodes(without format: Format) async throws -> [Int] {
            let body: Data = try await HTTPClient(target.http).get("GET", "/v1/cluster")
            let status: ClusterStatus = try JSONDecoder().decode(ClusterStatus.self, from: body)
            let releases: [String?] = format > .keys ? ["0.1.0", "0.2.0"] : ["0.1.0"]
            return status.members.filter { releases.contains($0.id == status.node ? status.version : $0.version) }.map(
                \.id)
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
