import ArgumentParser
import MillraceCommandLineSupport
import MillraceServer

/// `millrace close-restore`: lets exports work again after a restore.
struct CloseRestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "close-restore", abstract: "Let exports work again after a restore.",
        discussion: """
            A restored cluster lacks the calls since its backup, so exports that may overlap that time fail. Run this \
            once you have put those calls back from your own records, or have given them up. 'millrace-archive replay' \
            does it for the rules that it repairs. It needs a token with the scope admin.
            """)

    @Argument(help: "Only this rule. Without it, all rules.")
    var rule: String?

    @OptionGroup var target: Target

    func run() async throws {
        try await withExitCodes {
            if let rule { try RulesCommand.checkName(rule) }
            _ = try await HTTPClient(target.http).get("POST", "/v1/restore/close" + (rule.map { "?rule=" + $0 } ?? ""))
            say("closed: the exports of \(rule.map { "rule '\($0)'" } ?? "all rules") count as complete")
        }
    }
}
