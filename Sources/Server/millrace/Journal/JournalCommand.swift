import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceServer
import MillraceTerminalOutput

/// `millrace journal`: the journal's lines, its readers, and what a full outbox does.
struct JournalCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "journal", abstract: "Print each change of a bill or of a balance, or manage its readers.",
        discussion: """
              millrace journal --follow
              millrace journal --json --reader files --acknowledge >> journal.jsonl
              millrace journal readers

            A rule with 'journal: month' writes a line for each change of a key's usage in that period, of its credits \
            or of its terms. One journal serves all rules. Its lines wait in the cluster's outbox until all readers \
            have acknowledged them.
            """,
        subcommands: [JournalLinesCommand.self, Readers.self, WhenFull.self],
        defaultSubcommand: JournalLinesCommand.self)

    struct Readers: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show how far each reader is behind, and how long the outbox lasts.",
            discussion: "It needs a token with the scope journal.")

        @Option(help: ArgumentHelp("First remove this reader. Lines no longer wait for it.", valueName: "name"))
        var remove: String?

        @Flag(help: "Print the node's answer as JSON.")
        var json: Bool = false

        @OptionGroup var target: Target

        private static let path: String = "/v1/journal/readers"

        func run() async throws {
            try await withExitCodes {
                let client = try HTTPClient(target.http)
                if let remove {
                    let known: [String] = try status(in: await client.get("GET", Self.path)).readers?.map(\.name) ?? []
                    guard known.contains(remove) else {
                        throw StartFailure(
                            .failed, "there is no reader '\(remove.visible)': 'millrace journal readers' lists them")
                    }
                    _ = try await client.get("DELETE", Self.path + "/" + KeyCommand.encoded(remove.utf8))
                }
                let data: Data = try await client.get("GET", Self.path)
                print(json ? String(decoding: data, as: UTF8.self) : Self.text(try status(in: data)))
            }
        }

        private func status(in data: Data) throws -> JournalStatus {
            guard let status = try? JSONDecoder().decode(JournalStatus.self, from: data) else {
                throw KeyCommand.notANode(target)
            }
            return status
        }

        static func text(_ status: JournalStatus) -> String {
            let rows: [[String]] = (status.readers ?? []).map {
                [$0.name.visible, String($0.waiting), JournalStatus.span($0.oldestAgeMs / 1_000)]
            }
            let table: [String] =
                rows.isEmpty
                ? ["The journal has no reader, so no line is freed."]
                : TextTable(rows: [["READER", "WAITING", "BEHIND"]] + rows).lines
            return (table + ["", status.forecast]).joined(separator: "\n")
        }
    }

    struct WhenFull: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "when-full", abstract: "Choose whether a full outbox refuses new calls, or drops lines.",
            discussion: """
                A new cluster refuses. With 'drop', calls go on and the export stays right, but readers that are behind \
                lose lines for good. It needs a token with the scope admin.
                """)

        @Argument(help: ArgumentHelp(valueName: "refuse|drop"))
        var choice: String

        @OptionGroup var target: Target

        func validate() throws {
            if JournalChange.WhenFull(rawValue: choice) == nil { throw ValidationError("write 'refuse' or 'drop'") }
        }

        func run() async throws {
            try await withExitCodes {
                _ = try await HTTPClient(target.http).get(
                    "PUT", "/v1/journal/settings", body: PrintableJSON.data(of: ["whenFull": choice]))
                print(
                    "A full outbox \(choice == "drop" ? "drops its oldest lines" : "refuses new calls under a journal")."
                )
            }
        }
    }
}
