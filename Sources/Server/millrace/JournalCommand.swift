import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

/// `millrace journal`: each change of a bill or of a balance.
struct JournalCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "journal", abstract: "Print each change of a bill or of a balance as CSV, oldest first.",
        discussion: """
              millrace journal --follow
              millrace journal --json --acknowledge >> journal.jsonl

            A rule with 'journal: month' writes a line for each change of a key's usage in that period, or of its \
            credits. One journal serves all rules. Its lines wait in the cluster until a reader acknowledges them, \
            and the command begins with the oldest one that waits.

            The columns are \(JournalList.Line.heading.replacing(",", with: ", ")). 'tokens' and 'credits' are \
            changes, and 'labels' is a JSON object. A text that a spreadsheet would evaluate or change gets an \
            apostrophe before it; --json has none.

            If the cluster has dropped lines before they were read, the command warns, and without --follow it ends \
            with the exit code 1. It needs a token with the scope journal.
            """)

    @Flag(help: "Go on printing new lines, also while nodes fail, until Ctrl-C.")
    var follow: Bool = false

    @Option(help: ArgumentHelp("Begin behind the line with this cursor.", valueName: "cursor"))
    var after: String?

    @Flag(help: "Print each line as a JSON object.")
    var json: Bool = false

    @Flag(
        help: ArgumentHelp(
            "Remove the printed lines, and all earlier ones, from the cluster.",
            discussion: """
                No other reader gets them then, so do not use it beside millrace-archive. The lines are first synced \
                to the file, or written to the pipe. After a failure, the next run may print some of them again: \
                they have the same 'number'.
                """))
    var acknowledge: Bool = false

    @OptionGroup var target: Target

    /// How long a node holds a request back. The command gives up on a node that is silent for twice as long.
    private static let waitMs: Int = 5_000
    private static let pageSize: Int = 1_000
    /// A node cuts a page short at about 4 MiB. One of up to this size is certainly whole.
    private static let wholePageBytes: Int = 1 << 20

    func validate() throws {
        if acknowledge, after == "now" {
            throw ValidationError("this would remove lines that nobody has read: omit --after now, or --acknowledge")
        }
    }

    func run() async throws {
        try await withExitCodes {
            let client = try HTTPClient(target.http)
            var (list, isFull): (JournalList, Bool) = try await read(after: after, waitMs: 0, with: client)
            if !json { try writeOutput(Data((JournalList.Line.heading + "\n").utf8)) }
            var hasMissed: Bool = false
            while true {
                if list.missed == true {
                    hasMissed = true
                    warn("the cluster has dropped lines before they were read: 'millrace usage' still has their sums")
                }
                try await take(list.lines, with: client)
                // A busy cluster never gives an empty page.
                guard follow || isFull else { break }
                (list, isFull) = try await read(after: list.next, waitMs: follow ? Self.waitMs : 0, with: client)
            }
            if hasMissed { throw StartFailure(.failed, "the output has a gap") }
        }
    }

    private func read(after cursor: String?, waitMs: Int, with client: HTTPClient) async throws -> (
        list: JournalList, isFull: Bool
    ) {
        var path: String = "/v1/journal?top=\(Self.pageSize)&waitMs=\(waitMs)"
        if let cursor { path += "&after=" + KeyCommand.encoded(cursor.utf8) }
        let answer: HTTPClient.Answer = try await client.sendPatiently("GET", path, forEver: waitMs > 0)
        if answer.says("unknown-path") {
            throw StartFailure(.failed, "the node at \(answer.node) is too old for the journal: upgrade it")
        }
        guard answer.status == 200 else { throw client.failure(answer) }
        guard let list = try? JSONDecoder().decode(JournalList.self, from: answer.body) else {
            throw KeyCommand.notANode(target)
        }
        return (list, list.lines.count == Self.pageSize || answer.body.count > Self.wholePageBytes)
    }

    private func take(_ lines: [JournalList.Line], with client: HTTPClient) async throws {
        guard let last = lines.last else { return }
        try writeOutput(Data(lines.flatMap { json ? PrintableJSON.data(of: $0) + [0x0A] : Data($0.csv.utf8) }))
        guard acknowledge else { return }
        try syncOutput()
        let answer: HTTPClient.Answer = try await client.sendPatiently(
            "POST", "/v1/journal/acknowledge", body: PrintableJSON.data(of: ["through": last.cursor]), forEver: follow)
        guard answer.status == 200 else { throw client.failure(answer) }
    }
}

extension JournalList.Line {
    static let heading: String =
        "cursor,number,at,kind,rule,key,id,labels,by,window,tokens,usedAfter,credits,creditsAfter,reason,erased"

    /// One line of CSV, with its line break.
    var csv: String {
        let labels: String? = labels.map { String(decoding: PrintableJSON.data(of: $0), as: UTF8.self) }
        let texts: [String] = [at, kind, rule, key, id, labels, by, window].map { UsageRow.cell($0 ?? "") }
        let figures: [String] = [tokens, usedAfter, credits, creditsAfter].map { $0?.description ?? "" }
        let rest: [String] = [UsageRow.cell(reason ?? ""), erased == true ? "true" : ""]
        return ([cursor.visible, String(number)] + texts + figures + rest).joined(separator: ",") + "\n"
    }
}
