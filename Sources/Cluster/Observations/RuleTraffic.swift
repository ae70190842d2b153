/// The requests per second for one rule.
public struct RuleTraffic: Equatable, Sendable {
    public var rule: String
    /// The active rule that this trial rule runs alongside; nil if this is not a trial.
    public var tries: String?
    public var allowed: Double = 0
    public var limited: Double = 0
    /// Over the limit, and allowed because the rule is a shadow rule.
    public var shadowed: Double = 0
    public var unavailable: Double = 0
    /// The requests that a node or a client decided without asking an owner.
    public var decidedInPlace: Double = 0
    /// Tokens that embedded clients spent from their allowances.
    public var clientTokens: Double = 0

    public init(rule: String) { self.rule = rule }

    public var requests: Double { allowed + limited + shadowed + unavailable }

    /// Adds another node's figures for the same rule.
    mutating func add(_ other: RuleTraffic) { figures = zip(figures, other.figures).map { $0 + $1 } }

    /// All figures, in wire order.
    var figures: [Double] {
        get { [allowed, limited, shadowed, unavailable, decidedInPlace, clientTokens] }
        set {
            (allowed, limited, shadowed) = (newValue[0], newValue[1], newValue[2])
            (unavailable, decidedInPlace, clientTokens) = (newValue[3], newValue[4], newValue[5])
        }
    }
}
