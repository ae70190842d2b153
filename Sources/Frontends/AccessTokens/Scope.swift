import MillraceLimiterCore

/// One thing that a token allows. Its text form is the one in token files.
///
/// A prefix limits a scope to the rules whose names begin with it. An empty prefix means all rules.
public enum Scope: Hashable, Sendable, CustomStringConvertible {
    /// `decide` or `decide:PREFIX`: ask for permits, over any protocol.
    case decide(prefix: String)
    /// `read` or `read:PREFIX`: look at rules, their history, keys and metrics, and at the cluster.
    case read(prefix: String)
    /// `rules:PREFIX`: list, try, change and roll back rules, and read their history.
    case rules(prefix: String)
    /// `keys:PREFIX`: show, change, refund and erase keys, and read their usage and notices.
    case keys(prefix: String)
    /// `reset:PREFIX`: reset a key whose name the caller knows, as after a successful login.
    case reset(prefix: String)
    /// `journal`: read the journal of all rules, acknowledge its lines, and add and remove its readers.
    case journal
    /// `admin`: everything.
    case admin

    public static var decide: Scope { .decide(prefix: "") }
    public static var read: Scope { .read(prefix: "") }

    /// All scopes, for help and error messages.
    public static let choices =
        "decide, decide:PREFIX, read, read:PREFIX, rules:PREFIX, keys:PREFIX, reset:PREFIX, journal or admin"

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
            // `decide:$TEAM` with an empty variable must not allow everything.
            case "decide" where !prefix.isEmpty: self = .decide(prefix: prefix)
            case "read" where !prefix.isEmpty: self = .read(prefix: prefix)
            case "rules": self = .rules(prefix: prefix)
            case "keys": self = .keys(prefix: prefix)
            case "reset": self = .reset(prefix: prefix)
            default: return nil
            }
        }
    }

    public var description: String {
        switch self {
        case .decide(let prefix): prefix.isEmpty ? "decide" : "decide:" + prefix
        case .read(let prefix): prefix.isEmpty ? "read" : "read:" + prefix
        case .rules(let prefix): "rules:" + prefix
        case .keys(let prefix): "keys:" + prefix
        case .reset(let prefix): "reset:" + prefix
        case .journal: "journal"
        case .admin: "admin"
        }
    }

    /// It is empty if the scope is about all rules.
    var prefix: String {
        switch self {
        case .decide(let prefix), .read(let prefix), .rules(let prefix), .keys(let prefix), .reset(let prefix): prefix
        case .journal, .admin: ""
        }
    }

    /// The scope as an error may name it. A prefix from a request may be any text, and then only all rules would do.
    public var nameable: Scope {
        guard !Rule.isName(prefix) else { return self }
        return switch self {
        case .decide: .decide
        case .read: .read
        case .rules: .rules(prefix: "")
        case .keys: .keys(prefix: "")
        case .reset: .reset(prefix: "")
        case .journal, .admin: self
        }
    }

    /// Whether this scope includes `other`. What is done to one rule needs a scope with the rule's full name.
    func includes(_ other: Scope) -> Bool { includesKind(of: other) && other.prefix.utf8.starts(with: prefix.utf8) }

    /// Whether it would include `other` if their prefixes were the same.
    func includesKind(of other: Scope) -> Bool {
        switch (self, other) {
        case (.admin, _), (.decide, .decide), (.read, .read), (.rules, .rules), (.keys, .keys), (.keys, .reset),
            (.reset, .reset), (.journal, .journal):
            true
        default: false
        }
    }
}
