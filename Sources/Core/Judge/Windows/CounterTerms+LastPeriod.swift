import MillraceLimiterCore

extension CounterTerms {
    /// When the last period has begun: a month before 2 March at noon is 2 February at noon. So a job that runs on the
    /// same day of each month meets each window's end once, whichever billing day the key has.
    package func onePeriod(before time: Int64) -> Int64 {
        guard case .calendar(let unit, let zone, _, _)? = period else { return time - (period?.length ?? 0) }
        let calendar = CounterTerms(.calendar(unit, zone: zone), quota: nil, of: account, limit: limit)
        let present: Int64 = calendar.start(ofWindowEnding: calendar.end(ofWindowAt: time))
        // February has no 30th day.
        return min(present - 1, calendar.start(ofWindowEnding: present) + (time - present))
    }
}
