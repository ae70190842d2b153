import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

/// `millrace journal lines`: each change of a bill or of a balance.
struct JournalLinesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lines", abstract: "Print each change of a bill or of a balance as CSV, oldest first.",
        discussion: """
            It begins with the oldest line that its reader has not acknowledged.

            The columns are \(JournalOutput.heading.replacing(",", with: ", ")). 'tokens' and 'credits' are \
            changes, 'plan' is that of the export's row that the line changes, and 'labels' is a JSON object. A text \
            that a spreadsheet would run as a formula gets an apostrophe before it; --json has none.

            If the cluster has dropped lines before they were read, the command warns, and without --follow it ends \
            with the exit code 1. It needs a token with the scope journal.
            """)

    @Flag(help: "Go on printing new lines, also while nodes fail, until Ctrl-C.")
    var follow: Bool = false

    @Option(help: ArgumentHelp("Begin behind the line with this cursor.", valueName: "cursor"))
    var after: String?

    @Option(help: ArgumentHelp("Read as the reader with this name, and not as 'default'.", valueName: "name"))
    var reader: String?

    @Flag(help: "Print each line as a JSON object.")
    var json: Bool = false

    @Flag(
        help: ArgumentHelp(
            "Tell the cluster that the reader has the printed lines, and all earlier ones.",
            discussion: """
                From then on, the cluster keeps each line until this reader has it, and a full outbox refuses calls. So \
                run it regularly, or remove the reader. The lines are first synced to the file, or written to the \
                pipe. After a failure, the next run may print some of them again: they have the same 'number'.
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
            throw ValidationError(
                "this would acknowledge lines that nobody has read: omit --after now, or --acknowledge")
        }
    }

    func run() async throws {
        try await withExitCodes {
            let client = try HTTPClient(target.http)
            var page: JournalOutput = try await read(after: after, waitMs: 0, with: client)
            if !json { try writeOutput(Data((JournalOutput.heading + "\n").utf8)) }
            var hasMissed: Bool = false
            while true {
                if page.list.missed == true {
                    hasMissed = true
                    warn("the cluster has dropped lines before they were read: 'millrace usage' still has their sums")
                }
                try await take(page, with: client)
                // A busy cluster never gives an empty page.
                guard follow || Self.isFull(page) else { break }
                page = try await read(after: page.list.next, waitMs: follow ? Self.waitMs : 0, with: client)
            }
            if hasMissed { throw StartFailure(.failed, "the output has a gap") }
        }
    }

    private func read(after cursor: String?, waitMs: Int, with client: HTTPClient) async throws -> JournalOutput {
        var path: String = "/v1/journal?top=\(Self.pageSize)&waitMs=\(waitMs)"
        if let reader { path += "&reader=" + KeyCommand.encoded(reader.utf8) }
        if let cursor { path += "&after=" + KeyCommand.encoded(cursor.utf8) }
        let answer: HTTPClient.Answer = try await client.sendPatiently("GET", path, forEver: waitMs > 0)
        guard answer.status == 200 else { throw client.failure(answer) }
        guard let page = try? JournalOutput(answer.body) else { throw KeyCommand.notANode(target) }
        return page
    }

    private static func isFull(_ page: JournalOutput) -> Bool {
        page.list.lines.count == pageSize || page.byteCount > wholePageBytes
    }

    private func take(_ page: JournalOutput, with client: HTTPClient) async throws {
        guard let last = page.list.lines.last else { return }
        try writeOutput(json ? page.json : page.csv)
        guard acknowledge else { return }
        try syncOutput()
        var fields: [String: String] = ["through": last.cursor]
        fields["reader"] = reader
        let answer: HTTPClient.Answer = try await client.sendPatiently(
            "POST", "/v1/journal/acknowledge", body: PrintableJSON.data(of: fields), forEver: follow)
        guard answer.status == 200 else { throw client.failure(answer) }
    }
}
