import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceTerminalOutput

extension KeyCommand {
    struct Find: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a key's state and recent refusals under each rule that knows it.",
            discussion: """
                The rule that has refused the key last comes first. For an address, it also finds the key of a \
                proxy's visitors from there. It searches only the rules whose keys your access token may list.
                """)

        @Argument(help: #"The key. \xff stands for one byte, as in 'millrace top'."#)
        var key: String

        @Flag(help: "Print the node's answer as JSON.")
        var json: Bool = false

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let data: Data = try await HTTPClient(target.http).about(KeyText.key(of: key)).get(
                    "GET", "/v1/key/find")
                if json { return say(String(decoding: data, as: UTF8.self)) }
                guard let found = try? JSONDecoder().decode(KeyMatches.self, from: data) else {
                    throw KeyCommand.notANode(target)
                }
                say(KeyStatusText.lines(found, now: Date()).joined(separator: "\n"))
                if found.incomplete == true {
                    warn("not all nodes could be asked, so refusals may be missing, and rules with only a rate")
                }
            }
        }
    }
}
