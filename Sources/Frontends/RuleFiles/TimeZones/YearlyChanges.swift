import Foundation
import MillraceLimiterCore

/// How a zone changes its clocks each year, as the end of its file says: `CET-1CEST,M3.5.0,M10.5.0/3`.
struct YearlyChanges {
    private struct Switch {
        /// A month, a weekday, and which of the month's it is.
        var day: DateComponents
        /// From midnight UTC of that day.
        var seconds: Int
        var newOffset: Int
    }

    private var switches: [Switch] = []

    /// Nil if the text is malformed, or numbers the days of the year.
    init?(_ text: String) {
        let parts: [Substring] = text.split(separator: ",")
        guard parts.count > 1 else { return }
        // The offsets stand between the names, and count westwards.
        let offsets: [Int?] = parts[0].split(separator: #/<[^>]*>|[A-Za-z]+/#).map { Self.seconds($0).map { -$0 } }
        guard parts.count == 3, let standard = offsets.first ?? nil,
            let summer = offsets.count > 1 ? offsets[1] : standard + 3_600
        else { return nil }
        for (part, before, after) in [(parts[1], standard, summer), (parts[2], summer, standard)] {
            guard let match = part.wholeMatch(of: #/M(1[0-2]|[1-9])\.([1-5])\.([0-6])(?:/(.+))?/#),
                let time = Self.seconds(match.4 ?? "2")
            else { return nil }
            let day = DateComponents(
                month: Int(match.1), weekday: Int(match.3).map { $0 + 1 }, weekdayOrdinal: Int(match.2))
            switches.append(Switch(day: day, seconds: time - before, newOffset: after))
        }
    }

    /// The changes from the year before a span of seconds since 1970 to its end, in ascending order.
    func changes(around span: Range<Int64>) -> [TimeZoneRules.Change] {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        func year(_ time: Int64) -> Int { calendar.component(.year, from: Date(timeIntervalSince1970: Double(time))) }
        var changes: [TimeZoneRules.Change] = []
        for year in year(span.lowerBound) - 1...year(span.upperBound) {
            for var change in switches {
                change.day.year = year
                guard var day = calendar.date(from: change.day) else { continue }
                // The fifth weekday of a month stands for its last.
                if calendar.component(.month, from: day) != change.day.month { day -= 7 * 86_400 }
                let time = Int64(day.timeIntervalSince1970) + Int64(change.seconds)
                changes.append(.init(time: time, offset: Int32(change.newOffset)))
            }
        }
        return changes.sorted { $0.time < $1.time }
    }

    /// Reads hours with a sign, and perhaps minutes and seconds.
    private static func seconds(_ text: Substring) -> Int? {
        let parts: [Substring] = text.trimmingPrefix("-").split(separator: ":")
        let numbers: [UInt8] = parts.compactMap { UInt8($0) }
        guard (1...3).contains(parts.count), numbers.count == parts.count else { return nil }
        let total: Int = zip(numbers, [3_600, 60, 1]).reduce(0) { $0 + Int($1.0) * $1.1 }
        return text.hasPrefix("-") ? -total : total
    }
}
