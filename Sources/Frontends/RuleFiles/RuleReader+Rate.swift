/// Reads a rate, as `100/min` or as `{tokens: 100, per: 1m}`.
extension RuleReader {
    private static let periods: ClosedRange<Int64> = RuleFile.minimumPeriod...RuleFile.maximumPeriod

    mutating func rate(_ node: Document, path: String) -> (tokens: Int64, period: Int64)? {
        let rate: (tokens: Int64, period: Int64)? =
            if case .map = node.content { longRate(node, path: path) } else { shortRate(node, path: path) }
        guard let (tokens, period) = rate else { return nil }
        // One token per nanosecond is the maximum: a billion per second.
        guard tokens <= period else {
            report(
                node.position,
                "\(path): field 'rate': \(tokens) tokens per \(DurationText.render(period)) is more than "
                    + "\(RuleFile.maximumTokensPerSecond) a second: lower the tokens or lengthen the period")
            return nil
        }
        return (tokens, period)
    }

    private mutating func shortRate(_ node: Document, path: String) -> (tokens: Int64, period: Int64)? {
        let expected: String
        switch text(node).flatMap(RateText.parse) {
        case nil:
            expected =
                "whole tokens and a period, such as 10/s, 100/min, 5/15m or 1000/day" + RuleReader.calendarHint(node)
        case let rate? where !(1...RuleFile.maximumTokens).contains(rate.tokens):
            expected = "1 to \(RuleFile.maximumTokens) tokens"
        case let rate? where !RuleReader.periods.contains(rate.period):
            expected =
                "a period from \(DurationText.render(RuleFile.minimumPeriod)) to "
                + DurationText.render(RuleFile.maximumPeriod)
        case let rate?: return rate
        }
        report(node.position, "\(path): field 'rate': found \(node.summary); expected \(expected)")
        return nil
    }

    private mutating func longRate(_ node: Document, path: String) -> (tokens: Int64, period: Int64)? {
        guard let fields = fields(of: node, path: "\(path): field 'rate'", known: ["tokens", "per"]) else { return nil }
        for missing in ["tokens", "per"] where fields[missing] == nil {
            report(node.position, "\(path): field 'rate': '\(missing)' is missing: write {tokens: 100, per: 1s}")
        }
        let tokens = fields["tokens"].flatMap {
            integer($0, path: path, name: "rate.tokens", range: 1...RuleFile.maximumTokens)
        }
        let period = fields["per"].flatMap { per in
            text(per).flatMap { DurationText.parse(unit: $0[...]) }.flatMap {
                RuleReader.periods.contains($0) ? $0 : nil
            }
                ?? duration(per, path: path, name: "rate.per", range: RuleReader.periods)
        }
        guard let tokens, let period else { return nil }
        return (tokens, period)
    }

    /// What to write instead of a month or a year.
    static func calendarHint(_ node: Document) -> String {
        let word = String((node.scalar ?? "").reversed().prefix(while: \.isLetter).reversed())
        guard word == "M" || ["mo", "month", "months", "y", "yr", "year", "years"].contains(word.lowercased()) else {
            return ""
        }
        return ". Months and years differ in length: write 30d or 365d"
    }
}
