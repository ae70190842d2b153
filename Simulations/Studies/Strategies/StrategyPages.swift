package import MillraceStudyTools

/// The plots and shorter tables that the document on coordination shows.
package struct StrategyPages {
    private static let fleet = StrategyStudy.Size.full.fleet

    private let growth: StudyTable
    private let spreads: StudyTable
    private let links: StudyTable
    private let faults: StudyTable
    private let periods: StudyTable

    /// Nil if one of ``StrategyStudy/names`` is missing.
    package init?(_ tables: [StudyTable]) {
        let found = StrategyStudy.names.compactMap { name in tables.first { $0.name == name } }
        guard found.count == StrategyStudy.names.count else { return nil }
        (growth, spreads, links) = (found[0], found[1], found[2])
        (faults, periods) = (found[3], found[4])
    }

    private var strategies: [String] { growth.values(of: "strategy") }

    // MARK: Tables

    /// Keyed by the names in the document's markers.
    package var excerpts: [(name: String, markdown: String)] {
        [("one-table", oneTable)]
    }

    private func cell(_ table: StudyTable, _ conditions: KeyValuePairs<String, String>, _ column: String) -> Double {
        guard let row = table.rows(where: conditions).first, let number = table.number(row, column) else {
            preconditionFailure("\(table.name) has no \(column) for \(conditions)")
        }
        return number
    }

    /// The summary table.
    private var oneTable: String {
        // Ten machines, as in the tables that do not vary the fleet size.
        let ten = growth.values(of: "machines").last { Int($0)! <= StrategyPages.fleet }!
        let largest = growth.values(of: "machines").last!
        let (dies, split) = (FleetTrouble.loss.rawValue, FleetTrouble.partition.rawValue)
        let loss = links.values(of: "loss %").last { Int($0)! <= 5 }!
        var text =
            "| | messages a request, \(ten) machines | \(largest) machines | too much: all well | "
            + "UDP, \(loss) % lost | partition | used: even load | all on one machine | "
            + "answer after, ms: mean (p99) | unanswered: machine dies | partition |\n"
        text += "| --- |" + String(repeating: " --: |", count: 10) + "\n"
        for name in strategies {
            func percent(_ value: Double) -> String { "\(fixed(value, value < 10 ? 1 : 0)) %" }
            func fault(_ fault: String, _ column: String) -> Double {
                cell(faults, ["strategy": name, "fault": fault], column)
            }
            let cells = [
                fixed(cell(growth, ["strategy": name, "machines": ten], "messages per request"), 1),
                fixed(cell(growth, ["strategy": name, "machines": largest], "messages per request"), 1),
                percent(cell(growth, ["strategy": name, "machines": ten], "excess %")),
                percent(cell(links, ["strategy": name, "links": "UDP", "loss %": loss], "excess %")),
                percent(fault(split, "excess %")),
                percent(cell(spreads, ["strategy": name, "load": Spread.even.rawValue, "demand %": "200"], "used %")),
                percent(cell(spreads, ["strategy": name, "load": Spread.one.rawValue, "demand %": "90"], "used %")),
                fixed(cell(growth, ["strategy": name, "machines": ten], "ms mean"), 1)
                    + " (\(fixed(cell(growth, ["strategy": name, "machines": ten], "ms p99"), 1)))",
                percent(fault(dies, "unanswered %")), percent(fault(split, "unanswered %")),
            ]
            text += "| **\(name)** | " + cells.joined(separator: " | ") + " |\n"
        }
        return text
    }

    // MARK: Plots

    /// By file name, without the extension.
    package var plots: [(name: String, chart: Chart)] {
        [
            ("strategy-messages", growthPlot("messages per s", "Messages of the whole fleet", "messages per second")),
            ("strategy-bytes", growthPlot("bytes per s", "Bytes of the whole fleet", "bytes per second")),
            ("strategy-excess", excessPlot), ("strategy-loss-excess", lossPlot), ("gossip-period", periodPlot),
        ]
    }

    private func growthPlot(_ column: String, _ title: String, _ unit: String) -> Chart {
        Chart(
            title, x: .init("machines, n", isLogarithmic: true), y: .init(unit, isLogarithmic: true),
            // A strategy without messages cannot be shown on a logarithmic axis.
            series: strategies.filter { $0 != Strategy.localShare.rawValue }.map { name in
                .init(
                    name,
                    growth.rows(where: ["strategy": name]).map {
                        Chart.Point(growth.number($0, "machines")!, growth.number($0, column)!)
                    })
            })
    }

    private var excessPlot: Chart {
        Chart(
            "Admitted too much in the worst window, all well", x: .init("machines, n", isLogarithmic: true),
            y: .init("% of the burst", low: 0),
            series: strategies.map { name in
                .init(
                    name,
                    growth.rows(where: ["strategy": name]).map {
                        Chart.Point(
                            growth.number($0, "machines")!, growth.number($0, "excess %")!,
                            low: growth.number($0, "excess low"), high: growth.number($0, "excess high"))
                    })
            })
    }

    private var lossPlot: Chart {
        Chart(
            "Admitted too much over UDP-like links, \(StrategyPages.fleet) machines", x: .init("messages lost, %"),
            y: .init("% of the burst", low: 0),
            series: strategies.map { name in
                .init(
                    name,
                    links.rows(where: ["strategy": name, "links": "UDP"]).map {
                        Chart.Point(
                            links.number($0, "loss %")!, links.number($0, "excess %")!,
                            low: links.number($0, "excess low"), high: links.number($0, "excess high"))
                    })
            })
    }

    private var periodPlot: Chart {
        Chart(
            "Gossip: what a longer period costs, \(StrategyPages.fleet) machines",
            x: .init("period, ms", isLogarithmic: true), y: .init("admitted too much, % of the burst", low: 0),
            series: [
                .init(
                    "gossip",
                    periods.rows.map {
                        Chart.Point(
                            periods.number($0, "period ms")!, periods.number($0, "excess %")!,
                            low: periods.number($0, "excess low"), high: periods.number($0, "excess high"))
                    })
            ])
    }
}
