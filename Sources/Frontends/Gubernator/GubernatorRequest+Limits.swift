import MillraceLimiterCore

// The limits that requests bring. The errors are for the answer's field `error`, in gubernator's words where it has
// any.

extension GubernatorRequest {
    static let millisecond: Int64 = 1_000_000
    /// The calendar's units by gubernator's numbers.
    private static let units: [CalendarUnit] = [.minute, .hour, .day, .week, .month, .year]

    /// The key of its window or bucket.
    func key() throws(LimitError) -> [UInt8] {
        if uniqueKey.isEmpty { throw LimitError("field 'unique_key' cannot be empty") }
        if name.isEmpty { throw LimitError("field 'namespace' cannot be empty") }
        guard name.count + uniqueKey.count < Rule.maximumKeyBytes else {
            throw LimitError("'name' and 'unique_key' may have at most \(Rule.maximumKeyBytes - 1) bytes together")
        }
        // No text contains this byte, so no other name and key make the same one.
        return name + [0xFF] + uniqueKey
    }

    /// Its limit as a window.
    func window() throws(LimitError) -> CallerWindow {
        var options: CallerWindow.Options = [.opensOnLook, .followsEnd]
        if behavior.contains(.drainOverLimit) { options.insert(.countsRefused) }
        let end: CallerWindow.End = if let unit = try unit() { .calendar(unit) } else { .after(try period()) }
        return try CallerWindow(tokens: min(limit, Quota.maximumTokens), end: end, options: options)
    }

    /// Its limit as a token bucket.
    func rate() throws(LimitError) -> Limit {
        try Limit(tokens: limit, per: period(), burst: burst > 0 ? burst : limit)
    }

    /// Its duration in nanoseconds. A month has 30 days here, and a year 365.
    func period() throws(LimitError) -> Int64 {
        if let unit = try unit() { return unit.seconds * 1_000 * GubernatorRequest.millisecond }
        guard duration > 0 else { throw LimitError("field 'duration' must be at least 1 ms, not \(duration)") }
        let (period, overflow) = duration.multipliedReportingOverflow(by: GubernatorRequest.millisecond)
        if overflow { throw LimitError("a duration of \(duration) ms is too long") }
        return period
    }

    private func unit() throws(LimitError) -> CalendarUnit? {
        guard behavior.contains(.durationIsGregorian) else { return nil }
        guard GubernatorRequest.units.indices.contains(Int(clamping: duration)) else {
            throw LimitError("behavior DURATION_IS_GREGORIAN is set; but `duration` is not a valid gregorian interval")
        }
        return GubernatorRequest.units[Int(duration)]
    }
}
