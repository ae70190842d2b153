import MillraceBasics
import MillraceLimiterCore

// What a rule remembers of its earlier versions. Before format 11, each version had records of its own, and no sequence
// of changes may refill those (decision 13).
// `axis` is always the latest time up to which any owner may have handed out slack.

extension VersionedRule {
    /// A margin on the time that a rule's buckets take to refill: an hour for requests that waited, and an hour for
    /// axes that are behind others. A restart of all nodes sets an idle range's axis back by up to a minute.
    private static let spareTime = 2 * Rule.maximumDelay

    /// The rule after a change. It keeps its version if the arithmetic is the same. Otherwise it gets a new one, and
    /// remembers those earlier ones whose buckets may not have refilled yet. Versions after `lastLegacy` have no such
    /// buckets.
    func changed(to rule: Rule, version: UInt64, axis: AxisTime, format: Format, lastLegacy: UInt64 = .max)
        -> VersionedRule
    {
        let isSameArithmetic =
            rule.limit == self.rule.limit && rule.overrides == self.rule.overrides && rule.exact == self.rule.exact
            && rule.quotas == self.rule.quotas && rule.plans == self.rule.plans && rule.blockFor == self.rule.blockFor
        guard !isSameArithmetic else { return VersionedRule(rule: rule, version: self.version, previous: previous) }
        // Nothing was handed out under a version that the same log entry replaces.
        guard self.version != version else { return VersionedRule(rule: rule, version: version, previous: previous) }
        var next = VersionedRule(rule: rule, version: version, previous: [current] + previous)
        if format >= .members {
            next.previous[0].refilled = self.version <= lastLegacy ? current.refilled(after: axis) : .never
            let kept = format >= .keys ? VersionedRule.maximumRecent : 0
            next.previous = next.previous.prefix(kept) + next.previous.dropFirst(kept).filter { $0.refilled > axis }
        } else {
            next.previous = Array(next.recent)
        }
        return next
    }

    /// The reason why the rule has too many earlier versions; nil if it is within the limit.
    func refusal(axis: AxisTime) -> String? {
        guard previous.count > VersionedRule.maximumPrevious, let first = previous.map(\.refilled).min() else {
            return nil
        }
        let minutes = (first - axis) / 60_000_000_000 + 1
        let wait = minutes < 600 ? "\(minutes) minutes" : "\(minutes / 60 + 1) hours"
        return "the limits of rule '\(rule.name)' have changed \(VersionedRule.maximumPrevious) times, and its buckets "
            + "have not refilled since: another change would refill them. Try again in \(wait)"
    }

    /// Records when the earlier versions will have refilled, unless that is already known.
    mutating func noteRefilling(after axis: AxisTime) {
        for i in previous.indices where previous[i].refilled == Earlier.unknown {
            previous[i].refilled = previous[i].refilled(after: axis)
        }
    }

    /// The axis time by which all of the rule's buckets have refilled, under every version that it remembers.
    func refilled(after axis: AxisTime) -> AxisTime {
        ([current] + previous).reduce(.never) { max($0, $1.refilled(after: axis)) }
    }
}

extension VersionedRule.Earlier {
    fileprivate func refilled(after axis: AxisTime) -> AxisTime {
        axis + overrides.reduce(limit.tolerance) { max($0, $1.limit.tolerance) } + VersionedRule.spareTime
    }
}
