import MillraceLimiterCore

/// What the lines of one window say of its rows, by plan.
struct RowSums {
    private struct Row {
        var used: Int64 = 0
        /// The last line's dates and limit, with the sums of all changes; nil if a line has lacked them.
        var details: JournalLine.Row?
    }

    private var rows: [String: Row] = [:]
    private var lacksDetails: Bool = false

    mutating func add(_ figures: JournalLine.Figures, to plan: String) {
        var row: Row = rows[plan] ?? Row()
        var details: JournalLine.Row? = figures.row
        details?.overage += row.details?.overage ?? 0
        details?.fromCredits += row.details?.fromCredits ?? 0
        row.used += figures.tokens
        row.details = details
        rows[plan] = row
        lacksDetails = lacksDetails || details == nil
    }

    /// How a row of the export differs from its lines; nil if it does not.
    ///
    /// An open row shows a change of its rule at once, and the lines have that only with the key's next change. So if
    /// the rule `mayHaveChanged`, the row may have another limit, and the overage that follows from that. A row
    /// that the key had left is its last one again if the rule has lost the later plan.
    func difference(from shown: WindowUsage, mayHaveChanged: Bool) -> String? {
        let row: Row = rows[shown.plan ?? ""] ?? Row()
        guard row.used == shown.used else { return "has used \(shown.used), and its lines add up to \(row.used)" }
        guard let lines = row.details, !lacksDetails else { return nil }
        guard lines.fromCredits == shown.fromCredits else {
            return "has \(shown.fromCredits) from credits, and its lines add up to \(lines.fromCredits)"
        }
        let followsRule: Bool = mayHaveChanged && !shown.isFinal
        if followsRule, shown.limit != lines.limit {
            guard let new = shown.limit, let old = lines.limit else { return nil }
            let isExplained: Bool = (min(0, new - old)...max(0, new - old)).contains(lines.overage - shown.overage)
            return isExplained ? nil : "has \(shown.overage) overage under \(new), after \(lines.overage) under \(old)"
        }
        guard lines.overage == shown.overage else {
            return "has \(shown.overage) overage, and its lines add up to \(lines.overage)"
        }
        guard lines.limit == shown.limit else {
            return "has the limit \(shown.limit ?? -1), and its last line \(lines.limit ?? -1)"
        }
        let end: Int64 = lines.leftAt ?? lines.end
        return end == shown.end || followsRule ? nil : "ends at \(shown.end), and its last line says \(end)"
    }
}
