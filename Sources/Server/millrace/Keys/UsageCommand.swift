import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceRuleFiles
import MillraceTerminalOutput

/// `millrace usage`: the export for bills.
struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Export what each key has used of a rule's quotas, as CSV.",
        discussion: """
              millrace usage api --per month --previous > usage.csv

            The columns are \(UsageRow.heading). 'used' includes 'fromCredits', and 'final' is true once no call can \
            change the row. A key that a spreadsheet would evaluate or change gets an apostrophe before it; --json \
            has none. It needs a token with the scope read or keys:RULE.
            """)

    @OptionGroup var list: ListOptions

    @Flag(help: "Export each key's last window, instead of its current one.")
    var previous: Bool = false

    @Option(help: ArgumentHelp("Only the rows of this period, such as month or 15m.", valueName: "period"))
    var per: String?

    @Flag(help: "Begin with a byte order mark, which tells Excel that the file is UTF-8.")
    var bom: Bool = false

    func validate() throws {
        if bom, list.json { throw ValidationError("JSON has no byte order mark: omit --bom or --json") }
        guard let per else { return }
        do { _ = try TermsText.period(per) } catch { throw ValidationError("--per: " + error.message.visible) }
    }

    func run() async throws {
        var query: String = "&window=\(previous ? "previous" : "current")&format=\(list.json ? "json" : "csv")"
        if let per { query += "&per=" + KeyCommand.encoded(per.utf8) }
        try await withExitCodes {
            var mark: Data? = bom ? Data([0xEF, 0xBB, 0xBF]) : nil
            try await list.print("usage", query: query) { (mark.take() ?? Data()) + $0 }
            guard per == nil, let plans = try? await HTTPClient(list.target.http).plans(ofRule: list.rule),
                let warning = UsageCommand.warning(forAllPeriodsOf: plans)
            else { return }
            warn(warning)
        }
    }

    /// Why an export without `--per` is not fit for a bill; nil if the rule has just one period.
    static func warning(forAllPeriodsOf plans: [PlanList.Entry]) -> String? {
        let periods: [String] = Set(plans.flatMap(\.periods)).sorted()
        switch periods.count {
        case 0: return "rates and sliding quotas have no windows to export: give the rule a quota such as 1000/month"
        case 1: return nil
        default:
            return "a call counts in a row of each period, so a bill must use only one: add "
                + periods.map { "--per " + $0.visible }.joined(separator: " or ")
        }
    }
}
