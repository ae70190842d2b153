public import MillraceBasics

/// When the log applies a change of rules (docs/internals/log.md, "Changes that would lose data").
public enum RuleCondition: Hashable, Sendable {
    /// Whatever it takes from keys.
    case always
    /// Only if it takes nothing of value. The proposer's survey of the keys has begun after this entry, and has found
    /// nothing; 0 if it has made none.
    case ifHarmless(surveyed: LogIndex)

    /// The refusal of a change that may be harmless, but needs a new survey to show that.
    package static let needsSurvey: String = "the keys of the rules have not been surveyed since they last changed"
}
