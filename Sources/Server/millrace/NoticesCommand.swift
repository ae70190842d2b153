import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

/// `millrace notices`: the keys that have reached a share of a quota or their cap, or whose credits run low.
struct NoticesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "notices",
        abstract: "Print which keys have reached a share of a quota or their cap, or are low on credits, oldest first.",
        discussion: """
              millrace notices api --follow

            A rule names the shares with 'notifyAt: [80%, 100%]', and the balances with 'notifyAtCredits: [1000, 0]'. \
            The command warns if notices were dropped before it could read them. It needs a token with the scope read \
            or keys:RULE.
            """)

    @Argument(help: "Only the notices of this rule.")
    var rule: String?

    @Flag(help: "Go on printing new notices, also while nodes fail, until Ctrl-C.")
    var follow: Bool = false

    @Option(help: ArgumentHelp("Begin behind the notice with this cursor, or write 'now'.", valueName: "cursor"))
    var after: String?

    @Flag(help: "Print each notice as a JSON object on a line of its own, with its cursor.")
    var json: Bool = false

    @OptionGroup var target: Target

    /// How long a node holds a request back. The command gives up on a node that is silent for twice as long.
    private static let waitMs: Int = 5_000

    func run() async throws {
        try await withExitCodes {
            if let rule { try RulesCommand.checkName(rule) }
            let client = try HTTPClient(target.http)
            var (list, count): (NoticeList, Int) = (try await read(after: after, waitMs: 0, with: client), 0)
            while follow || !list.notices.isEmpty || list.missed == true {
                try show(list)
                count += list.notices.count
                list = try await read(after: list.next, waitMs: follow ? Self.waitMs : 0, with: client)
            }
            if count == 0, after == nil, !json {
                warn("there are no such notices: a rule makes them if it has 'notifyAt' or 'notifyAtCredits'")
            }
        }
    }

    /// A request that waits is repeated until a node answers it.
    private func read(after cursor: String?, waitMs: Int, with client: HTTPClient) async throws -> NoticeList {
        var path: String = "/v1/notices?waitMs=\(waitMs)"
        if let rule { path += "&rule=" + rule }
        if let cursor { path += "&after=" + KeyCommand.encoded(cursor.utf8) }
        let answer: HTTPClient.Answer = try await client.sendPatiently("GET", path, forEver: waitMs > 0)
        guard answer.status == 200 else { throw client.failure(answer) }
        guard let list = try? JSONDecoder().decode(NoticeList.self, from: answer.body) else {
            throw KeyCommand.notANode(target)
        }
        return list
    }

    private func show(_ list: NoticeList) throws {
        if list.missed == true {
            warn("some notices were dropped before they were read: 'millrace key list RULE --above 80%' finds the keys")
        }
        for notice in list.notices {
            try writeOutput((json ? PrintableJSON.data(of: notice) : Data(KeyStatusText.line(notice).utf8)) + [0x0A])
        }
    }
}
