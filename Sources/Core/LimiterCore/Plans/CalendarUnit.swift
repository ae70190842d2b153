/// A unit of the calendar, for the windows of a quota.
public enum CalendarUnit: UInt8, Hashable, Sendable, CaseIterable, BitwiseCopyable {
    case minute = 1
    case hour, day, week, month, year

    /// The unit with this name, as used in a rules file; nil if there is none.
    public init?(name: String) {
        guard let known = CalendarUnit.allCases.first(where: { $0.name == name }) else { return nil }
        self = known
    }

    /// The name, as used in a rules file.
    public var name: String {
        switch self {
        case .minute: "minute"
        case .hour: "hour"
        case .day: "day"
        case .week: "week"
        case .month: "month"
        case .year: "year"
        }
    }

    /// Its usual length in seconds. A month counts as 30 days.
    public var seconds: Int64 {
        switch self {
        case .minute: 60
        case .hour: 3_600
        case .day: 86_400
        case .week: 7 * 86_400
        case .month: 30 * 86_400
        case .year: 365 * 86_400
        }
    }
}
