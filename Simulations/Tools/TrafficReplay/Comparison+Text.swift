import MillraceRunReports
import MillraceTerminalOutput

extension Comparison {
    /// The maximum number of keys in the text. The page has more.
    static let maximumKeysInText = 15

    /// The comparison for a terminal of 80 columns.
    package var text: String {
        var lines = [recording.summary.visible]
        lines.append("before: \(before.name.visible)")
        lines.append("after:  \(after.name.visible)")
        lines += ["", Comparison.head("rule"), Comparison.line("all", all)]
        if rules.count > 1 { lines += rules.map { Comparison.line("  \($0.name)", $0.tallies) } }
        lines.append("")
        if keys.isEmpty {
            lines.append("Nothing changes for any key.")
        } else {
            lines.append(Comparison.head("key"))
            lines += keys.prefix(Comparison.maximumKeysInText).map {
                Comparison.line("\($0.name.visible) (\($0.rule.filter { !"()".contains($0) }))", $0.tallies)
            }
            let others = changedKeys - min(keys.count, Comparison.maximumKeysInText)
            if others > 0 { lines.append("… and \(Figures.count(others, "other key")) with smaller changes") }
        }
        return (lines + [""] + remarks).joined(separator: "\n")
    }

    private static let width = 30

    private static func head(_ what: String) -> String {
        "".fitted(to: width + 10) + "refused".fitted(to: 20, right: true) + "no answer".fitted(to: 20, right: true)
            + "\n"
            + what.fitted(to: width)
            + ["requests", "before", "after", "before", "after"].map { $0.fitted(to: 10, right: true) }.joined()
    }

    private static func line(_ name: String, _ tallies: Tallies) -> String {
        let (before, after) = (tallies.before, tallies.after)
        let numbers = [tallies.requests, before.refused, after.refused, before.unanswered, after.unanswered]
        return name.fitted(to: width)
            + numbers.map { Figures.grouped(Int64($0)).fitted(to: 10, right: true) }.joined()
    }
}
