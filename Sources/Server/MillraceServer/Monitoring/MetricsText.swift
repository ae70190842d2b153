/// Builds Prometheus' text format (version 0.0.4).
struct MetricsText {
    /// The upper limits of a histogram's buckets in nanoseconds: 1, 2.5 and 5 times each power of ten, from 10 us to 5
    /// s.
    private static let bucketEnds: [UInt64] = [
        10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000, 25_000_000,
        50_000_000, 100_000_000, 250_000_000, 500_000_000, 1_000_000_000, 2_500_000_000, 5_000_000_000,
    ]

    /// The lines of each metric. The format wants them together, in whatever order they are added.
    private var lines: [String: String] = [:]
    private var names: [String] = []

    var text: String { names.compactMap { lines[$0] }.joined() }

    mutating func gauge(_ name: String, _ help: String, _ value: some CustomStringConvertible, _ label: String = "") {
        add(name, "gauge", help, value.description, label)
    }

    mutating func counter(_ name: String, _ help: String, _ value: some CustomStringConvertible, _ label: String = "") {
        add(name, "counter", help, value.description, label)
    }

    mutating func histogram(_ name: String, _ help: String, _ durations: Latencies) {
        var text = ""
        var seen: UInt64 = 0
        for (end, count) in zip(MetricsText.bucketEnds, durations.counts(endingAt: MetricsText.bucketEnds)) {
            seen += count
            text += "\(name)_bucket{le=\"\(Double(end) / 1e9)\"} \(seen)\n"
        }
        text += "\(name)_bucket{le=\"+Inf\"} \(durations.count)\n"
        text += "\(name)_sum \(durations.sum / 1e9)\n\(name)_count \(durations.count)\n"
        append(text, to: name, "histogram", help)
    }

    /// Adds durations for which only the sum and the count are known.
    mutating func summary(_ name: String, _ help: String, sum: Double, count: UInt64) {
        append("\(name)_sum \(sum)\n\(name)_count \(count)\n", to: name, "summary", help)
    }

    private mutating func append(_ text: String, to name: String, _ type: String, _ help: String) {
        if lines[name] == nil { names.append(name) }
        lines[name, default: "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n"] += text
    }

    private mutating func add(_ name: String, _ type: String, _ help: String, _ value: String, _ label: String) {
        append(label.isEmpty ? "\(name) \(value)\n" : "\(name){\(label)} \(value)\n", to: name, type, help)
    }
}
