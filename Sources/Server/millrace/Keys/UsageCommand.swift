import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// `millrace usage`: the export for bills.
struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Export what each key has used of a rule's quotas, as CSV.",
        discussion: """
              millrace usage api --per month --previous > usage.csv
              millrace usage api --per month --since 2027-01-01

            A window has one row for each plan that has counted in it. The columns are \
            \(UsageRow.heading.replacing(",", with: ", ")). 'used' includes 'fromCredits' and 'overage', and 'final' \
            is true once no call can change the row. A key that a spreadsheet would run as a formula gets an \
            apostrophe before it; --json has none.

            A call counts in a row of each period, so a rule with several periods needs --per. If the export cannot be \
            complete, the command fails and prints no rows. It needs a token with the scope read or keys:RULE.
            """)

    @OptionGroup var list: ListOptions

    @Flag(help: "Export the windows that have ended in the last period, instead of the current ones.")
    var previous: Bool = false

    @Option(
        help: ArgumentHelp(
            "Export all windows that end after this date or time, such as 2027-01-01.", valueName: "time"))
    var since: String?

    @Option(help: "Only this key. Without --since, export all its windows that are kept.")
    var key: String?

    @Option(help: ArgumentHelp("Only the rows of this period, such as month or 15m, or of all.", valueName: "period"))
    var per: String?

    @Flag(help: "Print what is there, with a warning, even if windows or keys are missing.")
    var partial: Bool = false

    @Flag(help: "For Excel: begin with a byte order mark, and put an apostrophe before keys such as 007.")
    var bom: Bool = false

    func validate() throws {
        if bom, list.json { throw ValidationError("JSON has no byte order mark: omit --bom or --json") }
        if previous, since != nil { throw ValidationError("write either --previous or --since") }
        if key != nil, previous || list.blocked || list.plan != nil || list.prefix != nil {
            throw ValidationError("--key cannot be combined with --previous, --plan, --blocked or --prefix")
        }
        do { if let per, per != "all" { _ = try TermsText.period(per) } } catch {
            throw ValidationError("--per: " + error.message.visible)
        }
        do { if let since { _ = try TermsText.time(since) } } catch {
            throw ValidationError("--since: " + error.message.visible)
        }
    }

    func run() async throws {
        var query: String =
            "&format=\(list.json ? "json" : bom ? "spreadsheet" : "csv")" + (previous ? "&window=previous" : "")
        if let per { query += "&per=" + KeyCommand.encoded(per.utf8) }
        if let since { query += "&since=" + KeyCommand.encoded(since.utf8) }
        if partial { query += "&partial=true" }
        try await withExitCodes {
            var mark: Data? = bom ? Data([0xEF, 0xBB, 0xBF]) : nil
            func marked(_ page: Data) -> Data { (mark.take() ?? Data()) + page }
            if let key {
                try await printUsage(of: key, query: String(query.dropFirst()), text: marked)
            } else {
                try await list.print("usage", query: query, isAllOrNothing: !partial, text: marked)
            }
            guard per == nil, let plans = try? await HTTPClient(list.target.http).planList(ofRule: list.rule),
                plans.usageBy == nil, plans.plans.allSatisfy(\.periods.isEmpty)
            else { return }
            warn("rates and sliding quotas have no windows to export: give the rule a quota such as 1000/month")
        }
    }

    private func printUsage(of key: String, query: String, text: (Data) -> Data) async throws {
        try RulesCommand.checkName(list.rule)
        let path: String = KeyCommand.path(rule: list.rule, "/usage", plan: nil) + "&" + query
        let answer: HTTPClient.Answer = try await HTTPClient(list.target.http).about(KeyText.key(of: key)).page(path)
        try writeOutput(list.json ? answer.body + [0x0A] : text(answer.body))
        var gaps = ListGaps()
        gaps.add(answer.headers)
        (since != nil ? gaps.warnings : [gaps.restoreWarning].compactMap(\.self)).forEach(warn)
    }
}
