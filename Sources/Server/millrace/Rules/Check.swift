import ArgumentParser
import Foundation
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

/// `millrace check`: validates files without a cluster.
struct Check: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Validate rules, or a node's settings, without a cluster.",
        discussion: """
            It reads rules as 'millrace rules apply' does, and settings as 'millrace serve --config' does. The fields of a file \
            say which it has. Every mistake is shown with its line. Exits with 78 if there is one.
            """)

    @Argument(help: ArgumentHelp("A YAML or JSON file, a folder, or - for the standard input.", valueName: "path"))
    var paths: [String] = []

    @Option(
        name: [.customShort("f"), .customLong("file")], help: ArgumentHelp("The same as an option.", valueName: "path"))
    var files: [String] = []

    func validate() throws {
        if files.isEmpty, paths.isEmpty { throw ValidationError("Name a file or a folder: millrace check rules.yaml") }
    }

    func run() async throws {
        try await withExitCodes {
            var (names, read): ([String], [String: TextFile]) = ([], [:])
            for path in files + paths {
                if !TextFile.isFolder(path) {
                    let file: TextFile = try Check.read(path)
                    if file.hasSettings(named: Settings.names) {
                        for warning in try Settings.check(file) { warn(warning) }
                        print("\(file.name): the configuration is valid")
                        continue
                    }
                    read[path] = file
                }
                names.append(path)
            }
            guard !names.isEmpty else { return }
            let set = try RuleSet.checked { () throws(RuleFileError) in try RuleSet(loading: names, alreadyRead: read) }
            // As at a node, the rules that domains become are not among those changes.
            var written: [Rule] = []
            for case .rules(let rules) in set.parts { written += rules }
            if let refusal = IneffectiveRules.refusal(of: written.map { .put($0) }, to: []) {
                throw StartFailure(.configuration, "\(names.joined(separator: ", ")): \(refusal)")
            }
            let name: String = names.map { read[$0]?.name ?? $0 }.joined(separator: ", ")
            print("\(name): \(set.rules.count) valid rule\(set.rules.count == 1 ? "" : "s")")
            let lines: [String] =
                set.rules.flatMap(Check.lines) + set.domains.flatMap { DomainOutline($0).linesWithoutRules }
            for line in lines { print("  " + line) }
        }
    }

    private static func read(_ path: String) throws(StartFailure) -> TextFile {
        do { return try TextFile(reading: path) } catch { throw StartFailure(.configuration, "\(error)") }
    }

    private static func lines(of rule: Rule) -> [String] {
        var lines: [String] =
            [rule.summary] + (rule.planSettings + rule.bookkeepingSettings).map { "  \($0.name): \($0.value)" }
        if rule.reserveForCritical > 0 {
            lines.append("  \(rule.reserveForCritical) % of the burst is kept for critical requests")
        }
        if rule.limitsRate, rule.limit.unit > 1 {
            lines.append(
                "  at this rate tokens are counted in units of \(rule.limit.unit): costs are rounded up to a multiple of that"
            )
        }
        return lines
    }
}
