import MillraceLimiterCore

/// Reads quotas, as `10000/month` or as `{tokens: 10000, per: month, timeZone: Europe/Berlin}`.
extension RuleReader {
    static let quotaFields: [String] = [
        "tokens", "per", "timeZone", "startDay", "startMonth", "aligned", "sliding", "countsRefused",
    ]

    /// One quota or a list of them; nil after a problem. A plan's quotas get the time zone and the start day that they
    /// do not name from those of its `rule`.
    mutating func quotas(_ node: Document, inheritingFrom rule: [Quota] = [], path: String) -> [Quota]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        guard items.count <= Quota.maximumPeriods else {
            report(
                node.position,
                "\(path): field 'quota': \(items.count) quotas, and the maximum is \(Quota.maximumPeriods)")
            return nil
        }
        let quotas: [Quota] = items.compactMap { item in
            if case .map = item.content {
                longQuota(item, rule, path: path)
            } else {
                shortQuota(item, rule, path: path)
            }
        }
        return quotas.count == items.count ? quotas : nil
    }

    private mutating func shortQuota(_ node: Document, _ rule: [Quota], path: String) -> Quota? {
        guard let (tokens, per) = text(node).flatMap(RateText.split), let period = QuotaText.parse(period: per) else {
            report(
                node.position,
                "\(path): field 'quota': found \(node.summary); expected whole tokens and a period, such as "
                    + "10000/month, 1000/day or 5/15m" + periodHint(text(node).flatMap(RateText.split)?.period ?? ""))
            return nil
        }
        let inherited: Period? = period.unit.map { InheritedCalendar(of: $0, from: rule).period }
        return quota(tokens, per: inherited ?? period, countsRefused: false, at: node.position, path: path)
    }

    private mutating func longQuota(_ node: Document, _ rule: [Quota], path: String) -> Quota? {
        guard let fields = values(of: node, path: "\(path): field 'quota'", known: RuleReader.quotaFields) else {
            return nil
        }
        for missing in ["tokens", "per"] where fields[missing] == nil {
            reportMissing(
                missing, in: node, "\(path): field 'quota': '\(missing)' is missing: write {tokens: 10000, per: month}")
        }
        let tokens: Int64? = fields["tokens"].flatMap {
            integer($0, path: path, name: "quota.tokens", range: 0...Quota.maximumTokens)
        }
        let period: Period? = fields["per"].flatMap { self.period($0, fields, rule, path: path) }
        let countsRefused: Bool? = flag(fields["countsRefused"], path: path, name: "quota.countsRefused")
        guard let tokens, let period, let countsRefused else { return nil }
        return quota(tokens, per: period, countsRefused: countsRefused, at: node.position, path: path)
    }

    private mutating func quota(
        _ tokens: Int64, per period: Period, countsRefused: Bool, at position: Position, path: String
    ) -> Quota? {
        do { return try Quota(tokens: tokens, per: period, countsRefused: countsRefused) } catch {
            report(position, "\(path): field 'quota': \(error)")
            return nil
        }
    }

    // MARK: The period

    /// What `per`, `timeZone`, `startDay`, `startMonth`, `aligned` and `sliding` describe.
    private mutating func period(_ per: Document, _ fields: [String: Document], _ rule: [Quota], path: String)
        -> Period?
    {
        guard let period = text(per).flatMap({ QuotaText.parse(period: $0[...]) }) else {
            report(
                per.position,
                "\(path): field 'quota.per': found \(per.summary); expected "
                    + "\(CalendarUnit.allCases.map(\.name).joined(separator: ", ")), or a duration such as 15m"
                    + periodHint(text(per)?[...] ?? ""))
            return nil
        }
        guard let slides = flag(fields["sliding"], path: path, name: "quota.sliding") else { return nil }
        if slides { return sliding(period, per, fields, path: path) }
        guard let unit = period.unit else {
            for name in ["timeZone", "startDay", "startMonth"] {
                guard let field = fields[name] else { continue }
                report(
                    field.position,
                    "\(path): field 'quota.\(name)' belongs to the calendar, but \(per.summary) is a duration: omit "
                        + "it, or write a unit without a number, such as per: month")
            }
            return flag(fields["aligned"], path: path, name: "quota.aligned").map {
                $0 ? .aligned(period.length) : period
            }
        }
        if let field = fields["aligned"] {
            report(
                field.position,
                "\(path): field 'quota.aligned' belongs to durations, but \(per.summary) follows the calendar: omit it")
        }
        let inherited = InheritedCalendar(of: unit, from: rule)
        let zone: TimeZoneRules? = fields["timeZone"].map { timeZone($0, path: path) } ?? inherited.zone
        let day: Int? = fields["startDay"].map { startDay($0, of: unit, path: path) } ?? inherited.startDay
        let month: Int? = fields["startMonth"].map { startMonth($0, of: unit, path: path) } ?? inherited.startMonth
        guard let zone, let day, let month else { return nil }
        return .calendar(unit, zone: zone, startDay: day, startMonth: month)
    }

    private mutating func sliding(_ period: Period, _ per: Document, _ fields: [String: Document], path: String)
        -> Period?
    {
        for name in ["timeZone", "startDay", "startMonth", "aligned"] {
            guard let field = fields[name] else { continue }
            report(
                field.position,
                "\(path): field 'quota.\(name)': a sliding quota has no windows that could begin at a set time: omit it"
            )
        }
        guard period.unit == .month || period.unit == .year else { return .sliding(period.length) }
        report(
            per.position,
            "\(path): field 'quota.per': months and years differ in length, so they cannot slide: write days, such as 30d"
        )
        return nil
    }

    private func periodHint(_ text: Substring) -> String {
        let word: String = text.drop { !$0.isLetter }.lowercased()
        if word == "m" { return ": write minute or month" }
        guard text.first?.isNumber == true else { return hint(word, among: CalendarUnit.allCases.map(\.name)) }
        guard RuleReader.calendarUnit(endingText: String(text)) != nil else { return "" }
        return ". Months and years differ in length: write month or year without a number, or days, such as 90d"
    }

    private mutating func timeZone(_ node: Document, path: String) -> TimeZoneRules? {
        if let zone = text(node).flatMap(TimeZoneRules.named) { return zone }
        // Further problems are only counted.
        let near: String? =
            problems.count < RuleFileError.maximumProblems ? text(node).flatMap(TimeZoneRules.name(near:)) : nil
        report(
            node.position,
            "\(path): field 'quota.timeZone': found \(node.summary); expected a time zone such as America/New_York, "
                + "UTC or UTC+05:30" + (near.map { ": did you mean '\($0)'?" } ?? ""))
        return nil
    }

    private mutating func startMonth(_ node: Document, of unit: CalendarUnit, path: String) -> Int? {
        if unit == .year, let month = node.scalar.flatMap(QuotaText.month) { return month }
        let fault: String =
            unit == .year ? "found \(node.summary); expected a month from 1 to 12" : "only years have one: omit it"
        report(node.position, "\(path): field 'quota.startMonth': \(fault)")
        return nil
    }

    private mutating func startDay(_ node: Document, of unit: CalendarUnit, path: String) -> Int? {
        let word: String = node.scalar?.lowercased() ?? ""
        let expected: String
        switch unit {
        case .week:
            // Numbers are refused, because people disagree on which day is the first.
            if let day = QuotaText.weekdays.firstIndex(where: { word.count >= 3 && $0.hasPrefix(word) }) {
                return day + 1
            }
            expected = "a day from monday to sunday" + hint(word, among: QuotaText.weekdays)
        case .month, .year:
            if word == "last" { return 31 }
            if case .bare = node.content, let day = WholeNumber(word), !day.hasLeadingZero,
                (1...31).contains(day.value)
            {
                return Int(day.value)
            }
            expected = "a whole number from 1 to 31, without quotes: write 31 for the last day of each month"
        case .minute, .hour, .day:
            report(node.position, "\(path): field 'quota.startDay': only weeks, months and years have one: omit it")
            return nil
        }
        report(node.position, "\(path): field 'quota.startDay': found \(node.summary); expected \(expected)")
        return nil
    }
}
