import Foundation

/// The results of a run as a table in Markdown, with one line for each load. Each figure is a median of rounds.
struct ResultTable {
    /// One measurement of a load.
    struct Round: Sendable {
        let perSecond: Double
        let latency: Latency
        /// The processor time for one call, in microseconds; nil if it is unknown.
        let processorTime: Double?
    }

    private struct Line {
        let labels: [String]
        /// The labels of the line by whose speed this one's is divided.
        let reference: [String]
        var rounds: [Round] = []

        var speed: Double { median(rounds.map { $0.perSecond }) }
    }

    /// The headings of the columns that name a load.
    private let headings: [String]
    private var lines: [Line] = []

    init(headings: [String]) { self.headings = headings }

    /// Adds rounds to the line with these labels. So a reference that was measured beside several loads has one figure.
    mutating func add(_ rounds: [Round], as labels: [String], beside reference: [String]) {
        let place: Int = lines.firstIndex { $0.labels == labels } ?? lines.count
        if place == lines.count { lines.append(Line(labels: labels, reference: reference)) }
        lines[place].rounds += rounds
    }

    var text: String {
        let head: [String] = headings + ["calls a second", "ratio", "median, ms", "p99, ms", "processor, µs"]
        return ResultTable.markdown(head: head, rows: lines.map { $0.labels + figures(of: $0) })
    }

    static func markdown(head: [String], rows: [[String]]) -> String {
        ([row(head), String(repeating: "|---", count: head.count) + "|"] + rows.map(row)).joined(separator: "\n")
    }

    /// The speeds of single rounds, which show the noise.
    static func speeds(of rounds: [Round]) -> String { rounds.map { rounded($0.perSecond) }.joined(separator: "  ") }

    private static func row(_ cells: [String]) -> String { "| \(cells.joined(separator: " | ")) |" }

    private func figures(of line: Line) -> [String] {
        let usual: Double = median(line.rounds.map { $0.latency.median })
        let slow: Double = median(line.rounds.map { $0.latency.p99 })
        let processorTime: Double = median(line.rounds.compactMap { $0.processorTime })
        let reference: Line? = lines.first { $0.labels == line.reference }
        let ratio: String = reference.map { String(format: "%.2f", line.speed / $0.speed) } ?? ""
        return [ResultTable.rounded(line.speed), ratio] + [usual, slow, processorTime].map(ResultTable.rounded)
    }

    /// A figure as the manual writes it: 0.72, 4.1, 38 or 15,700. It is empty for NaN.
    static func rounded(_ value: Double) -> String {
        guard value.isFinite else { return "" }
        guard value >= 1_000 else { return String(format: value < 1 ? "%.2f" : value < 10 ? "%.1f" : "%.0f", value) }
        let step: Double = value < 10_000 ? 10 : value < 100_000 ? 100 : 1_000
        var digits: [Character] = Array(String(Int((value / step).rounded() * step)))
        for place in stride(from: digits.count - 3, to: 0, by: -3) { digits.insert(",", at: place) }
        return String(digits)
    }
}
