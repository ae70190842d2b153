package import MillraceAccounts
package import MillraceClusterState
import MillraceLimiterCore

// What a change of rules would do, as far as this node's replica knows.

extension NodeRuntime {
    /// Whether the log has ``RuleCondition/ifHarmless(surveyed:)``.
    package var logChecksLosses: Bool { state.format >= .rows }

    /// Why these changes must not reach the log; nil if they may.
    func refusal(ofProposing changes: [RuleChange]) -> String? {
        state.refusal(ofSize: changes) ?? IneffectiveRules.refusal(of: changes, to: state.rules.map(\.rule))
    }

    /// Begins to look for what these changes would take from keys. Throws if the cluster would refuse them anyway.
    package func survey(of changes: [RuleChange]) throws(RuleRefusal) -> LossSurvey {
        if let reason = refusal(ofProposing: changes) { throw RuleRefusal(reason) }
        return try state.survey(of: changes)
    }

    /// The survey after one more short step.
    package func advanced(_ survey: LossSurvey) -> LossSurvey {
        var next: LossSurvey = survey
        next.advance(in: state.accounts)
        return next
    }
}
