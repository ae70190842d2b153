public import MillraceLimiterCore

/// How the limits of a ``Domain`` count. The numbers are those in the log.
public enum Counting: UInt8, Hashable, Sendable, CaseIterable {
    /// Each limit is a token bucket that holds the requests of one unit.
    case buckets = 3
    /// As in envoyproxy/ratelimit: a window begins at each multiple of the unit since 1970, and refused hits count.
    case windows = 1
    /// The same, but a month is one of the calendar, in UTC.
    case calendarMonths = 2
    /// Token buckets, but a limit that a request brings counts apart from the file's. The first releases knew no
    /// other way, and stored such usage under a hash in another range, where the file's rule cannot find it.
    case separateBuckets = 0

    /// The way of a new domain whose file names none.
    public static let standard: Counting = .windows

    /// The way with this name, as used in files; nil if there is none.
    public init?(name: String) {
        guard let known = Counting.allCases.first(where: { $0.name == name }) else { return nil }
        self = known
    }

    /// The name, as used in files.
    public var name: String {
        switch self {
        case .buckets: "buckets"
        case .windows: "windows"
        case .calendarMonths: "calendar_months"
        case .separateBuckets: "separate_buckets"
        }
    }

    /// The rule for a limit of `requests` in each `unit`. Throws if no rule can have these numbers.
    public func rule(named name: String, _ requests: Int64, per unit: TimeUnit, isShadow: Bool) throws -> Rule {
        guard isInWindows else {
            let limit = try Limit(tokens: requests, per: unit.nanoseconds, burst: requests)
            return try Rule(name: name, limit: limit, shadow: isShadow)
        }
        let period: Period = followsCalendar(unit) ? .calendar(.month) : .aligned(unit.nanoseconds)
        return try Rule(name: name, limit: .unlimited, shadow: isShadow)
            .with(quotas: [Quota(tokens: requests, per: period, countsRefused: true)])
    }

    /// When the window of a limit that a request brings ends; nil if that limit is a token bucket.
    public func end(ofWindow unit: TimeUnit) -> CallerWindow.End? {
        !isInWindows ? nil : followsCalendar(unit) ? .calendar(.month) : .aligned(unit.nanoseconds)
    }

    private var isInWindows: Bool { self == .windows || self == .calendarMonths }

    private func followsCalendar(_ unit: TimeUnit) -> Bool { self == .calendarMonths && unit == .month }
}
