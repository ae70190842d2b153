extension StudyTable {
    /// A smaller, more readable table.
    ///
    /// It has one line for each different value of `row`, and one column for each value of `column`. `cell` makes the
    /// text of a cell from the row with both values. If there is no such row, the cell is empty.
    package func pivot(
        _ row: String, by column: String, values: [String], where isWanted: ([String]) -> Bool = { _ in true },
        heading: (String) -> String = { $0 }, cell: ([String]) -> String
    ) -> String {
        let wanted = rows.filter(isWanted)
        let (rowPlace, columnPlace) = (place(of: row), place(of: column))
        var keys: [String] = []
        for line in wanted where !keys.contains(line[rowPlace]) { keys.append(line[rowPlace]) }
        var text = "| \(row) | " + values.map(heading).joined(separator: " | ") + " |\n"
        text += "| --- |" + String(repeating: " --: |", count: values.count) + "\n"
        for key in keys {
            let cells = values.map { value in
                wanted.first { $0[rowPlace] == key && $0[columnPlace] == value }.map(cell) ?? ""
            }
            text += "| \(key) | " + cells.joined(separator: " | ") + " |\n"
        }
        return text
    }

    /// A probability as a percentage with its interval.
    package func percent(_ row: [String], _ value: String, _ low: String, _ high: String) -> String {
        guard let value = number(row, value), let low = number(row, low), let high = number(row, high) else {
            return ""
        }
        return "\(fixed(value * 100, 1)) % [\(fixed(low * 100, 1)), \(fixed(high * 100, 1))]"
    }
}
