import MillraceLimiterCore

/// Reads a rate, as `100/min` or as `{tokens: 100, per: 1m}`.
extension RuleReader {
    private var periods: ClosedRange<Int64> { RuleFile.minimumPeriod...maximumPeriod }

    /// The limit of a rule; ``Limit/unlimited`` if it has only quotas or slots.
    mutating func ownLimit(_ fields: [String: Document], of node: Document, path: String) -> Limit? {
        guard fields["rate"] == nil, fields["burst"] == nil else { return limit(fields, of: node, path: path) }
        // With an empty list of quotas, only the keys that have a plan are limited.
        let hasQuota: Bool =
            fields["quota"].map { !$0.isEmptyList || fields["plans"]?.entries.isEmpty == false } ?? false
        if hasQuota || fields["concurrency"] != nil { return .unlimited }
        reportMissing(
            "rate", "quota", "concurrency", "plans", in: node,
            "\(path): field 'rate' is missing: write rate: 100/s, quota: 10000/month or concurrency: 100")
        return nil
    }

    /// The limit that `rate` and `burst` describe. If `rate` is missing, it has the rate of `other`.
    mutating func limit(
        _ fields: [String: Document], of node: Document, path: String, rateOf other: Limit? = nil
    ) -> Limit? {
        let burst = fields["burst"].map { integer($0, path: path, name: "burst", range: 1...maximumBurst) }
        if fields["rate"] == nil, other == nil {
            reportMissing("rate", in: node, "\(path): field 'rate' is missing: write rate: 100/s")
        }
        let rate: (tokens: Int64, period: Int64)? =
            fields["rate"].map { self.rate($0, path: path) } ?? other.map { ($0.tokens, $0.period) }
        guard let rate, burst != .some(nil) else { return nil }
        do {
            return try Limit(tokens: rate.tokens, per: rate.period, burst: (burst ?? nil) ?? rate.tokens)
        } catch {
            report((fields["burst"] ?? fields["rate"] ?? node).position, "\(path): \(error.description)")
            return nil
        }
    }

    private mutating func rate(_ node: Document, path: String) -> (tokens: Int64, period: Int64)? {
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
            let hint: String =
                text(node)?.hasPrefix("0.") == true ? "; for 0.5/s, write 1/2s" : RuleReader.quotaHint(node)
            expected = "whole tokens and a period, such as 10/s, 100/min, 5/15m or 1000/day" + hint
        case let rate? where !(1...RuleFile.maximumTokens).contains(rate.tokens):
            expected = "1 to \(RuleFile.maximumTokens) tokens"
        case let rate? where !periods.contains(rate.period):
            expected =
                "a period from \(DurationText.render(RuleFile.minimumPeriod)) to "
                + DurationText.render(maximumPeriod)
        case let rate?: return rate
        }
        report(node.position, "\(path): field 'rate': found \(node.summary); expected \(expected)")
        return nil
    }

    private mutating func longRate(_ node: Document, path: String) -> (tokens: Int64, period: Int64)? {
        guard let fields = fields(of: node, path: "\(path): field 'rate'", known: ["tokens", "per"]) else { return nil }
        for missing in ["tokens", "per"] where fields[missing] == nil {
            reportMissing(
                missing, in: node, "\(path): field 'rate': '\(missing)' is missing: write {tokens: 100, per: 1s}")
        }
        let tokens = fields["tokens"].flatMap {
            integer($0, path: path, name: "rate.tokens", range: 1...RuleFile.maximumTokens)
        }
        let period = fields["per"].flatMap { per in
            text(per).flatMap { DurationText.parse(unit: $0[...]) }.flatMap {
                periods.contains($0) ? $0 : nil
            }
                ?? duration(per, path: path, name: "rate.per", range: periods, hint: RuleReader.quotaHint)
        }
        guard let tokens, let period else { return nil }
        return (tokens, period)
    }

    /// What to write instead of a rate for each month or year.
    private static func quotaHint(_ node: Document) -> String {
        guard let text = node.scalar, let unit = calendarUnit(endingText: text) else { return "" }
        return
            ". A rate cannot follow the calendar: write quota: \(RateText.split(text)?.tokens ?? 10_000)/\(unit.name)"
    }

    /// What to write instead of a duration in months or years.
    static func calendarHint(_ node: Document) -> String {
        node.scalar.flatMap(calendarUnit) == nil ? "" : ". Months and years differ in length: write 30d or 365d"
    }

    /// The month or the year, if a text ends with a word for one.
    static func calendarUnit(endingText text: String) -> CalendarUnit? {
        let word = String(text.reversed().prefix(while: \.isLetter).reversed())
        if word == "M" || ["mo", "month", "months", "monthly"].contains(word.lowercased()) { return .month }
        return ["y", "yr", "year", "years", "yearly"].contains(word.lowercased()) ? .year : nil
    }
}
