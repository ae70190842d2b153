package import MillraceLimiterCore

/// Conversion between quotas and the way that people write them: `10000/month`, `1000 per day`, `5/15m`.
package enum QuotaText {
    /// The days of the week. Monday is day 1.
    static let weekdays: [String] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"]

    /// The other words for units. `m` is missing, because it may mean a minute or a month.
    private static let words: [String: CalendarUnit] = [
        "min": .minute, "h": .hour, "hr": .hour, "hourly": .hour, "d": .day, "daily": .day, "w": .week,
        "weekly": .week, "mo": .month, "monthly": .month, "y": .year, "yr": .year, "yearly": .year,
    ]

    /// Parses a period. A unit alone follows the calendar, in UTC, and a number with a unit is a duration.
    package static func parse(period text: Substring) -> Period? {
        let text: String = text.split(separator: " ").joined(separator: " ")
        let word: String = text.lowercased()
        if let unit = CalendarUnit(name: word) ?? words[word] { return .calendar(unit) }
        // Seconds begin at the same time in all zones.
        if ["s", "sec", "second"].contains(word) { return .aligned(1_000_000_000) }
        return DurationText.parse(text).map { .duration($0) }
    }

    /// The value of `per`, such as `month` or `15m`.
    package static func render(_ period: Period) -> String { period.unit?.name ?? DurationText.render(period.length) }

    static let months: [String] = [
        "january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november",
        "december",
    ]

    /// The month with this number or English name, which may be cut after three letters; nil if there is none.
    static func month(_ text: String) -> Int? {
        let word: String = text.lowercased()
        if let place = months.firstIndex(where: { word.count >= 3 && $0.hasPrefix(word) }) { return place + 1 }
        return word.utf8.allSatisfy { (48...57).contains($0) }
            ? Int(word).flatMap { (1...12).contains($0) ? $0 : nil } : nil
    }

    /// The value of `overage`.
    static func render(overage: Int64) -> String { overage == Overage.unlimited ? "unlimited" : String(overage) }

    /// A quota in words, such as `10000/month (Europe/Berlin, from day 15)`. Without the parentheses, a rules file can
    /// have it.
    package static func render(_ quota: Quota) -> String {
        var details: [String] = []
        switch quota.period {
        case .calendar(let unit, let zone, let day, let month):
            if zone != .utc { details.append(zone.name) }
            if quota.period.isShiftedYear {
                details.append("from \(day) \(months[month - 1])")
            } else if day != 1 {
                details.append(unit == .week ? "from \(weekdays[day - 1])" : "from day \(day)")
            }
        case .aligned: details.append("aligned")
        case .sliding: details.append("sliding")
        case .duration: break
        }
        if quota.countsRefused { details.append("counts refused") }
        return "\(quota.tokens)/\(render(quota.period))"
            + (details.isEmpty ? "" : " (\(details.joined(separator: ", ")))")
    }
}
