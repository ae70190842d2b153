public import MillraceLimiterCore

/// A change of a domain's tree, as the cluster remembers it. The changes of its rules are remembered separately.
public struct PastDomainChange: Hashable, Sendable {
    /// The index of the log entry with the change.
    public var version: UInt64
    public var origin: ChangeOrigin
    /// Nil if the change added the domain.
    public var before: Domain?
    /// Nil if the change deleted the domain.
    public var after: Domain?

    public init(version: UInt64, origin: ChangeOrigin, before: Domain?, after: Domain?) {
        self.version = version
        self.origin = origin
        self.before = before
        self.after = after
    }
}
