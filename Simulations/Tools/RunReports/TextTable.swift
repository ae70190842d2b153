/// Tables for a terminal.
enum TextTable {
    /// The first column is aligned to the left, and the others to the right.
    static func lines(of cells: [[String]]) -> [String] {
        let widths: [Int] = cells[0].indices.map { column in cells.map { $0[column].count }.max() ?? 0 }
        return cells.map { line in
            line.indices.map { column in
                let space = String(repeating: " ", count: widths[column] - line[column].count)
                return column == 0 ? line[column] + space : space + line[column]
            }.joined(separator: "  ")
        }
    }
}
