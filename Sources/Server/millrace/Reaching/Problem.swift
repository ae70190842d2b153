import MillraceAdminAPI
import MillraceTerminalOutput

/// The body of an answer with an error.
///
/// A node words it for callers of HTTP, so it is reworded here for the users of commands.
struct Problem: Decodable {
    var title: String?
    var detail: String?
    var remedy: String?
    /// Set if an export must name one of these periods.
    var periods: [String]?
    /// One of these three is set if an export cannot be complete.
    var missingUntil: String?
    var incomplete: Bool?
    var restored: KeyList.Restored?
    /// Set if a change of rules would lose data.
    var losses: [LossList.Entry]?

    /// What a node advises, and the same for the user of a command.
    private static let remedies: [(call: String, command: String)] = [
        ("PUT /v1/rules/{name}", "'millrace rules apply'"), ("GET /v1/rules", "'millrace rules list'"),
        ("GET /v1/history", "'millrace rules history'"), ("GET /v1/keys/history", "'millrace key history'"),
        ("GET /v1/cluster", "'millrace status'"), ("GET /v1/members", "'millrace member list'"),
        ("GET /v1/clock", "'millrace clock'"),
        ("send it again with the same 'Idempotency-Key', at any node", "repeat it only with the same --id"),
        ("use 'next' of the last answer", "use a cursor from 'millrace notices --json'"),
        ("send it again with '?force=true'", "run the command again with --force"),
        ("send it again", "run the command again"),
        ("use one of these paths", "check the node's URL, or upgrade the node"),
    ]

    /// The detail and the remedy, in terms of commands and their options.
    var explanation: [String] {
        let detail: String? = self.detail?.replacing(#/^body, byte \d+: /#, with: "")
            .replacing(#/^the parameter '(top|part|prefix|since|above)' is/#) { "--\($0.1) is" }
            .replacing("this 'Idempotency-Key'", with: "this --id").replacing(#"{"month":1234} or "#, with: "")
        let remedy: String? = self.remedy.map { remedy in
            if let periods { return "add " + (periods + ["all"]).map { "--per " + $0 }.joined(separator: ", or ") }
            if restored != nil { return "run one of these; --partial prints the rows without those calls" }
            if incomplete == true {
                return "load the missing keys with 'millrace key load'; --partial prints the others"
            }
            if let missingUntil { return "use --since \(missingUntil) or later; --partial prints what is kept" }
            // The command has written the JSON, from its user's values.
            if remedy.hasPrefix("send JSON such as") { return "correct the value; nothing was changed" }
            return Self.remedies.reduce(remedy) { $0.replacing($1.call, with: $1.command) }
        }
        return (losses?.map(\.text.visible) ?? [detail].compactMap(\.self)) + [remedy].compactMap(\.self)
    }
}
