package import MillraceLimiterCore

/// Rules, and the requests for their keys.
package struct Workload: Equatable, Sendable {
    /// A rule in a form that faults can change.
    package struct RuleTerms: Equatable, Sendable {
        package var name: String
        package var tokens: Int64
        /// Nanoseconds.
        package var period: Int64
        package var burst: Int64
        /// The maximum time that a request waits for its turn, in nanoseconds. 0 refuses it at once.
        package var delay: Int64
        package var isExact: Bool
        /// `deny`, `share` or `allow`.
        package var onIsolation = "deny"
        /// In percent of the burst. It is nil if nothing is reserved.
        package var reserveForCritical: Int?
        /// A user's rule that has more than these fields. They still take the place of its own.
        var whole: Rule?

        package init(
            _ name: String, _ tokens: Int64, per period: Int64 = 1_000_000_000, burst: Int64, delay: Int64 = 0,
            isExact: Bool = false
        ) {
            self.name = name
            self.tokens = tokens
            self.period = period
            self.burst = burst
            self.delay = delay
            self.isExact = isExact
        }

        package func with(onIsolation: String) -> Self {
            var copy = self
            copy.onIsolation = onIsolation
            return copy
        }

        package func with(reserveForCritical: Int?) -> Self {
            var copy = self
            copy.reserveForCritical = reserveForCritical
            return copy
        }

        package func rule() throws -> Rule {
            if let whole, !whole.limitsRate { return whole }
            let limit = try Limit(tokens: tokens, per: period, burst: burst)
            if var rule = whole {
                (rule.limit, rule.onLimit, rule.exact) = (limit, delay > 0 ? .delay(delay) : .reject, isExact)
                return try rule.reserving(percentForCritical: reserveForCritical ?? 0)
            }
            // Loans are where faults can do harm. Probes measure what users get by default.
            let lends: Bool = BucketTerms(limit).hasRareTokens && !isExact && !name.hasPrefix("probe-")
            return try Rule(
                name: name, limit: limit,
                onLimit: delay > 0 ? .delay(delay) : .reject, onIsolation: RuleTerms.isolation(onIsolation),
                exact: isExact
            ).reserving(percentForCritical: reserveForCritical ?? 0).lending(lends)
        }

        private static func isolation(_ word: String) -> OnIsolation {
            switch word {
            case "allow": .allow
            case "share": .share
            default: .deny
            }
        }
    }

    package struct Load: Equatable, Sendable {
        package enum Pattern: Equatable, Sendable {
            /// At random intervals.
            case steady
            /// Bursts of requests, with idle time between them.
            case bursts(every: Int64, of: Int)
        }

        package var rule: String
        /// The number of keys. Each request picks one at random.
        package var keys: Int
        /// The number of requests a second at each node, or of all calls of a ``service``.
        package var perSecond: Double
        package var minimumCost: Int64
        package var maximumCost: Int64
        package var pattern: Pattern
        /// The node that gets this load; nil for all nodes.
        package var onlyNode: Int?
        /// Whether the load would use up an ideal bucket. If so, the liveness phase checks how much was granted.
        package var isOverDemand: Bool
        /// The percentage of critical requests; nil for none.
        package var criticalPercent: Int?
        /// The plan that its requests name.
        package var plan: String?
        /// The name of its only key; nil to number the keys.
        package var keyName: String?
        /// How long a caller keeps a slot, in nanoseconds.
        package var work: Int64?
        /// Nil if the callers sit in the nodes, and ask only once.
        package var service: Service?

        package init(
            _ rule: String, keys: Int = 1, perSecond: Double, cost: ClosedRange<Int64> = 1...1,
            pattern: Pattern = .steady, isOverDemand: Bool = false
        ) {
            self.rule = rule
            self.keys = keys
            self.perSecond = perSecond
            minimumCost = cost.lowerBound
            maximumCost = cost.upperBound
            self.pattern = pattern
            self.isOverDemand = isOverDemand
        }

        package func with(onlyNode: Int?) -> Self {
            var copy = self
            copy.onlyNode = onlyNode
            return copy
        }

        package func with(criticalPercent: Int?) -> Self {
            var copy = self
            copy.criticalPercent = criticalPercent
            return copy
        }
    }

    package var name: String
    package var rules: [RuleTerms]
    package var loads: [Load]
    /// What the answer of a service must meet.
    package var expectations: [Expectation] = []

    package init(name: String, rules: [RuleTerms], loads: [Load]) {
        self.name = name
        self.rules = rules
        self.loads = loads
    }
}
