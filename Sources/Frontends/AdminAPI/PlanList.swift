/// The answer to `GET /v1/rules/{rule}/plans`: what a command must know before it changes many keys, or their plans.
package struct PlanList: Codable, Equatable, Sendable {
    /// The rule's own limits, then its plans.
    package var plans: [Entry]
    /// `day` if the rule also counts each day.
    package var usageBy: String?
    /// How many keys have a planned end; nil from nodes that do not count them.
    package var plannedEnds: Int?

    package init(plans: [Entry]) { self.plans = plans }

    /// One plan.
    package struct Entry: Codable, Equatable, Sendable {
        /// Nil for the rule's own limits.
        package var name: String?
        /// How many keys have it as their stored plan.
        package var keys: Int?
        /// How many keys get it at a planned end; nil for none.
        package var thenKeys: Int?
        /// The periods of its quotas that have windows, such as `month` or `15m`.
        package var periods: [String]
        package var slidingPeriods: [String]

        package init(name: String?, periods: [String], slidingPeriods: [String] = []) {
            (self.name, self.periods, self.slidingPeriods) = (name, periods, slidingPeriods)
        }
    }
}
