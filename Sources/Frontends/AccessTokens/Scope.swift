import MillraceLimiterCore

/// One thing that a token allows. Its text form is the one in token files.
public enum Scope: Hashable, Sendable, CustomStringConvertible {
    /// `decide`: ask for permits, over any protocol.
    case decide
    /// `read`: look at rules, their history, the cluster, busy keys and metrics.
    case read
    /// `rules:PREFIX`: change the rules whose names begin with the prefix. An empty prefix means all rules.
    case rules(prefix: String)
    /// `keys:PREFIX`: show, change, refund and erase the keys of the rules whose names begin with the prefix, and read
    /// their usage and notices. An empty prefix means all rules.
    case keys(prefix: String)
    /// `journal`: read the journal of all rules, acknowledge its lines, and add and remove its readers.
    case journal
    /// `admin`: everything.
    case admin

    /// All scopes, for help and error messages.
    public static let choices = "decide, read, rules:PREFIX, keys:PREFIX, journal or admin"

    /// Reads the text form. Nil if it is not a scope.
    public init?(_ text: some StringProtocol) {
        switch text {
        case "decide": self = .decide
        case "read": self = .read
        case "journal": self = .journal
        case "admin": self = .admin
        default:
            guard let colon = text.firstIndex(of: ":") else { return nil }
            let prefix = String(text[colon...].dropFirst())
            guard prefix.isEmpty || Rule.isName(prefix) else { return nil }
            switch text[..<colon] {
            case "rules": self = .rules(prefix: prefix)
            case "keys": self = .keys(prefix: prefix)
            default: return nil
            }
        }
    }

    public var description: String {
        switch self {
        case .decide: "decide"
        case .read: "read"
        case .rules(let prefix): "rules:" + prefix
        case .keys(let prefix): "keys:" + prefix
        case .journal: "journal"
        case .admin: "admin"
        }
    }

    /// Whether this scope includes `other`. Changing one rule requires `rules:` with the rule's full name.
    func includes(_ other: Scope) -> Bool {
        switch (self, other) {
        case (.admin, _): true
        case (.rules(let prefix), .rules(let wanted)), (.keys(let prefix), .keys(let wanted)):
            wanted.utf8.starts(with: prefix.utf8)
        default: self == other
        }
    }
}
