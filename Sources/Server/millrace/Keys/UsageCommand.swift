import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport

/// `millrace usage`: the export for bills.
struct UsageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Export what each key has used of a rule's quotas, as CSV.",
        discussion: """
              millrace usage api --previous > usage.csv

            The columns are \(UsageRow.heading). 'used' includes 'fromCredits', and 'final' is true once no call can \
            change the row. A key that a spreadsheet would evaluate or change gets an apostrophe before it; --json \
            has none. It needs a token with the scope read or keys:RULE.
            """)

    @OptionGroup var list: ListOptions

    @Flag(help: "Export each key's last window, instead of its current one.")
    var previous: Bool = false

    func run() async throws {
        let query: String = "&window=\(previous ? "previous" : "current")&format=\(list.json ? "json" : "csv")"
        try await withExitCodes {
            try await list.print("usage", query: query) { $0 }
            let plans: [PlanList.Entry]? = try? await HTTPClient(list.target.http).plans(ofRule: list.rule)
            if plans?.allSatisfy(\.periods.isEmpty) == true {
                warn("rates and sliding quotas have no windows to export: give the rule a quota such as 1000/month")
            }
        }
    }
}
