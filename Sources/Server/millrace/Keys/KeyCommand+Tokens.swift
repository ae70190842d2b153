import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

extension KeyCommand {
    /// `millrace key grant`.
    struct Grant: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Add tokens to the current window of each of a key's quotas, or add or take back credits.",
            discussion: "The command warns if the key is unknown, or if its plan has no quota with windows.")

        @OptionGroup var subject: Subject

        @Argument(help: "How many tokens.")
        var tokens: UInt64

        @Flag(help: "Add credits, which last until they are spent.")
        var lasting: Bool = false

        @Flag(help: "With --lasting, take so many credits back, or all that are left if those are fewer.")
        var takeBack: Bool = false

        @OptionGroup var id: ChangeID

        func validate() throws {
            if takeBack, !lasting { throw ValidationError("only credits can be taken back: add --lasting") }
        }

        func run() async throws {
            let count: String = KeyStatusText.count(tokens, lasting ? "credit" : "token")
            let amount: Int64 = Int64(clamping: tokens) * (takeBack ? -1 : 1)
            try await subject.send(
                suffix: "/grant", done: takeBack ? "took back up to \(count)" : "granted \(count)",
                actions: takeBack ? [] : [lasting ? .credit(amount) : .grant(amount)]
            ) { client, path in
                try await client.change(
                    "POST", path, body: #"{"tokens":\#(amount),"lasting":\#(lasting)}"#, id: id, needsID: true)
            }
        }
    }

    /// `millrace key refund`.
    struct Refund: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Take tokens off a key's current windows, as for a call that your service has failed.",
            discussion:
                """
                The tokens come off the latest plan first. They lower the overage, and then credits come back. The \
                usage never falls below 0, and a rate gets nothing.
                """)

        @OptionGroup var subject: Subject

        @Argument(help: "How many tokens.")
        var tokens: UInt64

        @OptionGroup var id: ChangeID

        func run() async throws {
            try await withExitCodes {
                try RulesCommand.checkName(subject.rule)
                guard let key = String(validating: KeyText.key(of: subject.key), as: UTF8.self) else {
                    throw StartFailure(.failed, "a refund needs a key in UTF-8: use 'millrace key set --used' instead")
                }
                let plan: String = subject.requestedPlan.map { #","plan":\#(RuleFile.quoted($0))"# } ?? ""
                let body: String =
                    #"{"rule":"\#(subject.rule)","key":\#(RuleFile.quoted(key)),"cost":\#(tokens)\#(plan)}"#
                let answer: HTTPClient.Answer = try await HTTPClient(subject.target.http).change(
                    "POST", "/v1/refund", body: body, id: id, needsID: true)
                if subject.json { return say(String(decoding: answer.body, as: UTF8.self)) }
                guard let returned = (try? JSONDecoder().decode([String: Int64].self, from: answer.body))?["returned"]
                else { throw KeyCommand.notANode(subject.target) }
                let done: String = "refunded \(KeyStatusText.count(returned, "token"))"
                subject.show(await subject.look(), result: answer.isReplayed ? KeyStatusText.replayed : done)
                guard returned < tokens, !answer.isReplayed else { return }
                warn("the key had used fewer tokens than that in its current windows")
            }
        }
    }
}
