package import MillraceStudyTools

/// The plots and shorter tables that the document on elections shows.
package struct ElectionPages {
    private let rings: StudyTable
    private let groups: StudyTable
    private let losses: StudyTable
    private let faults: StudyTable
    private let nominations: StudyTable

    /// Nil if one of ``ElectionStudy/names`` is missing.
    package init?(_ tables: [StudyTable]) {
        let found = ElectionStudy.names.compactMap { name in tables.first { $0.name == name } }
        guard found.count == ElectionStudy.names.count else { return nil }
        (rings, groups, losses, faults, nominations) = (found[0], found[1], found[2], found[3], found[4])
    }

    // MARK: Tables

    /// Keyed by the names in the document's markers.
    package var excerpts: [(name: String, markdown: String)] {
        [("faults-without-leader", faultPivot("none at the end"))]
    }

    private func faultPivot(_ column: String) -> String {
        let (low, high) = ElectionPages.ends(of: column)
        return faults.pivot(
            "fault", by: "algorithm", values: faults.values(of: "algorithm"),
            cell: { faults.percent($0, column, low, high) })
    }

    private static func ends(of column: String) -> (low: String, high: String) {
        switch column {
        case "never": ("never low", "never high")
        case "none at the end": ("none low", "none high")
        case "two at once": ("two low", "two high")
        default: preconditionFailure("no interval for \(column)")
        }
    }

    // MARK: Plots

    /// By file name, without the extension.
    package var plots: [(name: String, chart: Chart)] {
        [
            ("ring-messages", ringPlot), ("ring-orders", orderPlot),
            ("same-network-messages", groupPlot(isTime: false)),
            ("same-network-time", groupPlot(isTime: true)),
            ("loss-without-leader", lossPlot("never", "no leader within 3 s")),
            ("loss-two-leaders", lossPlot("two at once", "two leaders at the same time")),
            ("nomination", nominationPlot),
        ]
    }

    private func line(_ algorithm: Algorithm, _ order: Order, _ name: String) -> Chart.Series {
        let rows = rings.rows(where: ["algorithm": algorithm.rawValue, "ring": order.rawValue])
        return .init(
            name,
            rows.map {
                Chart.Point(
                    rings.number($0, "n")!, rings.number($0, "messages")!, low: rings.number($0, "low"),
                    high: rings.number($0, "high"))
            })
    }

    private func calculated(_ name: String, _ value: (Int) -> Double) -> Chart.Series {
        .init(
            name, rings.values(of: "n").map { Int($0)! }.map { Chart.Point(Double($0), value($0)) }, isReference: true)
    }

    private var ringPlot: Chart {
        Chart(
            "Messages of an election, rings in random order",
            x: .init("members of the ring, n", isLogarithmic: true), y: .init("messages", isLogarithmic: true),
            series: [
                line(.lcr, .random, "LCR"), calculated("n H(n) + n") { Calculated.lcr($0, .random) },
                line(.hirschbergSinclair, .random, "Hirschberg-Sinclair"),
                calculated("its bound", Calculated.hirschbergSinclairBound),
                line(.toldOwnIsSmaller, .random, "as told: own is smaller"),
                line(.toldGreaterPasses, .random, "as told: greater passes"),
            ])
    }

    private var orderPlot: Chart {
        Chart(
            "LCR: the order of the UIDs decides", x: .init("members of the ring, n", isLogarithmic: true),
            y: .init("messages", isLogarithmic: true),
            series: [
                line(.lcr, .descending, "descending"), calculated("n(n+1)/2 + n") { Calculated.lcr($0, .descending) },
                line(.lcr, .random, "random"), calculated("n H(n) + n") { Calculated.lcr($0, .random) },
                line(.lcr, .ascending, "ascending"), calculated("2n - 1 + n") { Calculated.lcr($0, .ascending) },
            ])
    }

    private func groupPlot(isTime: Bool) -> Chart {
        let column = isTime ? "ms" : "messages"
        return Chart(
            isTime
                ? "Time until all know the leader, same network" : "Messages until all know the leader, same network",
            x: .init("members, n", isLogarithmic: true),
            y: .init(isTime ? "milliseconds" : "messages", isLogarithmic: true),
            series: groups.values(of: "algorithm").map { algorithm in
                .init(
                    algorithm,
                    groups.rows(where: ["algorithm": algorithm]).map {
                        Chart.Point(
                            groups.number($0, "n")!, groups.number($0, column)!,
                            low: groups.number($0, "\(column) low"),
                            high: groups.number($0, "\(column) high"))
                    })
            })
    }

    private func lossPlot(_ column: String, _ title: String) -> Chart {
        let (low, high) = ElectionPages.ends(of: column)
        return Chart(
            "Five members: chance of \(title)", x: .init("messages lost, %"), y: .init("chance, %", low: 0),
            series: losses.values(of: "algorithm").map { algorithm in
                .init(
                    algorithm,
                    losses.rows(where: ["algorithm": algorithm]).map {
                        Chart.Point(
                            losses.number($0, "loss %")!, losses.number($0, column)! * 100,
                            low: losses.number($0, low)! * 100, high: losses.number($0, high)! * 100)
                    })
            })
    }

    private var nominationPlot: Chart {
        var series: [Chart.Series] = []
        for delay in nominations.values(of: "delay ms") {
            for method in nominations.values(of: "method") {
                let rows = nominations.rows(where: [
                    "method": method, "situation": "leader crashed", "delay ms": delay,
                ])
                series.append(
                    .init(
                        "\(method), \(delay) ms",
                        rows.map {
                            Chart.Point(
                                nominations.number($0, "n")!, nominations.number($0, "ms")!,
                                low: nominations.number($0, "low"), high: nominations.number($0, "high"))
                        }))
            }
        }
        return Chart(
            "Leader crashed: time to the next one", x: .init("members, n"), y: .init("milliseconds", low: 0),
            series: series)
    }
}
