/// One result of a study, as rows of text. It is written to a CSV file and to the documents.
package struct StudyTable: Equatable, Sendable {
    /// The file's name without its extension.
    package let name: String
    package let columns: [String]
    package private(set) var rows: [[String]] = []

    package init(_ name: String, columns: [String]) {
        self.name = name
        self.columns = columns
    }

    package mutating func add(_ row: [String]) {
        precondition(row.count == columns.count, "\(name): \(row.count) cells for \(columns.count) columns")
        precondition(!row.contains { $0.contains(",") || $0.contains("\n") }, "\(name): a cell with a comma: \(row)")
        rows.append(row)
    }

    // MARK: Reading

    /// The rows that have these values in the named columns, in order.
    package func rows(where conditions: KeyValuePairs<String, String>) -> [[String]] {
        let wanted = conditions.map { (place(of: $0.key), $0.value) }
        return rows.filter { row in wanted.allSatisfy { row[$0.0] == $0.1 } }
    }

    package func place(of column: String) -> Int {
        guard let place = columns.firstIndex(of: column) else { preconditionFailure("\(name) has no column \(column)") }
        return place
    }

    package func cell(_ row: [String], _ column: String) -> String { row[place(of: column)] }
    package func number(_ row: [String], _ column: String) -> Double? { Double(row[place(of: column)]) }

    /// The distinct values of a column, in the order in which they first appear.
    package func values(of column: String) -> [String] {
        var seen: [String] = []
        for row in rows where !seen.contains(row[place(of: column)]) { seen.append(row[place(of: column)]) }
        return seen
    }

    // MARK: Files

    /// Comma-separated values, with a header row. No cell holds a comma, so nothing is quoted.
    package var csv: String {
        ([columns] + rows).map { $0.joined(separator: ",") + "\n" }.joined()
    }

    /// Reads the text of ``csv``; nil if the lines have different numbers of cells.
    package init?(_ name: String, csv: String) {
        let lines = csv.split(separator: "\n").map { line in
            line.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        }
        guard let first = lines.first, lines.allSatisfy({ $0.count == first.count }) else { return nil }
        self.init(name, columns: first)
        rows = Array(lines.dropFirst())
    }

    /// The table as Markdown; `only` names the columns to show, all if empty.
    package func markdown(only shown: [String] = []) -> String {
        let shown = shown.isEmpty ? columns : shown
        let places = shown.map { place(of: $0) }
        func line(_ cells: [String]) -> String { "| " + cells.joined(separator: " | ") + " |\n" }
        // Right-align numbers.
        let marks = places.map { place in
            let isNumeric = rows.allSatisfy { row in
                let cell = row[place]
                return cell.isEmpty || cell.first!.isNumber || (cell.first! == "-" && cell.count > 1)
            }
            return isNumeric ? "--:" : "---"
        }
        return line(shown) + line(marks) + rows.map { row in line(places.map { row[$0] }) }.joined()
    }
}

/// Puts tables into a document, between the lines `<!-- table: NAME -->` and `<!-- end -->`.
package enum DocumentTables {
    /// The document with each table between its markers. Tables without markers are left out.
    package static func fill(_ document: String, with tables: [(name: String, markdown: String)]) -> String {
        var lines: [Substring] = []
        var isInside = false
        for line in document.split(separator: "\n", omittingEmptySubsequences: false) {
            if let table = tables.first(where: { line == "<!-- table: \($0.name) -->" }) {
                lines.append(line)
                lines.append("")
                lines += table.markdown.split(separator: "\n")
                lines.append("")
                isInside = true
            } else if isInside {
                guard line == "<!-- end -->" else { continue }
                isInside = false
                lines.append(line)
            } else {
                lines.append(line)
            }
        }
        return lines.joined(separator: "\n")
    }
}
