#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Conversion between nanoseconds since 1970 and times as people write them: `2027-01-01T09:30:00Z`.
package enum TimeText {
    /// A description of the format, for messages.
    package static let shape: String = "a date such as 2027-01-01, or a time such as 2027-01-01T09:30:00Z"

    private static let second: Int64 = 1_000_000_000

    /// Nanoseconds since 1970; nil unless the text is a date, or a time of RFC 3339.
    ///
    /// A date means its beginning in UTC. A time before 1678 or after 2261 counts as the nearest that fits, so that
    /// `0001-01-01` means "since the beginning".
    package static func parse(_ text: String) -> Int64? {
        let full: String = text.count == 10 ? text + "T00:00:00Z" : text.uppercased()
        let local: String = String(full.prefix(19).map { $0 == " " ? "T" : $0 })
        let fraction: Substring = full.dropFirst(19).prefix { $0 == "." || $0.isNumber }
        // In a query, a plus that is not escaped arrives as a space.
        let zone: String = String(full.dropFirst(19 + fraction.count).map { $0 == " " ? "+" : $0 })
        // Foundation also reads 30 February, 25 o'clock and text after the zone, and rounds fractions.
        guard (try? Date(local + "Z", strategy: .iso8601))?.ISO8601Format() == local + "Z",
            ["Z", "+00:00", "-00:00"].contains(String(zone.map { $0.isASCII && $0.isNumber ? "0" : $0 })),
            zone.dropFirst(4) < "60",
            fraction.isEmpty || fraction.count > 1 && fraction.lastIndex(of: ".") == fraction.startIndex,
            let nanoseconds = Int64((fraction.dropFirst() + "000000000").prefix(9)),
            let time = try? Date(local + zone, strategy: .iso8601)
        else { return nil }
        return Int64(clamping: Int128(time.timeIntervalSince1970) * Int128(second) + Int128(nanoseconds))
    }

    /// A time in the form of RFC 3339, in UTC, with all its nanoseconds.
    package static func renderExactly(_ ns: Int64) -> String {
        render(ns - ns % second).dropLast() + fraction(of: ns) + "Z"
    }

    /// The point and the nine digits behind a time's seconds.
    package static func fraction(of ns: Int64) -> String { "." + String(second + max(0, ns) % second).dropFirst() }

    /// A time in the form of RFC 3339, in UTC, rounded up to a second.
    package static func render(_ ns: Int64) -> String {
        Date(timeIntervalSince1970: Double(ns / second + (ns % second > 0 ? 1 : 0))).ISO8601Format()
    }
}
