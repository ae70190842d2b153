import MillraceLimiterCore

/// Reads what a rule keeps of its keys' usage, and when it tells of it.
extension RuleReader {
    static let bookkeepingFields: [String] = ["keepWindows", "usageBy", "notifyAt", "notifyAtCredits", "journal"]

    /// Nil after a problem.
    mutating func bookkeeping(_ fields: [String: Document], beside accounts: AccountParts?, path: String)
        -> Bookkeeping?
    {
        let windows: Int64?? = fields["keepWindows"].map {
            integer($0, path: path, name: "keepWindows", range: 0...Int64(Bookkeeping.maximumWindows))
        }
        let unit: CalendarUnit?? = fields["usageBy"].map { usageUnit($0, path: path) }
        let shares: [Int]? = fields["notifyAt"].map { self.shares($0, path: path) } ?? []
        let levels: [Int64]? = fields["notifyAtCredits"].map { self.levels($0, path: path) } ?? []
        let journal: Period?? = fields["journal"].map { journalPeriod($0, path: path) }
        guard windows != .some(nil), unit != .some(nil), journal != .some(nil), let shares, let levels, let accounts,
            let read = try? Bookkeeping(keepWindows: windows?.map(Int.init), usageBy: unit ?? nil, notifyAt: shares)
                .notifying(atCredits: levels).journaling(journal ?? nil)
        else { return nil }
        let quotas: [Quota] = accounts.quotas + accounts.plans.flatMap { $0.quotas ?? [] }
        guard read != .standard, quotas.allSatisfy(\.period.isSliding) else {
            guard let node = fields["journal"], let named = read.journal else { return read }
            let periods: [Period] = quotas.map(\.period) + (read.usageBy.map { [.calendar($0)] } ?? [])
            return isAmong(periods, named, at: node, path: path) ? read : nil
        }
        for name in RuleReader.bookkeepingFields {
            guard let field = fields[name] else { continue }
            report(
                field.position,
                "\(path): field '\(name)' needs a quota with windows: add one, such as quota: 10000/month, or omit it")
        }
        return nil
    }

    private mutating func usageUnit(_ node: Document, path: String) -> CalendarUnit? {
        if text(node).flatMap({ QuotaText.parse(period: $0[...]) })?.unit == .day { return .day }
        report(node.position, "\(path): field 'usageBy': found \(node.summary); expected day")
        return nil
    }

    private mutating func journalPeriod(_ node: Document, path: String) -> Period? {
        if let period = text(node).flatMap({ QuotaText.parse(period: $0[...]) }) { return period }
        report(
            node.position,
            "\(path): field 'journal': found \(node.summary); expected the period of one of its quotas, such as month")
        return nil
    }

    /// Whether the period of a journal is one that the rule counts. The rule checks that too, but knows no line.
    private mutating func isAmong(_ periods: [Period], _ named: Period, at node: Document, path: String) -> Bool {
        var seen: Set<String> = []
        let names: [String] = periods.filter(\.suitsJournal).map(QuotaText.render).filter { seen.insert($0).inserted }
        if names.contains(QuotaText.render(named)) { return true }
        let day: String = named.unit == .day ? ", or add usageBy: day" : ""
        report(
            node.position,
            "\(path): field 'journal': found \(node.summary); expected a period of the rule that has windows of a "
                + "second or more: \(names.isEmpty ? "add such a quota" : "write " + names.joined(separator: " or "))\(day)"
        )
        return false
    }

    private mutating func shares(_ node: Document, path: String) -> [Int]? {
        marks(node, path: path, name: "notifyAt", called: "shares", unit: "%") { reader, item in
            reader.percentage(item, path: path, name: "notifyAt", range: Bookkeeping.percentages)
        }
    }

    private mutating func levels(_ node: Document, path: String) -> [Int64]? {
        marks(node, path: path, name: "notifyAtCredits", called: "balances", unit: "") { reader, item in
            reader.integer(item, path: path, name: "notifyAtCredits", range: 0...Quota.maximumTokens)
        }
    }

    /// One number at which a key gets a notice, or a list of different ones.
    private mutating func marks<Mark: BinaryInteger>(
        _ node: Document, path: String, name: String, called plural: String, unit: String,
        read: (inout RuleReader, Document) -> Mark?
    ) -> [Mark]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        guard items.count <= Bookkeeping.maximumShares else {
            report(
                node.position,
                "\(path): field '\(name)': \(items.count) \(plural), and the maximum is \(Bookkeeping.maximumShares)")
            return nil
        }
        var marks: [Mark] = []
        for item in items {
            guard let mark = read(&self, item) else { continue }
            if marks.contains(mark) {
                report(item.position, "\(path): field '\(name)': \(mark)\(unit) is given twice: keep one")
            } else {
                marks.append(mark)
            }
        }
        return marks.count == items.count ? marks : nil
    }
}
