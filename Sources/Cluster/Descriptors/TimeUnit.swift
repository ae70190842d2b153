/// A unit of time in which Envoy and its rate limit service count requests. The numbers are those of the protocol.
public enum TimeUnit: UInt8, Hashable, Sendable, CaseIterable {
    case second = 1
    case minute = 2
    case hour = 3
    case day = 4
    /// 30 days.
    case month = 5
    /// 365 days.
    case year = 6
    case week = 7

    /// The unit of exactly this length; nil if there is none.
    public init?(nanoseconds: Int64) {
        guard let known = TimeUnit.allCases.first(where: { $0.nanoseconds == nanoseconds }) else { return nil }
        self = known
    }

    /// The name in files.
    public var name: String { "\(self)" }

    public var nanoseconds: Int64 {
        switch self {
        case .second: 1_000_000_000
        case .minute: 60 * Self.second.nanoseconds
        case .hour: 60 * Self.minute.nanoseconds
        case .day: 24 * Self.hour.nanoseconds
        case .week: 7 * Self.day.nanoseconds
        case .month: 30 * Self.day.nanoseconds
        case .year: 365 * Self.day.nanoseconds
        }
    }

    /// All units, the shortest first.
    public static let byLength = allCases.sorted { $0.nanoseconds < $1.nanoseconds }
}
