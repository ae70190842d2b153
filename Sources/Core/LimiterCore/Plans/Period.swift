/// When the windows of a quota end. Lengths are in nanoseconds, and times in nanoseconds since 1970.
public enum Period: Hashable, Sendable {
    /// With a unit of the calendar. A week begins on `startDay`, from 1 for Monday to 7. A month begins on `startDay`,
    /// or on its last day if it is shorter. A year begins in the same way, in `startMonth`. Both are 1 where they mean
    /// nothing.
    case calendar(CalendarUnit, zone: TimeZoneRules = .utc, startDay: Int = 1, startMonth: Int = 1)
    /// This long after the request that has opened the window.
    case duration(Int64)
    /// At each multiple of this length since 1970.
    case aligned(Int64)
    /// Each token comes back this long after it was taken, so no interval of this length has more than the quota.
    case sliding(Int64)

    /// The lengths that a window may have: from a millisecond to 36 years.
    public static let lengths: ClosedRange<Int64> = 1_000_000...Limit.maximumTolerance
    /// The latest time that the cluster's clock can show, in the year 2116.
    public static let latestTime: Int64 = 1 << 62

    /// The usual length of a window.
    public var length: Int64 {
        switch self {
        case .calendar(let unit, _, _, _): unit.seconds * Period.second
        case .duration(let length), .aligned(let length), .sliding(let length): length
        }
    }

    /// The unit, if the windows follow the calendar.
    public var unit: CalendarUnit? { if case .calendar(let unit, _, _, _) = self { unit } else { nil } }

    public var isSliding: Bool { if case .sliding = self { true } else { false } }

    /// Whether it is a year that does not begin on 1 January.
    package var isShiftedYear: Bool {
        if case .calendar(.year, _, let day, let month) = self { day != 1 || month != 1 } else { false }
    }

    /// The same without a time zone or a start day.
    package var plain: Period { unit.map { .calendar($0) } ?? self }

    /// The end of the window that a request opens at `time`, which is not negative. It is later than `time`.
    public func end(ofWindowAt time: Int64) -> Int64 {
        switch self {
        case .duration(let length), .sliding(let length): time + length
        case .aligned(let length): (time / length + 1) * length
        case .calendar(let unit, let zone, let day, let month):
            Period.end(of: unit, at: time / Period.second, in: zone, startDay: Int64(day), startMonth: Int64(month))
                * Period.second
        }
    }

    /// The time that so many windows take at most. A month counts as 31 days and a year as 366. Several days or weeks
    /// get an hour more, for daylight saving time.
    package func span(ofWindows count: Int) -> Int64 {
        let (day, hour): (Int64, Int64) = (Period.day * Period.second, 3_600 * Period.second)
        let longest: Int64 = unit == .month || unit == .year ? length + day : length
        let slack: Int64 = count > 1 && (unit == .day || unit == .week) ? hour : 0
        return min(Period.latestTime / 2, (Amount(longest) * Int64(count) + slack).value)
    }

    /// Which of a key's counters it uses. Another time zone or start day keeps the counter, and so the usage.
    package var counter: UInt64 {
        switch self {
        case .calendar(let unit, _, _, _): UInt64(unit.rawValue)
        case .duration(let length): UInt64(length) << 1
        case .aligned(let length): UInt64(length) << 1 | 1
        case .sliding(let length): UInt64(length) << 1 | 1 << 63
        }
    }

    private static let second: Int64 = 1_000_000_000
    private static let day: Int64 = 86_400

    /// The same in seconds.
    private static func end(
        of unit: CalendarUnit, at time: Int64, in zone: TimeZoneRules, startDay: Int64, startMonth: Int64
    ) -> Int64 {
        let offset: Int64 = zone.offset(at: time)
        // A day is added and taken away again, so that the division never sees a negative number.
        let today: Int64 = (time + offset + day) / day - 1
        let next: Int64
        switch unit {
        case .minute, .hour:
            // When clocks go back, the hour that they repeat is a window of its own.
            return time + unit.seconds - (time + offset + day) % unit.seconds
        case .day: next = today + 1
        // Day 0 was a Thursday.
        case .week: next = today + (startDay + 12 - (today + 3) % 7) % 7 + 1
        case .month:
            let month: Int64 = CivilMonth.containing(day: today)
            let start: Int64 = CivilMonth.day(startDay, of: month)
            next = today < start ? start : CivilMonth.day(startDay, of: month + 1)
        case .year:
            let month: Int64 = CivilMonth.containing(day: today) / 12 * 12 + startMonth - 1
            let start: Int64 = CivilMonth.day(startDay, of: month)
            next = today < start ? start : CivilMonth.day(startDay, of: month + 12)
        }
        return zone.firstTime(from: time, showing: next * day)
    }
}

extension Sequence<Period> {
    /// The longest period that does not slide; the first one if several are as long.
    package var longestWithWindows: Period? { filter { !$0.isSliding }.max { $0.length < $1.length } }
}
