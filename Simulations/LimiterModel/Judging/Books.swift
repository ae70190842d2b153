// Compares exports and notices with the model's. Times may differ by `seconds`.

extension Model.PastUsage {
    /// An export has only rows of the model. It lacks one only if it says so, and if the rule need not keep it.
    func agrees(with expected: Model.PastUsage, within seconds: Double) -> Bool {
        func isSame(_ row: Row, _ other: Row) -> Bool {
            (row.used, row.fromCredits, row.overage) == (other.used, other.fromCredits, other.overage)
                && abs(row.end - other.end) <= seconds && row.plan == other.plan
        }
        return missingUntil ?? 0 <= expected.missingUntil! + seconds
            && rows.isSubsequence(of: expected.rows.filter { $0.windowEnd > expected.since - seconds }, by: isSame) {
                $0.windowEnd <= max(missingUntil ?? 0, expected.since) + seconds
            }
    }
}

extension [Model.Notice] {
    /// Each key has the model's notices for each period, its credits, its caps and their refusals, once and in their
    /// order. A notice of credits that is not certain may come in a later window.
    func agree(with expected: [Model.Notice], within seconds: Double) -> Bool {
        func subject(of notice: Model.Notice) -> [String] {
            [notice.key, notice.credits == nil ? notice.per : "", "\(notice.isRefusal)", "\(notice.cap == nil)"]
        }
        func isSame(_ notice: Model.Notice, _ other: Model.Notice) -> Bool {
            (notice.percent, notice.credits, notice.cap) == (other.percent, other.credits, other.cap)
                && (notice.per == other.per && abs(notice.end - other.end) <= seconds
                    || other.credits != nil && !other.isCertain)
        }
        return Set((self + expected).map(subject)).allSatisfy { one in
            filter { subject(of: $0) == one }.isSubsequence(
                of: expected.filter { subject(of: $0) == one }, by: isSame, mayLack: { !$0.isCertain })
        }
    }
}

extension Array {
    fileprivate func isSubsequence(of all: Self, by isSame: (Element, Element) -> Bool, mayLack: (Element) -> Bool)
        -> Bool
    {
        // How many of its elements can be among those of `all` so far.
        all.reduce([0] as Set<Int>) { counts, element in
            Set(counts.filter { $0 < count && isSame(self[$0], element) }.map { $0 + 1 })
                .union(mayLack(element) ? counts : [])
        }.contains(count)
    }
}
