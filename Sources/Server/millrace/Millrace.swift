import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer
import MillraceSystemCalls

/// The command line; `millrace help` explains it.
@main
struct Millrace: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "millrace",
        abstract: "A distributed rate limiter that never admits more than the limit.",
        discussion: """
            Try it:             millrace dev
            Run one node:       millrace serve --node 1 --cluster 1=HOST:7101,2=HOST:7102,3=HOST:7103 --data DIR
            Look at a cluster:  millrace status
            Watch its traffic:  millrace top
            Record its traffic: millrace record FILE
            Change its rules:   millrace rules apply -f rules.yaml
            Look at one key:    millrace key show RULE KEY
            Export the usage:   millrace usage RULE
            Replace a machine:  millrace member replace 2 4 HOST:7104

            Commands talk to the HTTP port of any one node: \(Target.defaultNode), or the nodes in --http or \
            MILLRACE_URL. Of several, a command takes the first that says within two seconds that it is ready, or else \
            the first that answers. If no port is open, it waits up to ten seconds for a node to start. If a request \
            then fails, only lists and changes with an idempotency key are repeated, for up to 15 seconds.

            'millrace --generate-completion-script bash' (or zsh, fish) prints a script for shell completion.

            Exit codes: 0 done; 1 the command failed; 64 wrong usage; 70 a bug in Millrace; 74 the disk failed; \
            75 a port or a name is not available yet; 78 wrong configuration; 79 the log is damaged and the node does not start.
            """,
        version: Node.version,
        subcommands: [
            Dev.self, Serve.self, StatusCommand.self, TopCommand.self, RecordCommand.self, RulesCommand.self,
            KeyCommand.self, UsageCommand.self, NoticesCommand.self, JournalCommand.self, MemberCommand.self,
            ClockCommand.self, BackupCommand.self, RestoreCommand.self, CloseRestoreCommand.self, LogCommand.self,
            Check.self,
            SecretCommand.self, TokenCommand.self, Bench.self, ClientLoad.self, Study.self, DevNode.self,
        ])

    static func main() async {
        ProcessResources.spareAddressSpace()
        let arguments: [String] = Array(programArguments.dropFirst())
        if let unknown = UnknownCommand(arguments, of: Millrace.self) {
            exit(withError: ValidationError(unknown.description))
        }
        await main(arguments)
    }
}
