import ArgumentParser
import Foundation
import MillraceAccessTokens
import MillraceCommandLineSupport
import MillraceServer

/// `millrace token`: the tokens of the callers of a cluster.
struct TokenCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token", abstract: "Make tokens for callers of a cluster.", subcommands: [New.self])

    /// `millrace token new`.
    struct New: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create an access token with limited scopes.",
            discussion: """
                The token itself is shown once, on standard error. The line for the nodes' token file (--tokens) goes to \
                standard output, and has only a hash of it:

                  millrace token new web --scope decide >> tokens
                  millrace token new search --scope decide:search- --scope read:search- --scope rules:search- >> tokens
                  millrace serve --tokens tokens …

                Scopes: decide (ask for permits), read (rules, keys, cluster, metrics), decide:PREFIX and read:PREFIX (the \
                same for the rules whose names begin like that), rules:PREFIX (read and change such rules; 'rules:' means \
                all), keys:PREFIX (list, reset, block and erase their keys, store their plans, grant them tokens), \
                reset:PREFIX (only reset a key, as after a login), journal (read and acknowledge the journal), admin \
                (everything). Running nodes read a changed file by themselves.
                """)

        @Argument(help: "Whose token it is. The history of the rules shows this name.")
        var name: String

        @Option(name: .customLong("scope"), help: ArgumentHelp("What it allows.", valueName: "scope"))
        var scopes: [String]

        func run() async throws {
            try await withExitCodes {
                let allowed = try scopes.map { text in
                    guard let scope = Scope(text) else {
                        throw StartFailure(.failed, "'\(text)' is not a scope: use \(Scope.choices)")
                    }
                    return scope
                }
                let (token, secret) = AccessToken.random(name: name, scopes: allowed)
                let line = TokenList.line(of: token)
                // A node would refuse a file with an invalid name or too many scopes.
                do throws(InvalidTokenFile) { _ = try TokenList(line) } catch {
                    throw StartFailure(.failed, error.reason)
                }
                FileHandle.standardError.write(Data("The token, shown only once:\n\n  \(secret)\n\n".utf8))
                print(line)
            }
        }
    }
}
