import MillraceAccounts
import MillraceLimiterCore

/// The restores that have led to this cluster, so that an export can say which calls it lacks. Once somebody has closed
/// them, they are forgotten.
struct Restores: Hashable, Sendable {
    /// Oldest first. The last one has no end until the first batch after it.
    var all: [Restore] = []
    /// The rules under which they are closed already.
    var closedRules: Set<String> = []

    /// Beyond so many, the oldest two become one.
    static let maximumCount: Int = 16

    /// Notes a restore of a backup that has all calls up to this time.
    mutating func add(backupAt time: Int64) {
        follow(time)
        closedRules = []
        all.append(Restore(backupAt: time, at: Period.latestTime))
        if all.count > Restores.maximumCount { all[...1] = [all[0].joined(with: all[1])] }
    }

    /// Takes the time of a batch. No restore is later, even if an operator has set the clock back.
    mutating func follow(_ now: Int64) {
        guard let last = all.last, last.at > now else { return }
        all = all.map { Restore(backupAt: min($0.backupAt, now), at: min($0.at, now)) }
    }

    /// Closes them under one of the `rules` in force, or else under all.
    mutating func close(rule: String?, among rules: [VersionedRule]) {
        guard let rule, !all.isEmpty else {
            self = Restores()
            return
        }
        closedRules = closedRules.union([rule]).filter { rules.place(ofRule: $0) != nil }
    }

    /// Those that may have fallen into a window of an export, as one; nil if there are none.
    ///
    /// It goes by the rule and not by the rows: a key that has made calls only after the backup has no row.
    func affecting(_ query: KeyQuery, under policy: @autoclosure () -> AccountPolicy, at now: Int64) -> Restore? {
        guard !all.isEmpty, let usage = query.usage, case let policy = policy(), !closedRules.contains(policy.name)
        else { return nil }
        let starts: [Int64] = zip(policy.periods, policy.spans).filter { query.wants($0.0) }.map { period, kept in
            let length: Int64 = period.span(ofWindows: 1)
            return switch usage {
            case .current: now - length
            case .previous: now - 2 * length
            case .since(let time): max(time, now - kept) - length
            }
        }
        guard let start = starts.min() else { return nil }
        return all.filter { $0.at > start }.reduce(nil) { $0?.joined(with: $1) ?? $1 }
    }
}
