/// Arithmetic of the Gregorian calendar. Months count from January of the year 0, and days from 1 January 1970.
package enum CivilMonth {
    /// The month that contains a day.
    static func containing(day: Int64) -> Int64 {
        // 400 years have 4,800 months and 146,097 days, so the estimate is off by one month at most.
        var month: Int64 = 1970 * 12 + day * 4_800 / 146_097 + 1
        while firstDay(of: month) > day { month -= 1 }
        return month
    }

    /// The day with this number in a month, or the month's last day if it has fewer.
    package static func day(_ number: Int64, of month: Int64) -> Int64 {
        min(firstDay(of: month) + number, number > 28 ? firstDay(of: month + 1) : .max) - 1
    }

    private static func firstDay(of month: Int64) -> Int64 {
        // In a year that begins with March, the leap day comes last, and every five months have 153 days.
        let (year, sinceMarch) = (month - 2).quotientAndRemainder(dividingBy: 12)
        let leapDays: Int64 = year / 4 - year / 100 + year / 400
        return 365 * year + leapDays + (153 * sinceMarch + 2) / 5 - 719_468
    }
}
