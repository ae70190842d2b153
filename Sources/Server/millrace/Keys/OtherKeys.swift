import ArgumentParser
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles

/// The option that gives a command's change to further keys, under any rules.
struct OtherKeys: ParsableArguments {
    @Option(
        name: .customLong("also"),
        help: ArgumentHelp(
            "A further key that gets the same change, all or none. Give it up to 15 times.", valueName: "rule:key"))
    var names: [String] = []

    func validate() throws {
        guard names.count < KeyRequest.maximumParts else {
            throw ValidationError("--also can be given \(KeyRequest.maximumParts - 1) times at most")
        }
        guard names.allSatisfy({ $0.utf8.contains(UInt8(ascii: ":")) }) else {
            throw ValidationError("--also needs a rule and a key, as in --also members:acme/ann")
        }
    }

    /// Gives the subject's key and the others the fields of one JSON object, and prints `done` for each.
    func change(with subject: KeyCommand.Subject, to fields: String, id: ChangeID, needsID: Bool, done: String)
        async throws
    {
        let others: [(rule: String, key: String)] = names.map { name in
            let parts = name.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
            return (String(decoding: parts[0], as: UTF8.self), String(decoding: parts[1], as: UTF8.self))
        }
        let all: [(rule: String, key: String)] = [(subject.rule, subject.key)] + others
        guard subject.requestedPlan == nil else { throw ValidationError("--plan does not go with --also: omit it") }
        let changes: [String] = try all.map { rule, key in
            guard let text = String(validating: KeyText.key(of: key), as: UTF8.self) else {
                throw ValidationError("with --also, keys must be text: change a key with other bytes by itself")
            }
            return #"{"rule":\#(RuleFile.quoted(rule)),"key":\#(RuleFile.quoted(text)),"# + fields.dropFirst()
        }
        try await withExitCodes {
            let answer: HTTPClient.Answer = try await HTTPClient(subject.target.http).change(
                "POST", "/v1/changes", body: #"{"changes":[\#(changes.joined(separator: ","))]}"#, id: id,
                needsID: needsID)
            if subject.json { return say(String(decoding: answer.body, as: UTF8.self)) }
            for (rule, key) in all {
                say(KeyStatusText.name(of: key, in: rule) + ": " + (answer.isReplayed ? KeyStatusText.replayed : done))
            }
        }
    }
}
