import ArgumentParser
import MillraceRuleFiles
import MillraceTerminalOutput

/// A word on the command line that should be a command and is not. ArgumentParser would blame a later option instead.
struct UnknownCommand: CustomStringConvertible {
    private var word: String
    /// The commands before the word, beginning with the program.
    private var path: String
    private var known: [String]
    private var suggestions: [String]

    /// What other tools call our commands.
    private static let synonyms: [String: [String]] = [
        "ls": ["list"], "show": ["get", "list"], "describe": ["get"], "rm": ["delete", "remove"],
        "del": ["delete", "remove"],
        "remove": ["delete"], "delete": ["remove"], "create": ["apply", "new", "add"], "add": ["apply", "new"],
        "set": ["apply"], "update": ["apply"], "generate": ["new"], "start": ["serve"], "run": ["serve"],
        "validate": ["check"], "lint": ["check"], "health": ["status"], "undo": ["rollback"], "nodes": ["member"],
        "erase": ["delete"], "forget": ["delete"],
    ]

    /// Nil if the arguments name a command, or leave the question to the parser.
    init?(_ arguments: [String], of root: any ParsableCommand.Type) {
        var (command, path): (any ParsableCommand.Type, String) = (root, root._commandName)
        for word in arguments {
            let below: [any ParsableCommand.Type] = command.configuration.subcommands
            guard !below.isEmpty, !word.hasPrefix("-"), word != "help" else { return nil }
            if let next = below.first(where: { $0._commandName == word || $0.configuration.aliases.contains(word) }) {
                (command, path) = (next, "\(path) \(word)")
                continue
            }
            guard command.configuration.defaultSubcommand == nil else { return nil }
            (self.word, self.path) = (word, path)
            known = below.filter { $0.configuration.shouldDisplay }.map { $0._commandName }
            suggestions = UnknownCommand.suggestions(for: word, among: below).map { "\(path) \($0)" }
            if word == "version" { suggestions = ["\(root._commandName) --version"] }
            return
        }
        return nil
    }

    private static func suggestions(for word: String, among commands: [any ParsableCommand.Type]) -> [String] {
        let names: [String] = commands.filter { $0.configuration.shouldDisplay }.map { $0._commandName }
        let found: [[String]] = [
            // The word may be right, and lack the command above it.
            commands.filter { $0.configuration.subcommands.contains { $0._commandName == word } }
                .map { "\($0._commandName) \(word)" },
            synonyms[word]?.filter(names.contains) ?? [],
            NearestName.near(word, among: names, limit: 2),
            names.filter { word.count > 1 && $0.hasPrefix(word) },
        ]
        return found.first { !$0.isEmpty } ?? []
    }

    var description: String {
        let hint: String =
            suggestions.isEmpty ? "" : " Did you mean \(suggestions.map { "'\($0)'" }.joined(separator: " or "))?"
        return
            "'\(word.visible)' is not a command of '\(path)'.\(hint)\nThe commands are \(known.joined(separator: ", "))."
    }
}
