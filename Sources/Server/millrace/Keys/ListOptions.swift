import ArgumentParser
import Foundation
import MillraceAdminAPI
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

    /// Reads the list `keys` or `usage`. Without `--json`, `text` renders each page.
    func print(_ list: String, query: String = "", text: (Data) throws -> Data) async throws {
        try RulesCommand.checkName(rule)
        var path: String = "/v1/rules/\(rule)/\(list)?blocked=\(blocked)" + query
        if let plan { path += "&plan=" + KeyCommand.encoded(plan.utf8) }
        if let prefix { path += "&prefix=" + KeyCommand.encoded(prefix.utf8) }
        var (opening, isIncomplete): (String?, Bool) = (#"{"\#(list)":["#, false)
        try await HTTPClient(target.http).readPages(path, progress: CommandProgress(list)) { page in
            guard json else {
                let lines: Data = try text(page)
                try write(lines)
                return lines.withUnsafeBytes { $0.count { $0 == 0x0A } }
            }
            let decoded: KeyList = try JSONDecoder().decode(KeyList.self, from: page)
            let rows: Int = decoded.keys?.count ?? decoded.usage?.count ?? 0
            isIncomplete = isIncomplete || decoded.incomplete == true
            // The node's own text has nothing that a terminal would act on, and no brackets outside of the list.
            if rows > 0, let first = page.firstIndex(of: UInt8(ascii: "[")),
                let last = page.lastIndex(of: UInt8(ascii: "]"))
            {
                try write(Data((opening.take() ?? ",").utf8) + page[first..<last].dropFirst() + [0x0A])
            }
            return rows
        }
        if json { try write(Data("\(opening ?? "")]\(isIncomplete ? #","incomplete":true"# : "")}\n".utf8)) }
    }

    /// A full disk must not leave half an export without an error.
    private func write(_ data: Data) throws {
        do { try FileHandle.standardOutput.write(contentsOf: data) } catch {
            throw StartFailure(
                .failed, "the output is incomplete, because it cannot be written: \(error.localizedDescription)")
        }
    }
}
