extension ServiceAnswer {
    /// The most loads and bills that are listed, so that the answer fits a screen.
    private static let maximumRows: Int = 8
    private static let maximumBills: Int = 3

    /// The table and the bills, for a terminal.
    package var text: String { (TextTable.lines(of: cells) + [""] + sentences).map(printable).joined(separator: "\n") }

    /// The loads that have suffered most. The kinds of harm take turns, so that the table has the worst load of each.
    private var listed: [Row] {
        let harms: [[Int64]] = rows.map(\.figures).map {
            [Int64($0.failed), Int64($0.overLimit), Int64($0.wronglyRefused), $0.longestWait]
        }
        var rest: [Int] = Array(rows.indices)
        var chosen: [Int] = []
        while chosen.count < ServiceAnswer.maximumRows, let first = rest.first {
            let kind: Int = chosen.count % harms[first].count
            // Of loads that are equal in this kind, the one with more of the others comes first.
            let worst: Int = rest.max {
                ([harms[$0][kind]] + harms[$0]).lexicographicallyPrecedes([harms[$1][kind]] + harms[$1])
            }!
            rest.removeAll { $0 == worst }
            chosen.append(worst)
        }
        return chosen.sorted().map { rows[$0] }
    }

    /// The table with its heading.
    var cells: [[String]] {
        let heading: [String] = [
            "load", "calls", "failed", "refused", "wrongly", "over limit", "median", "p99", "longest",
        ]
        return [heading]
            + (listed + (rows.count > 1 ? [Row(name: "all", figures: total)] : [])).map { row in
                let all: CallFigures = row.figures
                let counts: [Int] = [all.calls, all.failed, all.refused, all.wronglyRefused, all.overLimit]
                return [Markup.short(row.name, 40)] + counts.map { Figures.grouped(Int64($0)) }
                    + [all.medianWait, all.p99Wait, all.longestWait].map(Figures.roughSpan)
            }
    }

    /// What follows the table.
    var sentences: [String] {
        var lines: [String] = remarks
        if rows.count > ServiceAnswer.maximumRows {
            lines.append(
                "These \(ServiceAnswer.maximumRows) of \(rows.count) loads have suffered most. --json has all.")
        }
        if let unasked = rows.first(where: { $0.figures.calls == 0 }) {
            lines.append("\(unasked.name) has made no calls: give it more seconds, or sweep over seeds.")
        }
        let ordered: [BillCheck] = bills.filter { !$0.isExact } + bills.filter(\.isExact)
        lines += ordered.prefix(ServiceAnswer.maximumBills).map(\.sentence)
        let others: ArraySlice<BillCheck> = ordered.dropFirst(ServiceAnswer.maximumBills)
        if !others.isEmpty {
            lines.append(
                "Of \(Figures.count(others.count, "other bill")), \(others.count(where: \.isExact)) equal the calls.")
        }
        return bills.isEmpty ? lines + ["No load has a bill to compare."] : lines
    }

    /// Whether the expectations hold, in a line for each that does not. It is empty without expectations.
    package var verdict: [String] {
        guard misses.isEmpty else { return misses.map { "Not as expected: \($0)." } }
        return expectations.isEmpty ? [] : ["All is as expected."]
    }

    /// The whole answer as one JSON object.
    package var json: String {
        let loads: [String] = rows.map { "{\"name\":\(TraceLine.quoted($0.name)),\($0.figures.members)}" }
        let bills: [String] = bills.map { bill in
            let wrong: String = bill.billed == nil ? "null" : "\(bill.wronglyBilled)"
            return "{\"rule\":\(TraceLine.quoted(bill.rule)),\"admitted\":\(bill.admitted),"
                + "\"billed\":\(bill.billed?.description ?? "null"),\"wronglyBilled\":\(wrong)}"
        }
        return "{\"all\":{\(total.members)},\"loads\":[\(loads.joined(separator: ","))],"
            + "\"bills\":[\(bills.joined(separator: ","))],"
            + "\"misses\":[\(misses.map(TraceLine.quoted).joined(separator: ","))]}\n"
    }
}

extension CallFigures {
    fileprivate var members: String {
        "\"calls\":\(calls),\"failed\":\(failed),\"refused\":\(refused),\"wronglyRefused\":\(wronglyRefused),"
            + "\"overLimit\":\(overLimit),\"medianWaitMs\":\(Figures.ms(medianWait)),"
            + "\"p99WaitMs\":\(Figures.ms(p99Wait)),\"longestWaitMs\":\(Figures.ms(longestWait))"
    }
}
