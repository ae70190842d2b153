import MillraceLimiterCore

extension RuleChange {
    /// Why a log of this format must not get the change: a node of the last release could not read it.
    package func refusal(in format: Format) -> String? {
        guard format < .audit else { return nil }
        let remedy: String = "needs log format \(Format.audit.rawValue): upgrade all nodes first"
        switch self {
        case .put(let rule) where rule.bookkeeping.billsNobody: return "rule '\(rule.name)': 'keepWindows: 0' \(remedy)"
        case .attributeMove: return "the author of a move \(remedy)"
        default: return nil
        }
    }
}
