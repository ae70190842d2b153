import MillraceLimiterCore

/// Reads what a rule keeps of its keys' usage, and when it tells of it.
extension RuleReader {
    static let bookkeepingFields: [String] = ["keepWindows", "usageBy", "notifyAt"]

    /// Nil after a problem.
    mutating func bookkeeping(_ fields: [String: Document], beside accounts: AccountParts?, path: String)
        -> Bookkeeping?
    {
        let windows: Int64?? = fields["keepWindows"].map {
            integer($0, path: path, name: "keepWindows", range: 1...Int64(Bookkeeping.maximumWindows))
        }
        let unit: CalendarUnit?? = fields["usageBy"].map { usageUnit($0, path: path) }
        let shares: [Int]? = fields["notifyAt"].map { self.shares($0, path: path) } ?? []
        guard windows != .some(nil), unit != .some(nil), let shares, let accounts,
            let read = try? Bookkeeping(keepWindows: windows?.map(Int.init), usageBy: unit ?? nil, notifyAt: shares)
        else { return nil }
        let quotas: [Quota] = accounts.quotas + accounts.plans.flatMap { $0.quotas ?? [] }
        guard read != .standard, quotas.allSatisfy(\.period.isSliding) else { return read }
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

    /// One percentage or a list of them.
    private mutating func shares(_ node: Document, path: String) -> [Int]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        guard items.count <= Bookkeeping.maximumShares else {
            report(
                node.position,
                "\(path): field 'notifyAt': \(items.count) shares, and the maximum is \(Bookkeeping.maximumShares)")
            return nil
        }
        var shares: [Int] = []
        for item in items {
            guard let share = percentage(item, path: path, name: "notifyAt", range: Bookkeeping.percentages) else {
                continue
            }
            if shares.contains(share) {
                report(item.position, "\(path): field 'notifyAt': \(share)% is given twice: keep one")
            } else {
                shares.append(share)
            }
        }
        return shares.count == items.count ? shares : nil
    }
}
