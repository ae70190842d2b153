import Foundation
import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

private let second: Int64 = 1_000_000_000

/// A time zone in both forms, with Foundation's calendar as the reference.
private struct Place {
    /// 2026 to 2105, so with the year 2100, which has no leap day.
    static let span: ClosedRange<Int64> = 1_767_225_600...4_260_211_200

    let rules: TimeZoneRules
    private var local = Calendar(identifier: .gregorian)
    private var utc = Calendar(identifier: .gregorian)

    init(_ name: String) throws {
        let zone: TimeZone = try #require(TimeZone(identifier: name))
        var date = Date(timeIntervalSince1970: Double(Place.span.lowerBound))
        let offset = Int32(zone.secondsFromGMT(for: date))
        var changes: [TimeZoneRules.Change] = []
        while let next = zone.nextDaylightSavingTimeTransition(after: date),
            next.timeIntervalSince1970 < Double(UInt32.max)
        {
            changes.append(
                .init(time: Int64(next.timeIntervalSince1970), offset: Int32(zone.secondsFromGMT(for: next))))
            date = next
        }
        rules = try TimeZoneRules(name: name, offset: offset, changes: changes)
        (local.timeZone, utc.timeZone) = (zone, .gmt)
    }

    /// A value that is equal for two times, in seconds, exactly if they are in the same window.
    func window(at time: Int64, _ unit: CalendarUnit, startDay: Int) -> [Int] {
        let date = Date(timeIntervalSince1970: Double(time))
        let parts: DateComponents = local.dateComponents([.year, .month, .day, .hour, .minute, .weekday], from: date)
        let day: [Int] = [parts.year!, parts.month!, parts.day!]
        let noon: Date = utc.date(from: DateComponents(year: day[0], month: day[1], day: day[2], hour: 12))!
        switch unit {
        case .minute: return day + [parts.hour!, parts.minute!, local.timeZone.secondsFromGMT(for: date)]
        case .hour: return day + [parts.hour!, local.timeZone.secondsFromGMT(for: date)]
        case .day: return day
        // For Foundation, Sunday is day 1.
        case .week: return [Int(noon.timeIntervalSince1970) / 86_400 - (parts.weekday! + 13 - startDay) % 7]
        case .month:
            let start: Int = min(startDay, utc.range(of: .day, in: .month, for: noon)!.count)
            return [day[0] * 12 + day[1] - (day[2] < start ? 1 : 0)]
        case .year: return [day[0]]
        }
    }
}

@Suite("The windows of quotas")
struct PeriodTests {
    @Test(
        "A window ends where Foundation's calendar begins another one",
        arguments: [
            "GMT", "Europe/Berlin", "Australia/Lord_Howe", "America/Santiago", "America/Havana", "Asia/Kathmandu",
            "America/Nuuk", "Pacific/Kiritimati",
        ])
    func likeFoundation(name: String) throws {
        let place = try Place(name)
        let changes: [Int64] = place.rules.changes.map(\.time).filter { $0 > Place.span.lowerBound + 86_400 }
            .filter(Place.span.contains)
        var random = SplitMix64(seed: 31)
        for _ in 0..<(Tier.isLong ? 50_000 : 600) {
            let unit: CalendarUnit = random.pick(CalendarUnit.allCases)
            let day: Int =
                unit == .week ? 1 + random.below(7) : unit == .month ? random.pick([1, 2, 15, 28, 29, 30, 31]) : 1
            let period: Period = .calendar(unit, zone: place.rules, startDay: day)
            let reach: Int64 = min(2 * unit.seconds, 86_400)
            var time: Int64 =
                changes.isEmpty || random.chance(oneIn: 2)
                ? random.within(Place.span) : random.pick(changes) + random.within(-reach...reach)
            // The second round begins exactly at a boundary.
            for fraction in [random.within(0...second - 1), 0] {
                let (end, rest) = period.end(ofWindowAt: time * second + fraction).quotientAndRemainder(
                    dividingBy: second)
                let windows: [[Int]] = [time, end - 1, end].map { place.window(at: $0, unit, startDay: day) }
                try #require(
                    rest == 0 && end > time && windows[0] == windows[1] && windows[1] != windows[2],
                    "\(unit) from day \(day) at \(time) ends at \(end)")
                time = end
            }
        }
    }

    @Test(
        arguments: [
            // Short months and leap years.
            ("GMT", .month, 31, "2027-01-31T00:00:00Z", "2027-02-28T00:00:00Z"),
            ("GMT", .month, 31, "2027-02-28T00:00:00Z", "2027-03-31T00:00:00Z"),
            ("GMT", .month, 30, "2028-02-28T23:59:59Z", "2028-02-29T00:00:00Z"),
            ("GMT", .month, 29, "2028-02-29T00:00:00Z", "2028-03-29T00:00:00Z"),
            ("GMT", .month, 29, "2100-02-01T00:00:00Z", "2100-02-28T00:00:00Z"),
            ("GMT", .week, 1, "2026-12-27T23:59:59Z", "2026-12-28T00:00:00Z"),
            ("GMT", .week, 7, "2026-12-27T00:00:00Z", "2027-01-03T00:00:00Z"),
            // Days of 23 and 25 hours, and an hour that is repeated.
            ("Europe/Berlin", .day, 1, "2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"),
            ("Europe/Berlin", .day, 1, "2027-10-30T22:00:00Z", "2027-10-31T23:00:00Z"),
            ("Europe/Berlin", .hour, 1, "2027-10-31T00:30:00Z", "2027-10-31T01:00:00Z"),
            // Midnight is skipped, or comes twice.
            ("America/Havana", .day, 1, "2027-03-13T12:00:00Z", "2027-03-14T05:00:00Z"),
            ("America/Havana", .day, 1, "2027-11-07T04:30:00Z", "2027-11-08T05:00:00Z"),
            ("Asia/Kathmandu", .hour, 1, "2027-01-01T00:00:00Z", "2027-01-01T00:15:00Z"),
            // A wall clock that has lost its date.
            ("America/Havana", .year, 1, "1970-01-01T00:00:00Z", "1970-01-01T05:00:00Z"),
            ("America/Havana", .month, 15, "1970-01-01T00:00:00Z", "1970-01-15T05:00:00Z"),
        ] as [(String, CalendarUnit, Int, String, String)])
    func examples(zone: String, unit: CalendarUnit, startDay: Int, from: String, to: String) throws {
        let times: [Int64] = try [from, to].map {
            Int64(try Date($0, strategy: .iso8601).timeIntervalSince1970) * second
        }
        #expect(
            try Period.calendar(unit, zone: Place(zone).rules, startDay: startDay).end(ofWindowAt: times[0]) == times[1]
        )
    }

    @Test(
        arguments: [
            ("GMT", 3, 15, "2027-03-14T23:59:59Z", "2027-03-15T00:00:00Z"),
            ("GMT", 3, 15, "2027-03-15T00:00:00Z", "2028-03-15T00:00:00Z"),
            ("GMT", 2, 29, "2028-02-29T00:00:00Z", "2029-02-28T00:00:00Z"),
            ("GMT", 2, 29, "2031-02-28T00:00:00Z", "2032-02-29T00:00:00Z"),
            ("GMT", 2, 29, "2032-02-28T12:00:00Z", "2032-02-29T00:00:00Z"),
            ("GMT", 12, 31, "1970-01-01T00:00:00Z", "1970-12-31T00:00:00Z"),
            ("Europe/Berlin", 7, 1, "2027-01-01T00:00:00Z", "2027-06-30T22:00:00Z"),
        ] as [(String, Int, Int, String, String)])
    func aYearBeginsOnAnyDate(zone: String, month: Int, day: Int, from: String, to: String) throws {
        let times: [Int64] = try [from, to].map {
            Int64(try Date($0, strategy: .iso8601).timeIntervalSince1970) * second
        }
        let year: Period = try .calendar(.year, zone: Place(zone).rules, startDay: day, startMonth: month)
        #expect(year.end(ofWindowAt: times[0]) == times[1])
    }

    @Test func durationsBeginWithTheRequestUnlessTheyAreAligned() {
        #expect(Period.duration(10 * second).end(ofWindowAt: 23 * second) == 33 * second)
        #expect(Period.aligned(10 * second).end(ofWindowAt: 30 * second - 1) == 30 * second)
        #expect(Period.aligned(10 * second).end(ofWindowAt: 30 * second) == 40 * second)
    }

    @Test func theLatestTimeStillHasAWindow() throws {
        let zone: TimeZoneRules = try Place("Australia/Lord_Howe").rules
        let periods: [Period] =
            [.duration(Period.lengths.upperBound), .aligned(Period.lengths.upperBound)]
            + CalendarUnit.allCases.map { .calendar($0, zone: zone) }
        for period in periods { #expect(period.end(ofWindowAt: Period.latestTime) > Period.latestTime) }
    }
}
