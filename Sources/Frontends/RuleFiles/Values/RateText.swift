package import MillraceLimiterCore

/// Conversion between rates and the way that people write them: `10/s`, `100/min`, `5/15m`, `1000 per hour`.
package enum RateText {
    /// Parses a rate. Nil if the text is not one. The numbers may be beyond what a rule allows.
    package static func parse(_ text: String) -> (tokens: Int64, period: Int64)? {
        guard let (tokens, per) = split(text), let period = DurationText.parse(unit: per) ?? DurationText.parse(per)
        else { return nil }
        return (tokens, period)
    }

    /// The tokens of a rate or a quota, and the text of its period.
    static func split(_ text: String) -> (tokens: Int64, period: Substring)? {
        let text: Substring = text.drop { $0 == " " }
        let digits: Substring = text.prefix { $0.isASCII && $0.isNumber || $0 == "_" }
        guard digits.first != "_", digits.first != "0" || digits == "0", let tokens = Int64(digits.filter { $0 != "_" })
        else { return nil }
        var rest: Substring = text[digits.endIndex...]
        func skip(_ words: String...) -> Bool {
            rest = rest.drop { $0 == " " }
            guard let word = words.first(where: { rest.prefix($0.count).lowercased() == $0 }) else { return false }
            rest = rest.dropFirst(word.count).drop { $0 == " " }
            return true
        }
        // nginx writes 10r/s.
        _ = skip("requests", "request", "req", "r", "tokens", "token")
        return skip("/", "per ", "every ", "a ", "an ") ? (tokens, rest) : nil
    }

    /// The shortest usual form of a rate. ``parse(_:)`` reads it.
    package static func render(tokens: Int64, period: Int64) -> String {
        let duration: String = DurationText.render(period)
        return "\(tokens)/\(["1s": "s", "1m": "min", "1h": "hour", "1d": "day"][duration] ?? duration)"
    }

    package static func render(_ limit: Limit) -> String { render(tokens: limit.tokens, period: limit.period) }
}
