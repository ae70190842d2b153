import MillraceLimiterCore
import MillraceRuleFiles

extension LimitStanding {
    /// A quota's period, as the field `per` of an answer has it: `month`, or `15m`.
    var per: String { unit?.name ?? DurationText.render(window) }
}
