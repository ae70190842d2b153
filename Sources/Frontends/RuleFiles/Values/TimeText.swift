import MillraceLimiterCore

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
        var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
        guard let year = number(&rest, digits: 4, in: 1...9_999), take("-", &rest),
            let month = number(&rest, digits: 2, in: 1...12), take("-", &rest),
            let day = number(&rest, digits: 2, in: 1...31)
        else { return nil }
        let days: Int64 = CivilMonth.day(day, of: 12 * year + month - 1)
        // A month that lacks the day gives its last one.
        guard days == CivilMonth.day(1, of: 12 * year + month - 1) + day - 1,
            let sinceMidnight = rest.isEmpty ? 0 : timeOfDay(&rest), rest.isEmpty
        else { return nil }
        let time: Int128 = Int128(days) * 86_400 * Int128(second) + Int128(sinceMidnight)
        return Int64(clamping: time)
    }

    /// A time in the form of RFC 3339, in UTC, rounded up to a second.
    package static func render(_ ns: Int64) -> String {
        Date(timeIntervalSince1970: Double(ns / second + (ns % second > 0 ? 1 : 0))).ISO8601Format()
    }

    /// Reads `T09:30:00.25+09:00`. Returns its distance from midnight in UTC, in nanoseconds.
    private static func timeOfDay(_ rest: inout ArraySlice<UInt8>) -> Int64? {
        guard take("Tt ", &rest), let minutes = hoursAndMinutes(&rest), take(":", &rest),
            let seconds = number(&rest, digits: 2, in: 0...60), let fraction = take(".", &rest) ? fraction(&rest) : 0,
            let offset = offset(&rest)
        else { return nil }
        return (60 * (minutes - offset) + seconds) * second + fraction
    }

    /// Reads the digits after the point, as nanoseconds.
    private static func fraction(_ rest: inout ArraySlice<UInt8>) -> Int64? {
        var (sum, unit): (Int64, Int64) = (0, second)
        while let digit = number(&rest, digits: 1, in: 0...9) {
            unit /= 10
            sum += digit * unit
        }
        return unit < second ? sum : nil
    }

    /// How many minutes the zone is ahead of UTC. In a query, a plus that is not escaped arrives as a space.
    private static func offset(_ rest: inout ArraySlice<UInt8>) -> Int64? {
        if take("Zz", &rest) { return 0 }
        if take("+ ", &rest) { return hoursAndMinutes(&rest) }
        return take("-", &rest) ? hoursAndMinutes(&rest).map { -$0 } : nil
    }

    /// Reads `09:30`, as minutes.
    private static func hoursAndMinutes(_ rest: inout ArraySlice<UInt8>) -> Int64? {
        guard let hours = number(&rest, digits: 2, in: 0...23), take(":", &rest) else { return nil }
        return number(&rest, digits: 2, in: 0...59).map { 60 * hours + $0 }
    }

    private static func number(_ rest: inout ArraySlice<UInt8>, digits: Int, in range: ClosedRange<Int64>) -> Int64? {
        let values: [Int64] = rest.prefix(digits).map { Int64($0) - 0x30 }
        let value: Int64 = values.reduce(0) { 10 * $0 + $1 }
        guard values.count == digits, values.allSatisfy({ (0...9).contains($0) }), range.contains(value) else {
            return nil
        }
        rest.removeFirst(digits)
        return value
    }

    /// Takes the next byte if it is one of `signs`.
    private static func take(_ signs: String, _ rest: inout ArraySlice<UInt8>) -> Bool {
        guard let next = rest.first, signs.utf8.contains(next) else { return false }
        rest.removeFirst()
        return true
    }
}
