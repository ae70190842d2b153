/// Formats numbers for display.
package enum Figures {
    /// Rounds to `places` decimal places. The result is the same on every machine.
    package static func fixed(_ value: Double, _ places: Int) -> String {
        // The scaled number would not fit in 64 bits. Pages never show values that large.
        guard value.isFinite, abs(value) < 1e12 else { return "\(value)" }
        var scale: Int64 = 1
        for _ in 0..<places { scale *= 10 }
        let scaled = Int64((value * Double(scale)).rounded())
        let sign = scaled < 0 ? "-" : ""
        let whole = scaled.magnitude / UInt64(scale)
        guard places > 0 else { return "\(sign)\(whole)" }
        let rest = String(scaled.magnitude % UInt64(scale))
        return "\(sign)\(whole)." + String(repeating: "0", count: places - rest.utf8.count) + rest
    }

    /// A coordinate with one decimal place, which is omitted if it is zero.
    package static func coordinate(_ value: Double) -> String {
        let text = fixed(value, 1)
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }

    /// A number of tokens, with one or two decimal places unless it is an integer.
    static func tokens(_ value: Double) -> String {
        if value == value.rounded(), abs(value) < 1e12 { return grouped(Int64(value)) }
        return fixed(value, abs(value) < 10 ? 2 : 1)
    }

    /// With commas between thousands.
    package static func grouped(_ value: Int64) -> String {
        let digits = String(value.magnitude)
        var text = ""
        for (i, digit) in digits.enumerated() {
            if i > 0, (digits.utf8.count - i) % 3 == 0 { text += "," }
            text.append(digit)
        }
        return (value < 0 ? "-" : "") + text
    }

    /// "1 node", "2 nodes".
    package static func count(_ value: Int, _ noun: String) -> String {
        "\(grouped(Int64(value))) \(noun)\(value == 1 ? "" : "s")"
    }

    /// Milliseconds with three decimal places.
    static func ms(_ ns: Int64) -> String { fixed(Double(ns) / 1e6, 3) }

    /// The length of a duration to about two digits, for a sentence.
    static func roughSpan(_ ns: Int64) -> String {
        let units: [(name: String, size: Double, least: Double)] = [
            ("days", 86_400e9, 2), ("h", 3_600e9, 2), ("min", 60e9, 2), ("s", 1e9, 1), ("ms", 1e6, 0),
        ]
        let unit = units.first { Double(ns.magnitude) >= $0.size * $0.least } ?? units[0]
        let value = Double(ns.magnitude) / unit.size
        return "\(value < 10 ? coordinate(value) : fixed(value, 0)) \(unit.name)"
    }

    /// "node 1", "nodes 1, 2 and 3", for nodes that count from 0.
    static func nodes(_ indices: [Int]) -> String {
        let numbers: [String] = indices.map { "\($0 + 1)" }
        guard let last = numbers.last else { return "no node" }
        return numbers.count == 1 ? "node \(last)" : "nodes \(numbers.dropLast().joined(separator: ", ")) and \(last)"
    }

    /// A duration in a suitable unit.
    package static func span(_ ns: Int64) -> String {
        let minute: Int64 = 60_000_000_000
        for (name, size) in [("d", 1_440 * minute), ("h", 60 * minute), ("min", minute)] where ns > 0 && ns % size == 0
        {
            return "\(ns / size) \(name)"
        }
        let units: [(String, Double)] = [("s", 1e9), ("ms", 1e6), ("µs", 1e3)]
        for (name, size) in units where Double(ns.magnitude) >= size {
            let value = Double(ns) / size
            var text = fixed(value, 3)
            while text.hasSuffix("0") { text.removeLast() }
            if text.hasSuffix(".") { text.removeLast() }
            return "\(text) \(name)"
        }
        return "\(ns) ns"
    }
}
