package import MillraceRuleFiles

/// How a scenario writes a number: its unit and its range. Values are whole numbers, so no digit is lost.
package enum Measure: Sendable {
    /// Nanoseconds, written as `50ms` or `1.5s`.
    case time(ClosedRange<Int64>)
    /// Thousandths, written as `20%` or `0.5%`.
    case share(ClosedRange<Int64>)
    /// Parts in 10^9, written as `200ppm`.
    case drift(ClosedRange<Int64>)
    case count(ClosedRange<Int64>)
    /// 1 for `true`, and 0 for `false`.
    case flag
    /// The number of a node, from 1.
    case node

    /// Reads a value; nil after a problem.
    package func read(_ node: Document, path: String, name: String, reader: inout RuleReader) -> Int64? {
        let number = DecimalText(node.scalar ?? "")
        let (value, range, example): (Int64?, ClosedRange<Int64>, String)
        switch self {
        case .count(let range): return reader.integer(node, path: path, name: name, range: range)
        case .node: return reader.integer(node, path: path, name: name, range: FaultPlan.nodeCounts)
        case .flag:
            if case .bare(let word) = node.content, let flag = Document.flag(word) { return flag ? 1 : 0 }
            reader.report(node.position, "\(path): field '\(name)': found \(node.summary); expected true or false")
            return nil
        case .time(let times):
            // Zero needs no unit.
            let unit: Int64? = node.scalar == "0" ? 1 : number.flatMap { DurationText.parse("1" + $0.unit) }
            (value, range, example) = (unit.flatMap { number?.times($0) }, times, "a duration such as 50ms or 1.5s")
        case .share(let shares):
            (value, range, example) = (
                number?.unit == "%" ? number?.times(10) : nil, shares, "a percentage in steps of 0.1%"
            )
        case .drift(let drifts):
            (value, range, example) = (
                number?.unit == "ppm" ? number?.times(1_000) : nil, drifts, "a drift such as 200ppm"
            )
        }
        if let value, range.contains(value) { return value }
        reader.report(
            node.position,
            "\(path): field '\(name)': found \(node.summary); expected \(example), from \(text(of: range.lowerBound)) to "
                + text(of: range.upperBound))
        return nil
    }

    /// A value as a file has it.
    package func text(of value: Int64) -> String {
        switch self {
        case .time: Measure.text(ofTime: value)
        case .share: DecimalText.text(value, places: 1) + "%"
        case .drift: DecimalText.text(value, places: 3) + "ppm"
        case .count, .node: "\(value)"
        case .flag: "\(value != 0)"
        }
    }

    /// Nanoseconds as a file has them.
    package static func text(ofTime time: Int64) -> String {
        guard time != 0 else { return "0s" }
        if time.isMultiple(of: 3_600_000_000_000) { return (time < 0 ? "-" : "") + DurationText.render(abs(time)) }
        return time.magnitude < 1_000_000_000
            ? DecimalText.text(time, places: 6) + "ms" : DecimalText.text(time, places: 9) + "s"
    }
}
