/// Who changed rules, and when. It is informational only: no decision depends on it.
public struct ChangeOrigin: Hashable, Sendable {
    /// The name of an access token, or `user:NAME` on a node that requires none. Empty if the author is unknown.
    public let author: String
    /// The wall-clock time on the node that accepted the change, in milliseconds since 1970.
    public let wallTimeMs: Int64

    /// The maximum length of an author, in bytes. The rest is cut off.
    public static let maximumAuthorBytes = 80
    /// For changes of unknown origin.
    public static let unknown = ChangeOrigin(author: "", wallTimeMs: 0)

    public init(author: String, wallTimeMs: Int64) {
        var author = author
        while author.utf8.count > ChangeOrigin.maximumAuthorBytes { author.unicodeScalars.removeLast() }
        self.author = author
        self.wallTimeMs = wallTimeMs
    }
}

/// A change of one rule, as the cluster remembers it.
public struct PastRuleChange: Hashable, Sendable {
    /// The index of the log entry with the change. All rules can be rolled back to this version.
    public var version: UInt64
    public var name: String
    public var origin: ChangeOrigin
    /// Nil if the change added the rule.
    public var before: Rule?
    /// Nil if the change deleted the rule.
    public var after: Rule?

    public init(version: UInt64, name: String, origin: ChangeOrigin, before: Rule?, after: Rule?) {
        self.version = version
        self.name = name
        self.origin = origin
        self.before = before
        self.after = after
    }
}
