/// A line of the table that `bench same-work` and `bench increx` print at their end.
struct ResultLine {
    /// The cells that name the load and the system.
    let labels: [String]
    let perSecond: Double
    private let median: Double
    private let p99: Double

    var hasLatencies: Bool { median > 0 && p99 >= median }

    static func all(in output: String) -> [ResultLine] {
        let rows: [Substring] = output.split(separator: "\n").filter { $0.hasPrefix("| ") }
        return rows.dropFirst().map { (row: Substring) -> ResultLine in
            let cells: [Substring] = row.split(separator: "|").map { $0.dropFirst().dropLast() }
            let figures: [Double] = cells.suffix(5).map { number($0) ?? Double.nan }
            let labels: [String] = cells.dropLast(5).map { String($0) }
            return ResultLine(labels: labels, perSecond: figures[0], median: figures[2], p99: figures[3])
        }
    }

    static func number(_ text: Substring) -> Double? { Double(String(text).filter { $0 != "," }) }
}
