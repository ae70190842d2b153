import MillraceLimiterCore
import MillraceTerminalOutput

/// The key that `millrace top` follows, and its latest state.
struct Following: Sendable {
    /// The `unknown` event of `GET /v1/events`.
    struct Unknown: Decodable, Sendable {
        var reason: String
    }

    /// A rule and a key as bytes, since texts that Swift takes for equal may be different keys.
    struct Subject: Equatable, Sendable {
        let rule: [UInt8]
        let key: [UInt8]
    }

    let rule: String
    let key: String
    private(set) var news = "waiting for the nodes …"
    /// The range and its owner; empty while they are not known.
    private(set) var place = ""
    /// The number of the node that the news come from.
    private(set) var owner: Int?

    init(rule: String, key: String) {
        self.rule = rule
        self.key = key
    }

    /// Reads a rule, a space and a key; nil if the text is not that.
    init?(_ text: String) {
        guard let space = text.firstIndex(of: " "), space > text.startIndex else { return nil }
        self.init(rule: String(text[..<space]), key: String(text[space...].dropFirst()))
    }

    mutating func take(_ state: HotKey) {
        news =
            "\(Screen.count(Double(state.tokens))) of \(Screen.count(Double(state.limit))) tokens left, "
            + "\(Screen.count(state.admittedPerSecond)) admitted/s; "
            + "\(Screen.count(state.refusedPerSecond)) requests refused/s; holders: \(state.holders)"
        owner = state.owner
        place = " (range \(state.range), \(state.owner.map { "node \($0)" } ?? "no owner"))"
    }

    mutating func take(_ unknown: Unknown) { (news, place, owner) = (unknown.reason.visible, "", nil) }

    var title: String { "following \(rule) \(key)".visible }

    var subject: Subject { Subject(rule: Array(rule.utf8), key: Array(key.utf8)) }
}
