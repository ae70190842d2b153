/// A rule's move from its owners to the log, as the cluster remembers it.
public struct PastRuleMove: Hashable, Sendable {
    /// The index of the log entry that has moved the rule.
    public var version: UInt64
    public var name: String
    /// Whose call or change has moved it. It is unknown if the caller's node could not tell the log.
    public var origin: ChangeOrigin
    /// Completes "the log counts this rule because of …".
    public var cause: String

    public init(version: UInt64, name: String, origin: ChangeOrigin, cause: String) {
        self.version = version
        self.name = name
        self.origin = origin
        self.cause = cause
    }
}
