import MillraceTerminalOutput

/// Columns of text for a terminal. A cell may come from a node, so control characters are made visible.
struct TextTable {
    var rows: [[String]]

    /// The lines, indented, with each column as wide as its widest cell.
    var lines: [String] {
        let cells: [[String]] = rows.map { $0.map(\.visible) }
        let widths: [Int] = (cells.first ?? []).indices.map { column in cells.map { $0[column].count }.max() ?? 0 }
        return cells.map { row in
            let padded: [String] = zip(row.dropLast(), widths).map { $0 + String(repeating: " ", count: $1 - $0.count) }
            return "  " + (padded + row.suffix(1)).joined(separator: "  ")
        }
    }
}
