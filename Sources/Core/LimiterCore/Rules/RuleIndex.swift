/// Another way to find rules than by their names, such as Envoy's descriptors.
///
/// A ``RuleDirectory`` carries its index, so that both change at the same instant. An index that was published by
/// itself could name a rule that the directory does not have yet, and the request would pass without a limit.
public protocol RuleIndex: AnyObject, Sendable {
    /// Whether callers can give tokens back to this rule without a reservation.
    func takesTokensBack(ruleNamed name: String) -> Bool
    /// Whether a request can bring a limit that replaces this rule's.
    func takesLimitsOfCallers(ruleNamed name: String) -> Bool
}

extension RuleIndex {
    public func takesLimitsOfCallers(ruleNamed name: String) -> Bool { false }
}
