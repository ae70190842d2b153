import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer
import MillraceTerminalOutput

/// `millrace key`: the state of single keys.
struct KeyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "key",
        abstract: "Find, list, show, reset, block or erase keys, set their plans and terms, or grant or refund tokens.",
        discussion: """
              millrace key find user:42
              millrace key show api user:42
              millrace key block api user:42 1h
              millrace key plan api user:42 pro
              millrace key plan api user:42 trial --until 14d --then free
              millrace key grant api user:42 500
              millrace key set api user:42 --start-day 17

            A change is answered once a majority has it, and acts everywhere within a second. It needs a token with \
            the scope keys:RULE. Write -- before a key that begins with a hyphen.

            With the same --id, a change takes effect once, however often you run the command. Grants, refunds, \
            --until and --new-window would have a further effect each time, so they make an id of their own. If such \
            a command fails without knowing its result, it prints the --id to repeat it with.
            """,
        subcommands: [
            Find.self, List.self, Show.self, Reset.self, Block.self, Unblock.self, StorePlan.self, SetTerms.self,
            Grant.self,
            Refund.self, Delete.self, Load.self, History.self,
        ])

    private static let aboutAddresses: String =
        "If the key is an address, this also changes the key of a proxy's visitors from there, such as its IPv6 /64."

    /// The key that a command is about, and where to ask.
    struct Subject: ParsableArguments {
        @Argument(help: "The rule's name.")
        var rule: String

        @Argument(help: #"The key. \xff stands for one byte, as in 'millrace top'."#)
        var key: String

        @Option(
            name: .customLong("plan"),
            help: ArgumentHelp(
                "The plan that the key's requests name. This stores nothing, and a stored plan wins.", valueName: "plan"
            ))
        var requestedPlan: String?

        @Flag(help: "Print the node's answer as JSON.")
        var json: Bool = false

        @OptionGroup var target: Target

        /// A client whose requests name the key.
        func client() throws -> HTTPClient { try HTTPClient(target.http).about(KeyText.key(of: key)) }

        /// Changes the key, and prints `done` and the key's state.
        @discardableResult
        func change(
            _ method: String = "PUT", _ suffix: String = "", body: String, id: ChangeID, needsID: Bool = false,
            done: String, expectsUsage: Bool = false, actions: [KeyRequest.Action] = []
        ) async throws -> KeyStatus? {
            try await send(suffix: suffix, done: done, expectsUsage: expectsUsage, actions: actions) { client, path in
                try await client.change(method, path, body: body, id: id, needsID: needsID)
            }
        }

        /// Makes a request with the key's path, and prints `done` and the key's state. With `expectsUsage`, it says so
        /// if the key looks mistyped. `actions` are those to warn of.
        @discardableResult
        func send(
            suffix: String, done: String?, expectsUsage: Bool = false, actions: [KeyRequest.Action],
            request: (HTTPClient, String) async throws -> HTTPClient.Answer
        ) async throws -> KeyStatus? {
            var status: KeyStatus?
            try await withExitCodes {
                try RulesCommand.checkName(rule)
                let path: String = KeyCommand.path(rule: rule, suffix, plan: requestedPlan)
                let storesPlan: Bool = actions.contains { if case .plan = $0 { true } else { false } }
                let looks: Bool = done != nil && (expectsUsage || suffix == "/grant" || storesPlan)
                let before: KeyStatus? = looks ? await look() : nil
                let answer: HTTPClient.Answer = try await request(client(), path)
                // After a change, the node may not have been able to read the state.
                status = try? JSONDecoder().decode(KeyStatus.self, from: answer.body)
                if json {
                    say(String(decoding: answer.body, as: UTF8.self))
                } else {
                    guard status != nil || done != nil else { throw KeyCommand.notANode(target) }
                    let isBlank: Bool = expectsUsage && (done == nil ? status : before)?.isBlank == true
                    let result: String? =
                        answer.isReplayed ? KeyStatusText.replayed : isBlank ? KeyStatusText.blank : done
                    show(status, result: result)
                }
                guard let status else { return }
                if let visitor = status.visitorKey {
                    warn(
                        "this key does not apply to a reverse proxy's visitors from this address: repeat the command "
                            + "with the key '\(visitor.visible)'")
                }
                KeyWarnings(actions: actions, before: before, after: status).lines.forEach(warn)
            }
            return status
        }

        /// Blocks the key for a time, or ends its block.
        ///
        /// An address may be an application's key as it is written, while a proxy's visitors from there count under
        /// their network. A rule does not say who calls it, so both keys are changed.
        func block(for duration: String?, id: ChangeID) async throws {
            let body: String = #"{"blockFor":\#(duration.map(RuleFile.quoted) ?? "null")}"#
            let done: String = duration.map { "blocked for \($0)" } ?? "unblocked"
            var subject: Subject = self
            try await withExitCodes {
                try RulesCommand.checkName(rule)
                let client: HTTPClient = try client()
                let path: String = KeyCommand.path(rule: rule, plan: requestedPlan)
                let state: Data = try await client.get("GET", path)
                guard let visitor = (try? JSONDecoder().decode(KeyStatus.self, from: state))?.visitorKey else { return }
                _ = try await client.change("PUT", path, body: body, id: id)
                subject.key = visitor
                guard !json else { return }
                show(nil, result: "\(done), like the key of a reverse proxy's visitors from this address")
            }
            try await subject.change(
                body: body, id: id, done: done, expectsUsage: duration == nil && subject.key == key)
        }

        func show(_ status: KeyStatus?, result: String?) {
            say(KeyStatusText.name(of: status?.key ?? key, in: rule) + (result.map { ": " + $0 } ?? ""))
            if let status { say(KeyStatusText.lines(status, now: Date()).joined(separator: "\n")) }
        }

        /// Nil after any failure, which must not keep a change from being tried.
        func look() async -> KeyStatus? {
            let path: String = KeyCommand.path(rule: rule, plan: requestedPlan)
            return try? JSONDecoder().decode(KeyStatus.self, from: await client().get("GET", path))
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a key's plan, block and usage, now and in the window before.",
            discussion: "The usage includes the tokens that open reservations hold, and says how many those are.")

        @OptionGroup var subject: Subject

        func run() async throws {
            try await subject.send(suffix: "", done: nil, expectsUsage: true, actions: []) { client, path in
                try await client.answer("GET", path)
            }
        }
    }

    struct Reset: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Let a key start again: fill its rate, begin new windows, and end its block.",
            discussion: """
                What the key has used stays on the bill; 'millrace key refund' takes tokens off. Its grants end with \
                their windows. Its plan, terms and credits stay.
                """)

        @OptionGroup var subject: Subject
        @OptionGroup var id: ChangeID

        func run() async throws {
            try await subject.change("POST", "/reset", body: "", id: id, done: "reset", expectsUsage: true)
        }
    }

    struct Block: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Refuse all requests of a key for a time.", discussion: KeyCommand.aboutAddresses)

        @OptionGroup var subject: Subject

        @Argument(help: "How long, such as 15m, 1h or 30d.")
        var duration: String

        @OptionGroup var id: ChangeID

        func run() async throws {
            guard let time = DurationText.parse(clamping: duration) else {
                throw ValidationError("the duration must be \(DurationText.shape)")
            }
            try await subject.block(for: DurationText.render(time), id: id)
        }
    }

    struct Unblock: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract:
                "End a key's block. Its usage stays, so its next refusal may block it again: 'reset' prevents that.",
            discussion: KeyCommand.aboutAddresses)

        @OptionGroup var subject: Subject
        @OptionGroup var id: ChangeID

        func run() async throws { try await subject.block(for: nil, id: id) }
    }

    struct StorePlan: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "plan",
            abstract: "Store a key's plan, or remove it. A planned end is cancelled.",
            discussion: """
                  millrace key plan api ann trial --until 14d --then pro
                  millrace key plan api ann pro --start-day 20 --new-window
                  millrace key plan teams acme pro --also members:acme/ann --also members:acme/bob

                The count of the key's window goes on, and what it has used so far is billed under the plan that has \
                counted it. A key that leaves a trial begins a new window. A key's own quota ends with its stored \
                plan. Its cap, billing day, time zone and credits stay.
                """)

        @OptionGroup var subject: Subject

        @Argument(help: "One of the rule's plans.")
        var name: String?

        @Flag(help: "Remove the stored plan.")
        var remove: Bool = false

        @OptionGroup var change: PlanChange
        @OptionGroup var others: OtherKeys
        @OptionGroup var id: ChangeID

        func validate() throws {
            guard remove == (name == nil) else {
                throw ValidationError("write either the plan's name after the key, or --remove")
            }
        }

        func run() async throws {
            let actions: [KeyRequest.Action] = try [.plan(name?.lowercased())] + change.actions()
            let (body, done): (String, String) = (KeyTerm.json(actions), remove ? "plan removed" : "plan stored")
            guard others.names.isEmpty else {
                return try await others.change(with: subject, to: body, id: id, needsID: change.needsID, done: done)
            }
            try await subject.change(body: body, id: id, needsID: change.needsID, done: done, actions: actions)
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Erase a key: its name, usage, plan, terms, credits, history and notices.",
            discussion: """
                This cannot be undone. Export the key's usage first if you have not billed it yet. The key also leaves \
                the rule's trials, and the rule may be a deleted one.
                """)

        @OptionGroup var subject: Subject
        @OptionGroup var others: OtherKeys
        @OptionGroup var id: ChangeID

        func run() async throws {
            guard others.names.isEmpty else {
                return try await others.change(
                    with: subject, to: #"{"erase":true}"#, id: id, needsID: false, done: "erased")
            }
            try await withExitCodes {
                try RulesCommand.checkName(subject.rule)
                let before: KeyStatus? = await subject.look()
                let path: String = KeyCommand.path(rule: subject.rule, plan: nil)
                let answer: HTTPClient.Answer = try await subject.client().change("DELETE", path, body: nil, id: id)
                if subject.json { return say(String(decoding: answer.body, as: UTF8.self)) }
                subject.show(nil, result: answer.isReplayed ? KeyStatusText.replayed : "erased")
                await warnOfOverrides()
                guard before?.isBlank == true, !answer.isReplayed else { return }
                warn("this key had no current usage, plan or block: check its spelling")
            }
        }

        private func warnOfOverrides() async {
            let key: [UInt8] = KeyText.key(of: subject.key)
            for rule in await RulesCommand.readableRules(at: subject.target) ?? []
            where [rule.name, rule.tries].contains(subject.rule)
                && rule.overrides.contains(where: {
                    $0.key.utf8.elementsEqual(rule.hasSecretKeys ? KeyFingerprint.name(of: key) : key)
                })
            {
                warn("the rule '\(rule.name)' still names the key: remove its override, and erase the key again")
            }
        }
    }

    struct History: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show who changed which key and when, newest first.",
            discussion: """
                The cluster remembers the last \(PastKeyChange.maximumCount) resets, as many refunds and other changes, \
                and \(PastKeyChange.maximumGifts) grants and changes of credits. Of a request with many changes, it \
                remembers the first, and all of that last kind.
                """)

        @Argument(help: "Only the keys of this rule.")
        var rule: String?

        @Argument(help: "Only this key.")
        var key: String?

        @Option(help: "How many changes at most: 1 to 1000.")
        var top: Int = 20

        @Flag(help: "Print the node's answer as JSON.")
        var json: Bool = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                var path: String = "/v1/keys/history?top=\(top)"
                if let rule { path += "&rule=" + KeyCommand.encoded(rule.utf8) }
                let data: Data = try await HTTPClient(target.http).about(key.map { Array($0.utf8) }).get("GET", path)
                if json { return print(String(decoding: data, as: UTF8.self)) }
                try RulesCommand.checkCurrent(data, from: target)
                guard let history = try? JSONDecoder().decode(KeyHistory.self, from: data) else {
                    throw KeyCommand.notANode(target)
                }
                print(KeyStatusText.lines(history, top: top).joined(separator: "\n"))
            }
        }
    }

    /// The path and the query of a call about one key. ``HTTPClient/about(_:)`` names the key.
    static func path(rule: String, _ suffix: String = "", plan: String?) -> String {
        "/v1/key\(suffix)?rule=\(encoded(rule.utf8))" + (plan.map { "&plan=" + encoded($0.utf8) } ?? "")
    }

    /// Percent-encodes all but letters and digits.
    static func encoded(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { byte in
            let character = Character(Unicode.Scalar(byte))
            if character.isASCII, character.isLetter || character.isNumber { return String(character) }
            return "%" + String(0x100 + Int(byte), radix: 16, uppercase: true).dropFirst()
        }.joined()
    }

    static func notANode(_ target: Target) -> StartFailure {
        StartFailure(.failed, "what answers at \(target.http) is not a Millrace node")
    }
}
