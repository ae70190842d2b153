import MillraceLimiterCore
import MillraceRuleFiles

/// Follows a node's refusals of new keys, and says when to tell operators which limit has no room.
struct KeyShortage {
    /// What to do about a refusal.
    enum Notice {
        /// A shortage begins: write it to the log and to the timeline.
        case begins
        /// It still lasts: write it to the log again.
        case lasts
    }

    private var refusedAt: ClockTime?
    private var noticedAt = ClockTime(ns: 0)

    /// How long a shortage lasts after its last refusal, in nanoseconds. Otherwise the warning would flicker.
    private static let memory: Int64 = 10_000_000_000
    private static let noticeInterval: Int64 = 60_000_000_000

    func lasts(at now: ClockTime) -> Bool { refusedAt.map { now - $0 < KeyShortage.memory } ?? false }

    /// The node has refused a new key since the last call.
    mutating func refused(at now: ClockTime) -> Notice? {
        let isNew: Bool = !lasts(at: now)
        refusedAt = now
        guard isNew || now - noticedAt >= KeyShortage.noticeInterval else { return nil }
        noticedAt = now
        return isNew ? .begins : .lasts
    }
}

extension BudgetedLimit {
    /// Its name for operators.
    func name(in directory: RuleDirectory?) -> String {
        switch self {
        case .rule(let hash):
            guard let directory, let at = directory.ruleHashes.firstIndex(of: hash) else { return "a deleted rule" }
            return "the rule '\(directory.rules[at].rule.name)'"
        case .rate(let terms):
            // The time of each token was rounded up to a nanosecond.
            let milliseconds: Int64 = max(1, terms.tolerance / 1_000_000)
            let period: String = DurationText.render(milliseconds * 1_000_000)
            return "the callers' own limit of \(terms.tokens(in: terms.tolerance)) per \(period)"
        case .window(let window): return "the callers' own window of \(window.tokens)"
        case .plainKeys: return "the store for Redis libraries"
        }
    }
}
