import ArgumentParser
import CommandLineSupport
import Foundation
import MillraceServer
import RuleFiles
import TerminalOutput

extension KeyCommand {
    /// `millrace key load`.
    struct Load: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the plans of many keys from a CSV file.",
            discussion: """
                The file has a key and a plan in each row, with commas, semicolons or tabs between them. It may have \
                more columns if its first row names them. An empty plan removes the key's stored one, and keys that \
                the file does not list stay as they are. The whole file is checked first. Loading it twice does no harm.

                  key,plan
                  user:42,pro
                """)

        @Argument(help: "The rule's name.")
        var rule: String

        @Argument(help: "The file, in UTF-8, or - for the standard input.", completion: .file())
        var file: String

        @Option(help: ArgumentHelp("The heading of the column with the keys; by default 'key'.", valueName: "heading"))
        var keyColumn: String?

        @Option(
            help: ArgumentHelp("The heading of the column with the plans; by default 'plan'.", valueName: "heading"))
        var planColumn: String?

        @Flag(help: "Only check the file.")
        var dryRun: Bool = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                try RulesCommand.checkName(rule)
                let client = try HTTPClient(target.http)
                let (name, table) = try read()
                try await check(table, of: name, with: client)
                if !dryRun { try await store(table, with: client) }
                let removed: Int = table.rows.count { $0.plan == nil }
                print(
                    "\(rule): \(dryRun ? "would store" : "stored") the plans of "
                        + KeyStatusText.count(table.rows.count - removed, "key")
                        + (removed == 0
                            ? ""
                            : ", and \(dryRun ? "remove" : "removed") those of \(KeyStatusText.count(removed, "key"))"))
            }
        }

        private func read() throws(StartFailure) -> (name: String, table: PlanTable) {
            let text: TextFile
            do { text = try TextFile(reading: file, maximumBytes: PlanTable.maximumBytes) } catch {
                throw StartFailure(.failed, "\(error)")
            }
            let table: PlanTable
            do { table = try PlanTable(text.text, keyColumn: keyColumn, planColumn: planColumn) } catch {
                throw StartFailure(.failed, "\(text.name):\(error.line): \(error.message)")
            }
            // An export that has failed leaves an empty file.
            guard !table.rows.isEmpty else { throw StartFailure(.failed, "\(text.name) has no keys") }
            let odd: [PlanTable.Row] = table.rowsWithBlanks
            if let first = odd.first {
                warn(
                    "\(text.name):\(first.line): a blank inside the quotes is part of the key "
                        + "(\(KeyStatusText.count(odd.count, "such key")))")
            }
            return (text.name, table)
        }

        /// Looks at a key under each plan, since a token for keys may not be allowed to read the rule.
        private func check(_ table: PlanTable, of name: String, with client: HTTPClient) async throws {
            _ = try await client.get("GET", KeyCommand.path(rule: rule, key: table.rows[0].key, plan: nil))
            for row in table.firstOfPlans {
                do { _ = try await client.get("GET", KeyCommand.path(rule: rule, key: row.key, plan: row.plan)) } catch
                {
                    let hint: String = row.line == 1 ? "\n  " + PlanTable.headingHint : ""
                    throw StartFailure(.failed, "\(name):\(row.line): \(error)\(hint)")
                }
            }
        }

        private func store(_ table: PlanTable, with client: HTTPClient) async throws {
            let progress = CommandProgress("key load", total: table.rows.count)
            defer { progress.end() }
            for batch in table.batches {
                do {
                    _ = try await client.get("PUT", "/v1/rules/\(rule)/keys", body: Data(PlanTable.json(batch).utf8))
                } catch  where batch.startIndex > 0 {
                    let line: Int = table.rows[batch.startIndex].line
                    throw StartFailure(
                        .failed, "\(error)\n  the rows before line \(line) are stored: load the file again")
                }
                progress.advance(by: batch.count)
            }
        }
    }
}
