import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer
import MillraceTerminalOutput

extension KeyCommand {
    /// `millrace key load`.
    struct Load: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the plans, terms and usage of many keys from a CSV file.",
            discussion: """
                The file has a key and a plan in each row, with commas, semicolons or tabs between them. It may have \
                more columns if its first row names them. An empty plan removes the key's stored one, and keys that \
                the file does not list stay as they are. The whole file is checked first. Without \
                --new-window, loading it twice does no harm. Storing a plan cancels the key's planned end, such as \
                that of a free trial, and the command names each end that it cancels.

                The columns startDay, timeZone, quota, used and credits take what 'millrace key set' takes. An empty \
                cell removes the term, but leaves the usage and the credits.

                  key,plan,startDay,used
                  user:42,pro,17,1234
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

        @Flag(help: "End each key's open windows now, and begin whole ones. Their usage stays in the export.")
        var newWindow: Bool = false

        @OptionGroup var id: ChangeID

        @Flag(help: "Only check the file, and print the warnings.")
        var dryRun: Bool = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                try RulesCommand.checkName(rule)
                let client = try HTTPClient(target.http)
                var (name, table): (String, KeyTable) = try read()
                if newWindow { table.beginNewWindows() }
                try await check(table, of: name, with: client)
                await warnOfEnds(in: table, of: name, with: client)
                if !dryRun { try await store(table, with: client) }
                await warnOfWindows(in: table, of: name, with: client)
                let summary: String = table.columns.terms.isEmpty ? summary(ofPlans: table) : summary(ofTerms: table)
                print(summary + (newWindow ? ", with new windows" : ""))
            }
        }

        private func summary(ofPlans table: KeyTable) -> String {
            let removed: Int = table.rows.count { $0.plan == nil }
            let stored: String =
                "\(rule): \(dryRun ? "would store" : "stored") the plans of "
                + KeyStatusText.count(table.rows.count - removed, "key")
            guard removed > 0 else { return stored }
            return stored + ", and \(dryRun ? "remove" : "removed") those of \(KeyStatusText.count(removed, "key"))"
        }

        private func summary(ofTerms table: KeyTable) -> String {
            let names: [String] = (table.columns.plan == nil ? [] : ["plan"]) + table.columns.terms.map(\.term.rawValue)
            return "\(rule): \(dryRun ? "would store" : "stored") \(names.joined(separator: ", ")) for "
                + KeyStatusText.count(table.rows.count, "key")
        }

        private func read() throws(StartFailure) -> (name: String, table: KeyTable) {
            let text: TextFile
            do { text = try TextFile(reading: file, maximumBytes: KeyTable.maximumBytes) } catch {
                throw StartFailure(.failed, "\(error)")
            }
            let table: KeyTable
            do { table = try KeyTable(text.text, keyColumn: keyColumn, planColumn: planColumn) } catch {
                throw StartFailure(.failed, "\(text.name):\(error.line): \(error.message)")
            }
            // An export that has failed leaves an empty file.
            guard !table.rows.isEmpty else { throw StartFailure(.failed, "\(text.name) has no keys") }
            if !table.columns.others.isEmpty {
                let names: [String] = table.columns.others.prefix(20).map { "'\($0.visible)'" }
                warn("these columns are skipped: \(names.joined(separator: ", "))")
            }
            if table.columns.lacksEnds {
                warn(
                    "this export has lost its column 'end': its usage counts in the current windows, however old it is")
            }
            table.columns.escapedKeys.print(file: text.name)
            table.columns.paidRows.print(file: text.name)
            table.repeatedRows.print(file: text.name)
            if let row = table.rowOfSums {
                warn("\(text.name):\(row.line): this looks like a row of sums, but counts as a key")
            }
            let odd: [KeyTable.Row] = table.rowsWithBlanks
            if let first = odd.first {
                warn(
                    "\(text.name):\(first.line): a blank inside the quotes is part of the key "
                        + "(\(KeyStatusText.count(odd.count, "such key")))")
            }
            let rounded: [KeyTable.Row] = table.rowsWithRoundedKeys
            if let first = rounded.first {
                warn(
                    "\(text.name):\(first.line): a spreadsheet seems to have rounded this key: format the column "
                        + "as text (\(KeyStatusText.count(rounded.count, "such key")))")
            }
            return (text.name, table)
        }

        /// Looks at a key under each plan, since a token for keys may not be allowed to read the rule.
        private func check(_ table: KeyTable, of name: String, with client: HTTPClient) async throws {
            _ = try await client.get("GET", KeyCommand.path(rule: rule, key: table.rows[0].key, plan: nil))
            for row in table.firstOfPlans {
                do { _ = try await client.get("GET", KeyCommand.path(rule: rule, key: row.key, plan: row.plan)) } catch
                {
                    let hint: String = row.line == 1 ? "\n  " + KeyTable.headingHint : ""
                    throw StartFailure(.failed, "\(name):\(row.line): \(error)\(hint)")
                }
            }
            guard !table.columns.terms.isEmpty || newWindow else { return }
            guard let list = try await client.planList(ofRule: rule) else {
                throw StartFailure(
                    .failed, "this node's release stores only plans: upgrade it, or omit the other columns")
            }
            var idle = RowWarning()
            for row in table.rows {
                if let fault = KeyTerm.fault(of: row.actions, under: list.plans, usageBy: list.usageBy) {
                    throw StartFailure(.failed, "\(name):\(row.line): \(fault)")
                }
                if KeyTerm.leaveCreditsIdle(row.actions, under: list.plans) {
                    idle.add(line: row.line, KeyWarnings.idleCredits)
                }
            }
            idle.print(file: name)
        }

        /// Names every planned end that the table cancels, since nothing else will remember it.
        private func warnOfEnds(in table: KeyTable, of name: String, with client: HTTPClient) async {
            guard table.columns.plan != nil else { return }
            var ends: [(line: Int, text: String)] = []
            do {
                guard let plans = try await client.planList(ofRule: rule), plans.plannedEnds != 0 else { return }
                try await client.look(at: table.rows, of: rule) { row, status in
                    guard let end = KeyWarnings.plannedEnd(of: status) else { return }
                    ends.append((row.line, "'\(KeyText.text(of: row.key).visible)' has a planned end: \(end)"))
                }
            } catch { return warn("storing a plan cancels a planned end, and the ends could not be read: \(error)") }
            guard !ends.isEmpty else { return }
            for end in ends.sorted(by: { $0.line < $1.line }) { warn("\(name):\(end.line): \(end.text)") }
            warn(
                "storing the plans \(dryRun ? "would cancel" : "cancels") \(KeyStatusText.count(ends.count, "end")): "
                    + (dryRun ? "take those rows out of the file, or " : "")
                    + "set each end again with 'millrace key set' and the options above")
        }

        /// A failure here must not make a stored table look as if it had not been stored.
        private func warnOfWindows(in table: KeyTable, of name: String, with client: HTTPClient) async {
            var check = WindowCheck(isStored: !dryRun)
            do { try await check.run(on: table, of: rule, with: client) } catch {
                warn("the ends of the keys' windows could not be checked: \(error)")
            }
            for warning in check.warnings { warning.print(file: name) }
        }

        private func store(_ table: KeyTable, with client: HTTPClient) async throws {
            let progress = CommandProgress("key load", total: table.rows.count)
            defer { progress.end() }
            let whole: String? = id.value(isNeeded: newWindow)
            for batch in table.batches {
                // An idempotency key belongs to a request's first key, so all batches can have the same.
                do {
                    _ = try await client.change("PUT", "/v1/rules/\(rule)/keys", body: KeyTable.json(batch), id: whole)
                } catch  where batch.startIndex > 0 {
                    let line: Int = table.rows[batch.startIndex].line
                    throw StartFailure(
                        .failed,
                        "\(error)\n  the rows before line \(line) are stored: load the file again"
                            + (whole.map { " with --id '\($0.visible)'" } ?? ""))
                }
                progress.advance(by: batch.count)
            }
        }
    }
}
