/// Conversion between nanoseconds and durations in rules and settings, such as `500ms`, `1s` or `365d`.
package enum DurationText {
    /// The units and their lengths in nanoseconds, longest first.
    static let units: [(name: String, ns: Int64)] = [
        ("d", 86_400_000_000_000), ("h", 3_600_000_000_000), ("m", 60_000_000_000), ("s", 1_000_000_000),
        ("ms", 1_000_000), ("us", 1_000), ("ns", 1),
    ]

    /// The other words that people write for units. The longer ones may also be plural.
    private static let words: [String: Int64] = [
        "millisecond": 1_000_000, "sec": 1_000_000_000, "second": 1_000_000_000, "min": 60_000_000_000,
        "minute": 60_000_000_000, "hr": 3_600_000_000_000, "hour": 3_600_000_000_000, "day": 86_400_000_000_000,
        "w": 604_800_000_000_000, "week": 604_800_000_000_000,
    ]

    /// A description of the format, for messages.
    package static let shape = "a whole number and a unit (ns, us, ms, s, m, h, d), such as 500ms, 1s or 1h"

    /// Parses a duration. Nil if the text is not a duration, or is longer than 292 years.
    package static func parse(_ text: some StringProtocol) -> Int64? { length(of: text).flatMap(Int64.init(exactly:)) }

    /// The same, but a longer duration counts as 292 years. So the caller's error can name its own maximum.
    package static func parse(clamping text: some StringProtocol) -> Int64? {
        length(of: text).map(Int64.init(clamping:))
    }

    private static func length(of text: some StringProtocol) -> Int128? {
        var value: Int128 = 0
        var digits = 0
        for byte in text.utf8 {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) else { break }
            value = min(value * 10 + Int128(byte - UInt8(ascii: "0")), Int128(UInt64.max))
            digits += 1
        }
        guard digits > 0 else { return nil }
        let suffix = String(decoding: text.utf8.dropFirst(digits).drop { $0 == UInt8(ascii: " ") }, as: UTF8.self)
        return parse(unit: suffix[...]).map { value * Int128($0) }
    }

    /// The length of a unit, such as `s`, `min` or `Hours`. `M` is refused, because it may mean a minute or a month.
    static func parse(unit: Substring) -> Int64? {
        guard unit != "M" else { return nil }
        let word: String = unit.lowercased()
        return units.first { $0.name == word }?.ns ?? words[word]
            ?? (word.count > 2 && word.hasSuffix("s") ? words[String(word.dropLast())] : nil)
    }

    /// Formats a duration with the longest unit that needs no fraction. `ns` must not be negative.
    package static func render(_ ns: Int64) -> String {
        guard ns > 0 else { return "0s" }
        let unit = units.first { ns % $0.ns == 0 } ?? ("ns", 1)
        return "\(ns / unit.ns)\(unit.name)"
    }
}
