/// Something of value that a change of rules would take from the keys of one rule.
public struct RuleLoss: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        /// All rows of this period would leave the export.
        case usage(Period)
        /// The older rows of this period would, because the rule would keep fewer.
        case olderUsage(Period)
        /// The plan is stored for keys.
        case plan(String)
        /// The plan follows the planned end of keys.
        case nextPlan(String)
        /// Keys' last calls have named the plan, in windows that are still open.
        case namedPlan(String)
        /// Keys have a quota of their own for this period.
        case ownQuota(Period)
        /// Keys have a quota, a cap, a start day or a time zone of their own.
        case terms
        case credits
        /// The journal would no longer explain this period. That needs no keys.
        case journal(Period)
        /// Fingerprints would replace the keys' names.
        case names
        /// The keys would come with a scheme such as `Bearer`, or no longer with one, and so count as other keys.
        case scheme
        /// The rule would be deleted, although it has had calls lately. That needs no keys.
        case calls
    }

    public let rule: String
    public let kind: Kind
    /// How many keys are affected.
    public private(set) var keys: Int
    /// The first few of those keys.
    public private(set) var examples: [[UInt8]] = []

    /// Keys with usage are counted up to this number, since each has to be read whole.
    package static let mostKeysWithUsage: Int = 10_000
    /// How long a call keeps its rule from being deleted.
    package static let minutesOfCalls: Int = 10
    private static let mostExamples: Int = 3

    public init(rule: String, kind: Kind, keys: Int = 0) { (self.rule, self.kind, self.keys) = (rule, kind, keys) }

    /// Whether more keys may be affected than were counted.
    public var isCutShort: Bool { kind.isUsage && keys >= RuleLoss.mostKeysWithUsage }

    /// Counts a key.
    public mutating func add(_ key: @autoclosure () -> [UInt8]) {
        guard !isCutShort else { return }
        keys += 1
        if examples.count < RuleLoss.mostExamples { examples.append(key()) }
    }

    /// The loss in words, without the names of keys.
    public var text: String {
        let count: String = (isCutShort ? "at least " : "") + "\(keys) key\(keys == 1 ? "" : "s")"
        return switch kind {
        case .usage(let period): "\(rule): the usage per \(period.name) of \(count) would leave the export"
        case .olderUsage(let period): "\(rule): older usage per \(period.name) of \(count) would be deleted"
        case .plan(let name): "\(rule): the plan '\(name)' is stored for \(count)"
        case .nextPlan(let name): "\(rule): the plan '\(name)' follows the planned end of \(count)"
        case .namedPlan(let name): "\(rule): the calls of \(count) name the plan '\(name)', and would get errors"
        case .ownQuota(let period): "\(rule): the own quota per \(period.name) of \(count) would no longer count"
        case .terms: "\(rule): the own terms of \(count) would be lost"
        case .credits: "\(rule): the credits of \(count) would be lost"
        case .journal(let period): "\(rule): the journal would no longer record the usage per \(period.name)"
        case .names:
            "\(rule): fingerprints would replace the names of \(count) for good, unless 'key' has 'secret: false'"
        case .scheme:
            "\(rule): \(count) would count under other names, since only Authorization has a scheme in its keys"
        case .calls: "\(rule): it has had calls in the last \(RuleLoss.minutesOfCalls) minutes, and would be deleted"
        }
    }
}

extension RuleLoss.Kind {
    /// Whether it is found by reading a key's usage.
    package var isUsage: Bool {
        switch self {
        case .usage, .olderUsage, .namedPlan, .names, .scheme: true
        case .plan, .nextPlan, .ownQuota, .terms, .credits, .journal, .calls: false
        }
    }
}
