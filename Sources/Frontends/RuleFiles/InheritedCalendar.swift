import MillraceLimiterCore

/// The time zone and the start of a quota whose text does not name them. A plan's quota has those of its rule's
/// quota of the same unit. Any other has UTC, and the first day.
struct InheritedCalendar {
    private let unit: CalendarUnit
    let zone: TimeZoneRules
    let startDay: Int
    let startMonth: Int

    init(of unit: CalendarUnit, from rule: [Quota]) {
        self.unit = unit
        if case .calendar(_, let zone, let day, let month)? = rule.first(where: { $0.period.unit == unit })?.period {
            (self.zone, startDay, startMonth) = (zone, day, month)
        } else {
            (self.zone, startDay, startMonth) = (TimeZoneRules.utc, 1, 1)
        }
    }

    var period: Period { .calendar(unit, zone: zone, startDay: startDay, startMonth: startMonth) }
}
