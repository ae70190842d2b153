/// The rules for which a token may do something: all of them, or those whose names have one of some prefixes.
public struct RuleReach: Hashable, Sendable {
    /// Nil for all rules. So a token without prefixes pays for one comparison.
    private let prefixes: [String]?

    public static var all: RuleReach { RuleReach(unchecked: nil) }

    /// An empty prefix stands for all rules.
    public init(prefixes: [String]) { self.prefixes = prefixes.contains("") ? nil : prefixes }

    private init(unchecked prefixes: [String]?) { self.prefixes = prefixes }

    /// Only such a reach has the keys that belong to no rule, such as those of `CL.THROTTLE`.
    public var isAll: Bool { prefixes == nil }

    public var isEmpty: Bool { prefixes?.isEmpty == true }

    /// Whether it has the rule with this name, and so all rules whose names begin with it.
    public func includes(_ rule: String) -> Bool { includes(bytes: rule.utf8) }

    public func includes(bytes rule: some Collection<UInt8>) -> Bool {
        prefixes?.contains { rule.starts(with: $0.utf8) } ?? true
    }
}
