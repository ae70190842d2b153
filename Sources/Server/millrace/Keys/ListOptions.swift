import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceRuleFiles
import MillraceServer
import MillraceTerminalOutput

/// What `millrace key list` and `millrace usage` share: which keys they print, and how.
struct ListOptions: ParsableArguments {
    @Argument(help: "The rule's name.")
    var rule: String

    @Option(help: "Only the keys on this plan.")
    var plan: String?

    @Flag(help: "Only the keys that are blocked.")
    var blocked: Bool = false

    @Option(help: "Only the keys that begin with this.")
    var prefix: String?

    @Flag(help: "Print one JSON object with all rows.")
    var json: Bool = false

    @OptionGroup var target: Target

    /// The path of the list `keys` or `usage`, with a query for these options.
    func path(of list: String) throws -> String {
        try RulesCommand.checkName(rule)
        var path: String = "/v1/rules/\(rule)/\(list)?blocked=\(blocked)"
        if let plan { path += "&plan=" + KeyCommand.encoded(plan.utf8) }
        if let prefix { path += "&prefix=" + KeyCommand.encoded(prefix.utf8) }
        return path
    }

    /// Reads the list `keys` or `usage`. Without `--json`, `text` renders each page. With `isAllOrNothing`, nothing is
    /// printed before the last page has come.
    func print(_ list: String, query: String = "", isAllOrNothing: Bool = false, text: (Data) throws -> Data)
        async throws
    {
        var (held, hasPrinted): ([Data], Bool) = ([], false)
        do {
            try await read(list, query: query, text: text) { part in
                guard !isAllOrNothing else { return held.append(part) }
                try writeOutput(part)
                hasPrinted = true
            }
        } catch let failure as StartFailure where hasPrinted {
            throw StartFailure(failure.code, "\(failure)\n  the output is incomplete: run the command again")
        }
        for part in held { try writeOutput(part) }
    }

    private func read(_ list: String, query: String, text: (Data) throws -> Data, write: (Data) throws -> Void)
        async throws
    {
        var opening: String? = #"{"\#(list)":["#
        let gaps: KeyList = try await HTTPClient(target.http).readPages(
            path(of: list) + query, progress: CommandProgress(list)
        ) { page in
            guard json else {
                let lines: Data = try text(page)
                try write(lines)
                return lines.withUnsafeBytes { $0.count { $0 == 0x0A } }
            }
            let decoded: KeyList = try JSONDecoder().decode(KeyList.self, from: page)
            let rows: Int = decoded.keys?.count ?? decoded.usage?.count ?? 0
            // The node's own text has nothing that a terminal would act on, and no brackets outside of the list.
            if rows > 0, let first = page.firstIndex(of: UInt8(ascii: "[")),
                let last = page.lastIndex(of: UInt8(ascii: "]"))
            {
                try write(Data((opening.take() ?? ",").utf8) + page[first..<last].dropFirst() + [0x0A])
            }
            return rows
        }
        guard json else { return }
        let incomplete: String = gaps.incomplete == true ? #","incomplete":true"# : ""
        let missing: String = gaps.missingUntil.map { #","missingUntil":\#(RuleFile.quoted($0))"# } ?? ""
        let restored: String =
            gaps.restored.map { #","restored":"# + String(decoding: PrintableJSON.data(of: $0), as: UTF8.self) } ?? ""
        try write(Data("\(opening ?? "")]\(incomplete)\(missing)\(restored)}\n".utf8))
    }
}
