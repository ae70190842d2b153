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
                  key,plan,startDay,used,until,then
                  user:42,pro,17,1234,,
                  user:43,trial,,,2027-02-01 09:30:00+00,free

                The file is UTF-8, of up to 512 MiB, with commas, semicolons or tabs between the cells. Spaces around \
                a cell count only inside quotes. Keys that it does not list stay as they are. Without headings, a row \
                has a key and a plan. With headings, these columns are read in any order, and others are skipped:

                  key            the key; of two columns, the one that is not 'plan'
                  plan           'Pro' means 'pro'; empty removes the stored plan
                  startDay, startMonth, timeZone, quota, cap
                                 as for 'millrace key set'; empty removes the term
                  used, credits  replace what the key has; empty changes nothing
                  until          when the plan ends; empty or 'infinity' for never
                  then           the plan that follows; empty for none
                  thenNewWindow  false, f, no or 0 lets the window go on at that end

                'until' takes what --until takes, and times as databases and spreadsheets write them. A date begins \
                in the key's time zone, and a time of day without a zone counts as UTC. A date such as 2/1/2027 needs \
                --date-order. If the end has passed, the key gets the plan in 'then', or none. Storing a plan \
                without 'until' cancels the key's planned end, which makes a free trial last for ever, so the \
                command names each end that it cancels. A key's own quota ends with its stored plan, so a file that \
                gives such a key another plan needs the column 'quota'.

                The whole file is checked first, and a mistake is reported with its line. Repeated rows are not added \
                up. Load 'used' and 'credits' before the keys' requests begin. An open window keeps its end despite \
                a new startDay or timeZone, and the command warns of that. It sends up to 1,000 changes at a time. \
                If it fails on the way, load the file again, with the --id that it prints, if any. Loading a file \
                twice does no harm, except with --new-window, or with a duration or windowEnd in 'until'.

                An export of 'millrace usage' can be loaded until its windows end, also after a spreadsheet has saved \
                it. A file counts as an export if it has the column 'per' or 'fromCredits', or three of 'start', \
                'end', 'limit' and 'final'. The apostrophe before a key such as 007 is removed. If a window has rows \
                of several plans, each is restored, and the key gets the plan of the row that ends last. Each row \
                keeps its 'fromCredits', and its 'overage' unless a larger quota now pays for that. Before you bill \
                from the loaded rule, check these:

                - If you have changed 'used', empty 'overage' too. It then follows from the quota.
                - An export has no planned ends, own quotas, balances of credits, caps, start days or time zones: add \
                those columns. Give grants again.
                - Overage that a higher quota has paid for does not come back if you lower the loaded key's quota.
                - The plans are stored. If your requests name them, load the keys once more, with an empty 'plan'.
                - A window may end at another time than in the export. --dry-run warns of that.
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

        @Option(
            help: ArgumentHelp("The heading of the column with the ends; by default 'until'.", valueName: "heading"))
        var untilColumn: String?

        @Option(help: ArgumentHelp("How to read a date such as 2/1/2027 in the column 'until'.", valueName: "order"))
        var dateOrder: EndColumns.DateOrder?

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
                try await checkSpelling(in: table, of: name, with: client)
                let now: Date = try await clusterTime(asking: client, about: table.rows[0].key)
                try await check(table, of: name, with: client)
                table.passEnds(by: now).print(file: name)
                try await checkOwnQuotas(in: table, of: name, with: client)
                await warnOfEnds(in: table, of: name, with: client)
                if !dryRun {
                    let whole: String? = id.value(isNeeded: newWindow || table.hasRelativeEnds)
                    var upload = KeyUpload(client: client, rule: rule, id: whole, start: now)
                    try await upload.store(table)
                    upload.passedEnds.print(file: name)
                }
                await warnOfWindows(in: table, of: name, with: client)
                let summary: String = table.columns.hasOnlyPlans ? summary(ofPlans: table) : summary(ofTerms: table)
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
            let names: [String] =
                (table.columns.plan == nil ? [] : ["plan"]) + table.columns.terms.map(\.term.rawValue)
                + (table.columns.ends == nil ? [] : ["until"])
            return "\(rule): \(dryRun ? "would store" : "stored") \(names.joined(separator: ", ")) for "
                + KeyStatusText.count(table.rows.count, "key")
        }

        private func read() throws(StartFailure) -> (name: String, table: KeyTable) {
            let text: TextFile
            do { text = try TextFile(reading: file, maximumBytes: KeyTable.maximumBytes) } catch {
                throw StartFailure(.failed, "\(error)")
            }
            let table: KeyTable
            do {
                table = try KeyTable(
                    text.text, keyColumn: keyColumn, planColumn: planColumn, untilColumn: untilColumn, dates: dateOrder)
            } catch {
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
            if table.columns.isExport, table.columns.ends == nil, table.rows.contains(where: { $0.plan != nil }) {
                warn(
                    "an export has no planned ends, so its plans are stored for good: if one is to end, add the columns "
                        + "'until' and 'then' from 'millrace key list --json'")
            }
            table.columns.escapedKeys.print(file: text.name)
            table.columns.ends?.timesWithoutZone.print(file: text.name)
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

        private func clusterTime(asking client: HTTPClient, about key: [UInt8]) async throws -> Date {
            let status: Data = try await client.state(of: key, inRule: rule, plan: nil)
            return (try? JSONDecoder().decode(KeyStatus.self, from: status)).flatMap(KeyStatusText.clusterTime)
                ?? Date()
        }

        /// Lets the node refuse a misspelt secret key before anything is stored. Only the node knows where the rule's
        /// keys come from, so it gets the first row that each kind of source would refuse.
        private func checkSpelling(in table: KeyTable, of name: String, with client: HTTPClient) async throws {
            let sources: [KeySource] = [.address, .header("X-Api-Key"), .header("Authorization")]
            let doubtful: [KeyTable.Row] = sources.compactMap { source in
                table.rows.first { KeySpelling.fault(of: $0.key, from: source) != nil }
            }
            for row in doubtful.sorted(by: { $0.line < $1.line }) {
                let path: String = KeyCommand.path(rule: rule, plan: nil)
                let answer: HTTPClient.Answer = try await client.about(row.key).send("GET", path, body: nil)
                if answer.status == 422 {
                    throw StartFailure(.failed, "\(name):\(row.line): \(client.failure(answer))")
                }
            }
        }

        /// Looks at a key under each plan, since a token for keys may not be allowed to read the rule.
        private func check(_ table: KeyTable, of name: String, with client: HTTPClient) async throws {
            for row in table.firstOfPlans {
                do { _ = try await client.state(of: row.key, inRule: rule, plan: row.plan) } catch {
                    let hint: String = row.line == 1 ? "\n  " + KeyTable.headingHint : ""
                    throw StartFailure(.failed, "\(name):\(row.line): \(error)\(hint)")
                }
            }
            guard !table.columns.hasOnlyPlans || newWindow else { return }
            guard let list = try await client.planList(ofRule: rule) else {
                throw StartFailure(.failed, "the rule '\(rule)' has just been deleted")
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

        /// Throws if a key would lose its own quota with its plan, as when a plan is renamed.
        private func checkOwnQuotas(in table: KeyTable, of name: String, with client: HTTPClient) async throws {
            guard !table.columns.terms.contains(where: { $0.term == .quota }),
                table.columns.plan != nil || table.columns.ends != nil,
                let plans = try await client.plans(ofRule: rule),
                plans.contains(where: { !$0.periods.isEmpty || !$0.slidingPeriods.isEmpty })
            else { return }
            var dropped = RowWarning()
            try await client.look(at: table.rows, of: rule) { row, status in
                guard row.dropsOwnQuota(of: status), let quota = status.quota?.joined(separator: ",") else { return }
                dropped.add(
                    line: row.line,
                    "'\(KeyText.text(of: row.key).visible)' would lose its own quota of \(quota.visible) with its plan")
            }
            guard let first = dropped.first else { return }
            let rows: String = KeyStatusText.count(dropped.count, "such row")
            throw StartFailure(
                .failed,
                "\(name):\(first.line): \(first.message) (\(rows))\n  nothing was stored: add the column 'quota', with "
                    + "each own quota that is to stay. 'millrace key list --json' has them")
        }

        /// Names every planned end that the table cancels, since nothing else will remember it.
        private func warnOfEnds(in table: KeyTable, of name: String, with client: HTTPClient) async {
            let lasting: [KeyTable.Row] = table.rows.filter { $0.end == nil }
            guard table.columns.plan != nil || table.columns.ends != nil, !lasting.isEmpty else { return }
            var ends: [(line: Int, text: String)] = []
            do {
                guard let plans = try await client.planList(ofRule: rule), plans.plannedEnds != 0 else { return }
                try await client.look(at: lasting, of: rule) { row, status in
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
    }
}
