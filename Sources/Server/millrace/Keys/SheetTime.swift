import Foundation

/// Reads a time in the forms in which spreadsheets and databases save it. A time without a zone is in UTC.
///
/// Foundation reads one format at a time, and would not say that `2/1/2027` has two meanings.
enum SheetTime {
    /// One way to read a text.
    struct Reading: Equatable {
        /// Nil unless the text could have its day and its month in either order.
        var isDayFirst: Bool?
        var time: Date
        /// How much later the original may have been, in seconds. Spreadsheets drop the seconds, or the time of day.
        var precision: TimeInterval
        var form: Form = .time
    }

    /// How much of a time its text has.
    enum Form { case date, timeWithoutZone, time }

    private static let day: TimeInterval = 86_400
    /// The number that spreadsheets give to 1 January 1970.
    private static let serialOf1970: Double = 25_569
    private static let months: [Substring] = "jan feb mar apr may jun jul aug sep oct nov dec".split(separator: " ")
    private static let weekdays: [Substring] = "mon tue wed thu fri sat sun".split(separator: " ")

    /// Two readings for `2/1/2027`, one for `2027-02-01 00:00`, `1.2.27`, `1-Feb-27` or `46419`, and none for others.
    static func readings(of text: String) -> [Reading] {
        if text.hasSuffix("Z"), let time = try? Date(text, strategy: .iso8601) {
            return [Reading(time: time, precision: 1)]
        }
        if let serial = Double(text.replacing(",", with: ".")) {
            guard (serialOf1970..<100_000).contains(serial) else { return [] }
            let seconds: TimeInterval = ((serial - serialOf1970) * day / 60).rounded() * 60
            let form: Form = serial == serial.rounded() ? .date : .timeWithoutZone
            return [Reading(time: Date(timeIntervalSince1970: seconds), precision: day, form: form)]
        }
        var date: Substring = text.lowercased()[...]
        let (clock, form): (TimeInterval, Form) = takeTimeOfDay(from: &date) ?? (0, .date)
        return days(of: date).map { isDayFirst, midnight in
            Reading(isDayFirst: isDayFirst, time: midnight + clock, precision: form == .date ? day : 60, form: form)
        }
    }

    /// Removes a time such as `3:00 pm` or `t15:00:00+09:00` from the end. Returns its distance from midnight in UTC.
    private static func takeTimeOfDay(from text: inout Substring) -> (TimeInterval, Form)? {
        let clock = /t?(\d\d?):(\d\d)(?::(\d\d)(?:[.,]\d+)?)?\s*([ap]m)?\s*(z|utc|([+-]\d\d):?(\d\d)?)?$/
        guard let match = text.firstMatch(of: clock), var hour = Int(match.1), let minute = Int(match.2), hour < 24,
            minute < 60
        else { return nil }
        if let half = match.4 { hour = hour % 12 + (half == "pm" ? 12 : 0) }
        let (zoneHours, zoneMinutes): (Int, Int) = (Int(match.6 ?? "") ?? 0, Int(match.7 ?? "") ?? 0)
        let offset: Int = 60 * zoneHours + (match.6?.first == "-" ? -zoneMinutes : zoneMinutes)
        let second: Int = Int(match.3 ?? "") ?? 0
        text = text[..<match.range.lowerBound]
        return (TimeInterval(60 * (60 * hour + minute - offset) + second), match.5 == nil ? .timeWithoutZone : .time)
    }

    private static func days(of text: Substring) -> [(isDayFirst: Bool?, midnight: Date)] {
        let parts: [Substring] = text.split { !$0.isLetter && !$0.isNumber }.filter { !weekdays.contains($0.prefix(3)) }
        guard parts.count == 3 else { return [] }
        func reading(year: Int, month: Int, day: Int, isDayFirst: Bool? = nil) -> [(isDayFirst: Bool?, midnight: Date)]
        {
            midnight(year: parts[year], month: parts[month], day: parts[day]).map { [(isDayFirst, $0)] } ?? []
        }
        if parts[0].count == 4, Int(parts[0]) != nil { return reading(year: 0, month: 1, day: 2) }
        if Int(parts[0]) == nil { return reading(year: 2, month: 0, day: 1) }
        // No country writes the month first with dots.
        if Int(parts[1]) == nil || text.contains(".") { return reading(year: 2, month: 1, day: 0) }
        return reading(year: 2, month: 1, day: 0, isDayFirst: true)
            + reading(year: 2, month: 0, day: 1, isDayFirst: false)
    }

    private static func midnight(year: Substring, month: Substring, day: Substring) -> Date? {
        guard [2, 4].contains(year.count), let number = Int(year), let day = Int(day), (1...31).contains(day),
            let month = Int(month) ?? months.firstIndex(of: month.prefix(3)).map({ $0 + 1 }), (1...12).contains(month)
        else { return nil }
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        let components = DateComponents(year: year.count == 2 ? 2000 + number : number, month: month, day: day)
        return calendar.date(from: components).flatMap { calendar.component(.day, from: $0) == day ? $0 : nil }
    }
}
